"""The search for nodes with more frames, alone and in simulated meshes whose nodes lose their upstreams."""

from itertools import pairwise
from random import Random

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from mesh.relay.failover import MAX_QUESTIONS, UpstreamFailover
from mesh.relay.link import State
from mesh.relay.message import AskHead, Head
from tests.relay.lossy import Network, Node, Weather
from tests.relay.sample import STREAM, at, gops, held
from tests.relay.test_follower import FRAME_S, GOP, chain, is_copy, publish

STALL_S = 0.5


def test_unanswered_questions_are_forgotten() -> None:
    search = UpstreamFailover(STREAM, lambda: list("abcdefg"), Random(1))
    first = asked(search)
    for _ in range(MAX_QUESTIONS):
        last = asked(search)
    assert len(search._asked) == MAX_QUESTIONS
    assert not any(search.answered(Head(STREAM, question.link, None, None), node) for node, question in first.items())
    assert all(search.answered(Head(STREAM, question.link, None, None), node) for node, question in last.items())


def asked(search: UpstreamFailover, besides: str = "") -> dict[str, AskHead]:
    """The next questions, by node."""
    return dict(search.questions(besides))


def test_a_few_nodes_are_asked_at_a_time_and_in_the_end_all() -> None:
    search = UpstreamFailover(STREAM, lambda: list("abcdefg"), Random(1))
    assert [sorted(asked(search, "a")) for _ in range(3)] == [list("bcd"), list("efg"), list("bcd")]
    search.end()
    assert sorted(asked(search)) == list("abc")


def test_the_best_node_with_more_frames_is_found_until_media_arrives_again() -> None:
    search = UpstreamFailover(STREAM, lambda: list("abc"), Random(1))
    assert search.ahead_of(0) is None
    for node, question in asked(search).items():
        head = {"a": at(5), "b": at(7), "c": at(9)}[node]
        assert search.answered(Head(STREAM, question.link, (1, "a", head), None), node)
    assert [search.ahead_of(at(n)) for n in (9, 5, 5, 5, 4, 4)] == [None, "b", "c", None, "a", None]
    search.end()
    assert search.ahead_of(0) is None


def test_only_a_node_that_was_asked_can_answer_and_only_once() -> None:
    search = UpstreamFailover(STREAM, lambda: ["a"], Random(1))
    answer = Head(STREAM, asked(search)["a"].link, None, None)
    assert not search.answered(answer, "b")
    assert search.answered(answer, "a") and not search.answered(answer, "a")
    assert search.ahead_of(0) is None


def watch(node: Node) -> list[float]:
    """When each of its frames comes, from now on."""
    times: list[float] = []
    node.log.watch(lambda: times.append(node.network.now))
    return times


def stall_s(times: list[float]) -> float:
    """The longest time without a frame."""
    return max(later - earlier for earlier, later in pairwise(times))


def star(network: Network, leader: str, *ids: str) -> list[Node]:
    """A leader and replicas that all fetch from it."""
    nodes = [network.node(id) for id in (leader, *ids)]
    for node in nodes[1:]:
        node.fetch(leader)
    return nodes


def acquaint(*nodes: Node) -> None:
    """Let these know of each other, in this order of preference."""
    for node in nodes:
        node.others = [other.id for other in nodes if other is not node]


@pytest.mark.parametrize("dies", range(1, 3))
def test_after_a_death_in_a_chain_only_the_next_node_changes_its_upstream(dies: int) -> None:
    network = Network()
    nodes = chain(network, *"abcd")
    acquaint(*nodes)
    end = publish(nodes[0], gops(200, GOP))
    arrivals = [watch(node) for node in nodes]
    network.at(2, lambda: network.away.add("abcd"[dies]))
    network.run(end + 1)
    for node, times in zip(nodes[dies + 1 :], arrivals[dies + 1 :], strict=True):
        assert is_copy(node, nodes[0]) and node.follower.skips == 0
        assert stall_s(times) < STALL_S
    moved, *below = nodes[dies + 1 :]
    assert moved.follower.upstream == "a"
    assert [node.follower.upstream for node in below] == [id for id in "cd"[dies - 1 :] if id != "d"]


def test_nodes_leave_an_upstream_that_finds_no_new_upstream_itself() -> None:
    network = Network()
    nodes = chain(network, *"abcd")
    acquaint(*nodes)
    nodes[2].others = []
    end = publish(nodes[0], gops(200, GOP))
    times = watch(nodes[3])
    network.at(2, lambda: network.away.add("b"))
    network.run(end + 1)
    assert is_copy(nodes[3], nodes[0])
    assert nodes[3].follower.upstream == "a"
    assert stall_s(times) < 1


def test_a_replica_that_cannot_reach_the_leader_fetches_from_another_replica() -> None:
    network = Network()
    a, b, c = star(network, *"abc")
    acquaint(a, b, c)
    end = publish(a, gops(200, GOP))
    times = watch(c)
    network.at(2, lambda: network.broken.update({("a", "c"), ("c", "a")}))
    network.run(end + 1)
    assert c.follower.upstream == "b" and is_copy(c, a)
    assert stall_s(times) < STALL_S


def test_a_follower_that_loses_two_upstreams_continues_at_a_third() -> None:
    network = Network()
    a, b, c, d = star(network, *"abcd")
    acquaint(a, b, c, d)
    end = publish(a, gops(300, GOP))
    times = watch(d)
    network.at(2, lambda: network.broken.update({("a", "d"), ("d", "a")}))
    network.at(2.5, lambda: network.broken.update({("b", "d"), ("d", "b")}))
    network.run(end + 1)
    assert d.follower.upstream == "c" and is_copy(d, a)
    assert stall_s(times) < 2 * STALL_S


def test_an_upstream_that_answers_but_whose_media_never_arrives_is_replaced() -> None:
    network = Network()
    a, b, c = star(network, *"abc")
    acquaint(a, b, c)
    end = publish(a, gops(300, GOP))
    network.at(2, lambda: network.dark.add(("a", "c")))
    network.run(end + 3)
    assert State.LOST in c.states
    assert is_copy(c, a) and c.follower.upstream == "b"


@settings(deadline=None, max_examples=15)
@example(9245, "bcdef", {"b": 0.0, "c": 0.0})  # b joins at a later keyframe than the others
@given(
    st.integers(0, 1 << 32),
    st.permutations("bcdef").map("".join),
    st.dictionaries(st.sampled_from("bcdef"), st.floats(0, 1), min_size=2),
)
def test_the_last_frames_of_a_dead_leader_reach_all_other_nodes(seed: int, order: str, cuts: dict[str, float]) -> None:
    network = Network(seed, Weather(drop=0.1, delay_s=0.005))
    leader, *replicas = star(network, "a", *order)
    acquaint(*replicas)
    publish(leader, gops(200, GOP))
    for id, cut in cuts.items():
        network.at(2 + cut, lambda id=id: network.broken.update({("a", id), (id, "a")}))
    network.at(2 + max(cuts.values()), lambda: network.away.add("a"))
    network.run(30)
    (head,) = {node.log.head for node in replicas}
    for node in replicas:
        copy = held(node.log)
        joined = next(frame.offset for frame in copy if frame.keyframe)
        assert [frame for frame in copy if frame.offset >= joined] == [
            frame for frame in held(leader.log) if joined <= frame.offset < head
        ]
        assert node.follower.skips == 0


@settings(deadline=None, max_examples=15)
@given(
    st.integers(0, 1 << 32),
    st.lists(st.tuples(st.floats(0.5, 4), st.sampled_from("bcde"), st.floats(0.3, 3)), max_size=6),
    st.floats(0, 0.2),
)
def test_replicas_equal_the_leaders_log_whichever_nodes_freeze_and_wake_up(
    seed: int, stops: list[tuple[float, str, float]], drop: float
) -> None:
    network = Network(seed, Weather(drop=drop, delay_s=0.01))
    nodes = chain(network, *"abcde")
    acquaint(*nodes)
    end = publish(nodes[0], gops(250, GOP))
    for time, id, length in stops:
        network.at(time, lambda id=id: network.away.add(id))
        network.at(time + length, lambda id=id: network.away.discard(id))
    network.run(end)
    network.weather = Weather()
    network.run(end + 15)
    for node in nodes[1:]:
        assert is_copy(node, nodes[0]) and node.follower.skips == 0
        assert node.id not in node.follower.path, "no ring lasts"


def test_no_follower_changes_its_upstream_when_the_publisher_pauses() -> None:
    network = Network()
    nodes = chain(network, *"abcd")
    acquaint(*nodes)
    end = publish(nodes[0], gops(50, GOP))
    publish(nodes[0], [frame for frame in gops(100, GOP) if frame.offset & 0xFFFF > 50], end + 20)
    network.run(end + 20 + 50 * FRAME_S + 1)
    assert [node.follower.upstream for node in nodes[1:]] == ["a", "b", "c"]
    assert all(is_copy(node, nodes[0]) for node in nodes[1:])
