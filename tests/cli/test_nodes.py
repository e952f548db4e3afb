def test_nodes_are_a_table(run):
    assert run("nodes").output == (
        "NODE  ZONE  STATUS     CPU  MEM    IN  OUT  PLAYERS  STREAMS  ADDRESS      \n"
        "a     fra   alive      12%  50%  2.1M  95M       42        1  10.0.0.1:8080\n"
        "b           draining   12%  50%  2.1M  95M       42        1  10.0.0.1:8080\n"
        "c     fra   dead         -    -     -    -        -        -  10.0.0.1:8080\n"
        "d     fra   unhealthy  12%  50%  2.1M  95M       42        1  10.0.0.1:8080\n"
        "d is unhealthy: disk of node.data_dir is full\n"
    )


def test_workers_are_listed_with_their_own_cpu(run):
    assert run("nodes", "--workers").output == (
        "NODE  ZONE  STATUS  CPU  MEM    IN  OUT  PLAYERS  STREAMS  ADDRESS      \n"
        "a.1   fra   alive   35%  50%  2.1M  95M       42        1  10.0.0.1:8080\n"
        "a.2   fra   dead      -    -     -    -        -        -  10.0.0.1:8080\n"
    )
