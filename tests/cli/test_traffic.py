import json


def test_traffic_is_a_table(run):
    assert [line.split() for line in run("traffic", "--by", "stream").output.splitlines()] == [
        ["STREAM", "IN", "OUT", "RELAYED", "WATCHED", "PLAYERS"],
        ["live/demo", "940MB", "38GB", "0B", "1.5", "h", "44"],
        ["others", "0B", "10B", "1.0kB", "0", "s", "0"],
    ]


def test_options_select_what_is_shown(run):
    asked = json.loads(run("traffic", "--span", "day", "--stream", "live/x", "-o", "json").output)["asked"]
    assert asked == {"by": "node", "span": "day", "stream": "live/x"}
