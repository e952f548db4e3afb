import json

import pytest

from mesh.cli import drain
from mesh.cli.client import ApiError


def test_a_dead_node_has_no_clients(run):
    assert run("drain", "c").output == "c is dead\n"


def test_undrain_confirms_that_a_node_accepts_clients(run):
    assert run("undrain", "b").output == "b accepts clients again\n"


def test_switch_lets_a_standby_take_over(run):
    assert run("switch", "live/demo", "b").output == "b leads live/demo\n"


def test_a_stream_is_preloaded_at_a_node_or_in_a_zone(run):
    assert run("preload", "live/demo", "--node", "b").output == "b holds live/demo for 60 s\n"
    assert run("preload", "live/demo", "--zone", "fra", "--seconds", "5").output == "c holds live/demo for 5 s\n"
    assert json.loads(run("-o", "json", "preload", "live/demo", "--zone", "fra").output)["node"] == "c"
    assert "expected either --node or --zone" in run("preload", "live/demo").output


def test_with_json_a_command_prints_the_reply_and_does_not_wait(run):
    assert json.loads(run("-o", "json", "drain", "b").output) == {"node": "b", "order": "drain"}


def test_an_unknown_node_is_an_error(run):
    result = run("drain", "x")
    assert result.exit_code == 1 and "no node 'x'" in result.output


def test_a_reply_of_another_kind_of_server_is_an_error(run, monkeypatch):
    monkeypatch.setattr("mesh.cli.client.Client.ask", lambda *_, **__: "<html>welcome</html>")
    for command in (["drain", "b"], ["undrain", "b", "-o", "json"], ["switch", "live/demo", "b"]):
        result = run(*command)
        assert result.exit_code == 1 and "does not answer like a Mediamesh node" in result.output


class Emptying:
    """The API of a node during the drain of node b, whose clients leave step by step."""

    def __init__(self, *left: tuple[int, int], url: str = "http://b:8080", status: str = "draining") -> None:
        self.url, self.left, self.status = url, list(left), status

    def ask(self, method: str, path: str) -> str:
        if not self.left:
            raise ApiError("gone")
        players, leads = self.left[0]
        if path == "nodes":
            row = {"name": "b", "status": self.status, "load": {"players": players}, "urls": {"http": "http://b:8080"}}
            return json.dumps({"nodes": [row]})
        self.left.pop(0)
        return json.dumps({"streams": [{"leader": "b"}] * leads})


EMPTY = [(0, 0)] * drain.EMPTY_POLLS


@pytest.fixture
def no_pauses(monkeypatch):
    monkeypatch.setattr(drain, "POLL_S", 0)


def test_a_drain_prints_the_remaining_clients_whenever_they_change(no_pauses):
    asked = Emptying((3, 1), (3, 1), (1, 1), (0, 1), *EMPTY)
    assert list(drain._progress(asked, "b")) == [
        "b: 3 players, 1 streams published",
        "b: 1 players, 1 streams published",
        "b: 0 players, 1 streams published",
        "b has no clients left",
    ]
    assert list(drain._progress(Emptying((3, 1)), "b"))[1:] == ["b is gone"]


def test_a_node_is_drained_after_several_empty_reports(no_pauses):
    asked = Emptying((0, 0), (0, 0), (2, 0), *EMPTY)
    assert list(drain._progress(asked, "b")) == ["b: 2 players, 0 streams published", "b has no clients left"]


def test_the_draining_node_is_asked_directly_if_the_other_one_stops_answering(no_pauses, monkeypatch):
    monkeypatch.setattr(drain, "Client", lambda url: Emptying((1, 0), *EMPTY, url=url))
    lines = list(drain._progress(Emptying((2, 0), url="http://a:8080"), "b"))
    assert [line[:12] for line in lines] == ["b: 2 players", "b: 1 players", "b has no cli"]


def test_a_drain_fails_if_the_node_accepts_clients_again(no_pauses):
    with pytest.raises(ApiError, match="b is alive and no longer draining"):
        list(drain._progress(Emptying((3, 1), status="alive"), "b"))
