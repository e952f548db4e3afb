import json

import pytest

from mesh.access.token import Grant, keys_of, verified
from tests.cli.conftest import TOKEN

SECRET = "a secret of this mesh"


def test_a_node_signs_and_the_addresses_are_printed(run):
    command = ("token", "publish", "live/demo", "--for", "12h", "--user", "ann")
    result = run(*command)
    assert result.output.splitlines() == [f"{name:6}  {url}" for name, url in TOKEN["urls"].items()]
    asked = json.loads(run(*command, "-o", "json").output)["asked"]
    assert asked == {"action": "publish", "stream": "live/demo", "duration_s": "43200", "user": "ann"}


def test_a_token_to_read_is_for_the_whole_mesh_and_the_node_chooses_its_time(run):
    assert json.loads(run("token", "read", "-o", "json").output)["asked"] == {"action": "read", "stream": "*"}


def test_without_a_node_the_secret_signs(run, tmp_path):
    file = tmp_path / "secret"
    file.write_text(SECRET)
    file.chmod(0o600)
    result = run("token", "play", "live/*", "--secret-file", str(file))
    printed = dict(line.split() for line in result.output.splitlines())
    assert [*printed] == ["watch", "hls", "flv", "mp4", "ts", "rtmp"]
    url = printed["watch"]
    assert url.startswith("http://HOST:8080/watch/live/NAME?token=")
    grant = verified(url.partition("=")[2], keys_of([SECRET]), 0)
    assert grant == Grant("play", "live/*", grant.expires)


@pytest.mark.parametrize(
    ("options", "words"),
    [
        (["dance", "live/x"], "'dance' is not one of 'publish', 'play', 'read', 'admin'"),
        (["publish"], "the token names no stream, expected APP/NAME, a pattern like live/*, or * for all"),
        (["play", "/", "--secret-file", "/none"], "the token names no stream"),
        (["play", "live/x", "--for", "soon"], "'soon', expected a number with s, m, h or d, like 12h"),
        (["play", "live/x", "--secret-file", "/none"], "/none: no such file or directory"),
    ],
)
def test_invalid_options_are_one_line(run, options, words):
    result = run("token", *options)
    assert result.exit_code and words in result.output.splitlines()[-1]
