from mesh.control.drain import STRANDED, Forecast, warnings


def test_a_drain_that_moves_all_clients_has_no_warning():
    assert [*warnings("b", [Forecast(False, False, 0, 0)])] == []


def test_the_warnings_of_a_host_add_up_its_workers():
    stranded, players, publishers = warnings("b", [Forecast(False, True, 2, 0), Forecast(False, False, 1, 4)])
    assert (stranded, players[-7:], publishers[-7:]) == (f"b {STRANDED}", "b has 3", "b has 4")


def test_the_last_node_can_move_no_client():
    (warning,) = warnings("b", [Forecast(True, False, 2, 1)])
    assert warning.startswith("no other node can take the clients of b")
