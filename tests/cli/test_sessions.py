import json
from types import SimpleNamespace


def test_sessions_are_a_table(run, monkeypatch):
    monkeypatch.setattr("mesh.cli.sessions.time", SimpleNamespace(time=lambda: 3785.0))
    assert [line.split() for line in run("sessions").output.splitlines()] == [
        ["ID", "ACTION", "STREAM", "PROTOCOL", "ADDRESS", "NODE", "FOR", "BYTES", "USER"],
        ["1f", "play", "live/demo", "rtmp", "10.0.0.7", "b", "1:03:05", "35M", "ann"],
    ]


def test_options_select_sessions(run):
    asked = json.loads(run("sessions", "--stream", "live/x", "--node", "b", "-o", "json").output)["asked"]
    assert asked == {"stream": "live/x", "node": "b"}


def test_clients_are_disconnected_and_can_be_banned(run):
    assert run("kick", "1f").output == "10.0.0.7 is disconnected from live/demo (play)\n"
    result = run("kick", "--address", "10.0.0.7", "--ban", "10m", "-o", "json")
    assert json.loads(result.output)["asked"] == {"address": "10.0.0.7", "ban_s": "600"}
    assert run("kick", "--stream", "live/none").output == "there is no such client\n"


def test_kick_needs_either_a_session_or_a_stream_or_address(run):
    assert "expected either ID, or --stream or --address" in run("kick").output
    assert "expected either ID, or --stream or --address" in run("kick", "1f", "--stream", "live/x").output
    assert "expected a number with s, m, h or d" in run("kick", "1f", "--ban", "soon").output
