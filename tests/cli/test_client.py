import asyncio
import os
import socket
import threading

import pytest

from mesh.cli import client
from mesh.cli.client import ApiError, Client
from mesh.control import runtime
from tests.net.asynctest import asynctest
from tests.net.nodes import http, meshed


def reply(body, status="200 OK"):
    return f"HTTP/1.1 {status}\r\nContent-Length: {len(body.encode())}\r\n\r\n{body}".encode()


@pytest.mark.parametrize(
    ("asked", "url"),
    [
        ("a", "http://a:8080"),
        ("10.0.0.1:80/", "http://10.0.0.1:80"),
        ("::1", "http://[::1]:8080"),
        ("http://a/", "http://a"),
        ("https://a:8443", "https://a:8443"),
    ],
)
def test_a_host_without_a_port_means_port_8080(asked, url):
    assert Client(asked).url == url


def test_the_body_of_a_reply_is_returned_unchanged(served):
    assert Client(served(reply('{"nodes": ["ö"] }'))).ask("GET", "nodes") == '{"nodes": ["ö"] }'


@pytest.mark.parametrize(
    ("url", "words"),
    [
        ("http://127.0.0.1:1", "http://127.0.0.1:1 cannot be reached: connection refused"),
        ("127.0.0.1:1/", "http://127.0.0.1:1 cannot be reached: connection refused"),
        ("http://a b", "http://a b cannot be reached: url can't contain control characters"),
        ("gopher://127.0.0.1", "gopher://127.0.0.1 cannot be reached: unknown url type: gopher"),
        ("", "'' is not a node, expected HOST, HOST:PORT or http://HOST:PORT"),
        ("a b", "'a b' is not a node, expected"),
    ],
)
def test_an_error_names_the_node_that_cannot_be_reached(url, words):
    with pytest.raises(ApiError) as caught:
        Client(url).ask("GET", "nodes")
    assert words in caught.value.message


@pytest.mark.parametrize(
    ("answer", "words"),
    [
        (b"", "remote end closed connection without response"),
        (b"220 smtp.example ESMTP\r\n", "220 smtp.example esmtp"),
        (reply("x").replace(b": 1", b": 9"), "incompleteread"),
        (reply("x").replace(b"x", b"\xff"), "can't decode byte 0xff"),
    ],
)
def test_a_server_without_http_is_an_error(served, answer, words):
    with pytest.raises(ApiError) as caught:
        Client(served(answer)).ask("GET", "nodes")
    assert words in caught.value.message


@pytest.mark.parametrize(
    ("answer", "words"),
    [
        (reply('{"error":"no node has live/x"}', "404 Not Found"), "no node has live/x"),
        (reply("<h1>", "502 Bad Gateway"), "/api/v1/nodes answers 502 Bad Gateway"),
        (reply("[]", "500 Oops"), "/api/v1/nodes answers 500 Oops"),
        (reply("{}", "500 Oops"), "/api/v1/nodes answers 500 Oops"),
    ],
)
def test_an_error_has_the_message_of_the_node(served, answer, words):
    with pytest.raises(ApiError) as caught:
        Client(served(answer)).ask("GET", "nodes")
    assert caught.value.message.endswith(words)


def test_a_refusal_for_another_reason_has_no_hint_about_the_token(served):
    with pytest.raises(ApiError, match=r"b refuses: no secret$"):
        Client(served(reply('{"error":"b refuses: no secret"}', "403 Forbidden"))).ask("POST", "nodes/b/drain")


def test_a_silent_node_is_given_up(monkeypatch):
    monkeypatch.setattr(client, "TIMEOUT_S", 0.05)
    with (
        socket.create_server(("127.0.0.1", 0)) as silent,
        pytest.raises(ApiError, match=r"cannot be reached: timed out$"),
    ):
        Client(f"http://127.0.0.1:{silent.getsockname()[1]}").ask("GET", "nodes")


@pytest.fixture
def heard():
    """A server that refuses one request, and what was asked of it."""
    heard = []
    with socket.create_server(("127.0.0.1", 0)) as listener:

        def serve():
            with listener.accept()[0] as connection:
                heard.append(connection.recv(4096).decode())
                connection.sendall(reply('{"error":"no admin token"}', "403 Forbidden"))

        thread = threading.Thread(target=serve)
        thread.start()
        yield listener.getsockname()[1], heard
        thread.join(5)


def test_a_node_on_this_machine_gets_the_token_that_it_has_left(heard, monkeypatch, tmp_path):
    port, asked = heard
    monkeypatch.setattr(runtime, "SHARED", tmp_path)
    runtime.leave("a-token", tmp_path / f"{port}")
    with pytest.raises(ApiError, match=f"no admin token; {tmp_path}/{port} belongs to another node"):
        Client(f"http://127.0.0.1:{port}").ask("POST", "nodes/a/drain")
    assert "\r\nAuthorization: Bearer a-token\r\n" in asked[0]


def test_the_token_is_not_sent_to_other_machines(monkeypatch, tmp_path):
    monkeypatch.setattr(runtime, "SHARED", tmp_path)
    runtime.leave("a-token", tmp_path / "8080")
    for url in ("http://10.0.0.1:8080", "http://localhost.evil.example:8080", "http://127.0.0.1@evil.example:8080"):
        token, hint = client._token(url)
        assert not token and "MESHCTL_TOKEN" in hint and "8080" not in hint
    monkeypatch.setenv("MESHCTL_TOKEN", "the operator's")
    assert client._token("http://10.0.0.1:8080")[0] == "the operator's"


def test_the_hint_for_an_unreadable_token_names_its_owner(monkeypatch, tmp_path):
    monkeypatch.setattr(runtime, "SHARED", tmp_path)
    runtime.leave("a-token", tmp_path / "8080")
    monkeypatch.setattr(runtime, "read", lambda path: os.open("/none", 0))
    hint = f"the node runs as user {tmp_path.owner()}: run meshctl as that user or as root"
    assert client._token("http://127.0.0.1:8080") == ("", hint)


@asynctest
async def test_a_node_is_found_if_another_program_has_the_default_port(served, monkeypatch, tmp_path):
    monkeypatch.setattr(runtime, "SHARED", tmp_path / "run")
    monkeypatch.setenv("RUNTIME_DIRECTORY", str(tmp_path / "run"))
    monkeypatch.setattr(client, "PORT", int(served(reply("", "404 File not found")).rpartition(":")[2]))
    runtime.leave("of a node that was killed", tmp_path / "run" / "1")
    async with meshed(tmp_path, "a") as (a,):
        assert await asyncio.to_thread(client.local_url) == f"http://127.0.0.1:{http(a)}"
