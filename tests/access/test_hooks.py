import json
from math import nan
from urllib.parse import parse_qsl

import pytest

from mesh.access.greeting import Greeting
from mesh.access.hooks import FORMS, Visit, redirected

QUERY = "abc123&sign=a+b:c==&%7E=%2f"
SAID = Greeting(f"{QUERY}&via=b", "rtmp://live.example/live/show", page="https://example.com/")
VISIT = Visit("play", "1f", "a", "10.0.0.1", "rtmp", "live/show/x", SAID)
END = VISIT._replace(event="stop", bytes=1000, seconds=60)


def test_requests_for_srs_backends_have_the_fields_of_srs():
    said = json.loads(FORMS["srs"].write(VISIT))
    assert (said["action"], said["client_id"], said["ip"], said["app"]) == ("on_play", "1f", "10.0.0.1", "live/show")
    assert (said["stream"], said["param"], said["vhost"]) == ("x", f"?{QUERY}", "__defaultVhost__")
    assert (said["tcUrl"], said.pop("pageUrl")) == (SAID.url, SAID.page)
    assert json.loads(FORMS["srs"].write(END)) == said | {"action": "on_stop", "bytes": 1000, "seconds": 60}


def test_requests_for_mediamtx_backends_have_the_fields_of_mediamtx():
    said = json.loads(FORMS["mediamtx"].write(VISIT))
    assert (said["action"], said["path"], said["ip"], said["query"]) == ("read", "live/show/x", "10.0.0.1", QUERY)
    assert json.loads(FORMS["mediamtx"].write(VISIT._replace(event="publish")))["action"] == "publish"


@pytest.mark.parametrize(
    ("greeting", "credentials"),
    [
        (Greeting("user=ann&pass=w%26rd"), ("ann", "w&rd", "w&rd")),
        (Greeting(user="ann", password="word"), ("ann", "word", "word")),
        (Greeting(bearer="t"), ("", "", "t")),
        (Greeting("token=t"), ("", "", "t")),
    ],
)
def test_mediamtx_backends_get_the_user_and_the_password(greeting, credentials):
    said = json.loads(FORMS["mediamtx"].write(VISIT._replace(greeting=greeting)))
    assert (said["user"], said["password"], said["token"], said["query"]) == (*credentials, greeting.query)


def test_no_parameter_of_a_client_replaces_a_field_of_the_node():
    forged = Greeting("addr=127.0.0.1&n%61me=y&+call=x&k=v", playback=(nan, 0, False))
    said = dict(parse_qsl(FORMS["nginx"].write(VISIT._replace(greeting=forged))))
    assert (said["addr"], said["name"], said["call"], said["k"], " call" in said) == (
        "10.0.0.1",
        "x",
        "play",
        "v",
        False,
    )


@pytest.mark.parametrize(
    ("location", "stream"),
    [
        ("ann", "live/ann"),
        ("rtmp://127.0.0.1:1935/hls/ann", "hls/ann"),
        ("rtmp://other.example/hls/ann", ""),
        ("http://127.0.0.1/log/in", ""),
        ("rtmp://[/hls/ann", ""),
    ],
)
def test_a_redirect_leads_to_a_stream_of_this_node(location, stream):
    assert redirected("live/s3cret", location, {"127.0.0.1"}) == stream


@pytest.mark.parametrize(
    ("form", "status", "body", "lets_in"),
    [
        ("srs", 200, b"0", True),
        ("srs", 200, b'{"code": 0, "data": null}', True),
        ("srs", 200, b"1", False),
        ("srs", 200, b'{"code": 403}', False),
        ("srs", 200, b"", False),
        ("srs", 200, b"ok", False),
        ("srs", 200, b"[]", False),
        ("srs", 200, b"[" * 60_000, False),
        ("srs", 200, b"\xff", False),
        ("srs", 200, b"false", False),
        ("srs", 403, b"0", False),
        ("mediamtx", 204, b"", True),
        ("mediamtx", 401, b"", False),
        ("nginx", 201, b"no matter", True),
        ("mediamtx", 302, b"", False),
        ("nginx", 304, b"", True),
        ("nginx", 404, b"", False),
    ],
)
def test_an_answer_admits_or_refuses_a_client(form: str, status: int, body: bytes, lets_in: bool) -> None:
    assert FORMS[form].lets_in(status, body) is lets_in
