import pytest

from mesh.cli.streams import stream_table


def test_streams_are_a_table(run):
    assert [line.rstrip() for line in run("streams").output.splitlines()] == [
        "STREAM       STATE    LEADER  REPLICAS  PLAYERS  KBPS  TRACKS",
        "live/demo    live     a       b c            43  2100  h264 1280x720, aac 48000x2",
        "live/orphan  stalled  -       b               0     0  -",
    ]


def test_a_tree_shows_where_each_node_fetches_the_stream(run):
    result = run("tree", "live/demo")
    assert [line.rstrip() for line in result.stdout.splitlines()] == [
        "live/demo  live  epoch 3, 2100 kb/s, h264 1280x720, aac 48000x2, 43 players",
        "└── a  leads",
        "    └── b  1 player, 1 frame behind",
        "        └── c  no answer",
    ]
    assert result.stderr == "no answer from c, so their data is missing\n"


def test_a_tree_without_its_leader_begins_with_the_replicas(run):
    assert [line.rstrip() for line in run("tree", "/live/orphan/").output.splitlines()] == [
        "live/orphan  stalled  epoch 1, 0 kb/s, -, 0 players",
        "└── b  2 players",
    ]


def test_a_stream_that_no_node_has_is_an_error(run):
    result = run("tree", "live/none")
    assert (result.exit_code, result.output) == (1, "Error: no node has live/none\n")


@pytest.mark.parametrize(
    ("state", "degraded", "shown"), [("live", False, "live"), ("live", True, "degraded"), ("stalled", True, "stalled")]
)
def test_a_stream_whose_frames_are_late_is_degraded(state: str, degraded: bool, shown: str) -> None:
    stream = {"stream": "live/x", "leader": "a", "replicas": [], "players": 0, "bps": 0, "video": "", "audio": ""}
    (table,) = stream_table({"streams": [stream | {"state": state, "degraded": degraded}]})
    assert [str(cell) for cell in table.columns[1].cells] == [shown]
