import json
import logging
import os
import re
import sys
from collections.abc import Iterator
from unittest import mock

import pytest

from mesh.config.section import LogConfig
from mesh.net import logs


@pytest.fixture(autouse=True)
def root() -> Iterator[None]:
    """The root logger, as it was."""
    logger = logging.getLogger()
    handlers, level = logger.handlers[:], logger.level
    logger.handlers = []
    yield
    logger.handlers = handlers
    logger.setLevel(level)


def test_a_line_of_text_has_a_time_a_level_and_the_logger(capsys: pytest.CaptureFixture[str]) -> None:
    logs.configure(LogConfig())
    logging.getLogger("mesh.node").info("%s is alive", "b")
    logging.getLogger("mesh.node").debug("not written")
    (line,) = capsys.readouterr().err.splitlines()
    assert line[:2] == "20" and line.endswith(" INFO mesh.node: b is alive")


@pytest.mark.parametrize("form", ["text", "json"])
def test_the_words_of_a_client_never_begin_a_line(capsys: pytest.CaptureFixture[str], form: str) -> None:
    logs.configure(LogConfig(format=form))
    try:
        raise ValueError("2026-01-01 ERROR mesh.node: forged\n2026-01-01 ERROR mesh.node: forged")
    except ValueError:
        logging.exception("from a client: \n2026-01-01 ERROR mesh.node: forged\x1b[31m\u2028")
    first, *others = capsys.readouterr().err.splitlines()
    assert "from a client" in first and "\x1b" not in first
    assert all(line.startswith("  ") for line in others)


def test_a_line_of_json_is_one_object(capsys: pytest.CaptureFixture[str]) -> None:
    logs.configure(LogConfig(level="warning", format="json"))
    logging.getLogger("mesh.node").info("not written")
    try:
        raise ZeroDivisionError
    except ZeroDivisionError:
        logging.getLogger("mesh.node").exception("a task of %r failed", "ü")
    line = json.loads(capsys.readouterr().err)
    assert line.pop("exception").startswith("Traceback") and line.pop("time").endswith("+00:00")
    assert line == {"level": "error", "logger": "mesh.node", "message": "a task of 'ü' failed"}


@pytest.mark.parametrize(
    ("form", "begins"),
    [("text", "<4>WARNING mesh: a disk is full\n<3>ERROR"), ("json", '<4>{"level": "warning", "logger": "mesh"')],
)
def test_the_journal_gets_priorities_instead_of_times(
    monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str], form: str, begins: str
) -> None:
    with open(os.dup(2), "w") as stream:
        monkeypatch.setattr(sys, "stderr", stream)
        file = os.fstat(2)
        monkeypatch.setenv("JOURNAL_STREAM", f"{file.st_dev}:{file.st_ino}")
        logs.configure(LogConfig(format=form))
        logging.getLogger("mesh").warning("a disk is full")
        logging.getLogger("mesh").error("it still is")
        stream.flush()
    assert capfd.readouterr().err.startswith(begins)


@pytest.mark.parametrize("form", ["text", "json"])
def test_no_token_is_written(capsys: pytest.CaptureFixture[str], form: str) -> None:
    logs.configure(LogConfig(format=form))
    logging.error("GET /live/x.flv?token=swordfish&wait=1 with %s", "Bearer eyJhbGci.eyJhY3Rp.c2lnbmF0dXJl")
    written = capsys.readouterr().err
    assert "/live/x.flv?token=...&wait=1 with Bearer ..." in written and "sword" not in written


@pytest.mark.parametrize("client", ["192.0.2.7:%d", "[2001:db8::7]:%d", "2001:db8::7"])
@mock.patch.object(logs, "monotonic", lambda: 1000.0)
def test_one_client_cannot_fill_the_log(capsys: pytest.CaptureFixture[str], client: str) -> None:
    logs.configure(LogConfig())
    for port in range(1000, 6000):
        logging.getLogger("mesh.rtmp").warning("%s closed: noise", client % port if "%" in client else client)
    logging.getLogger("mesh.node").info("b is alive")
    logging.getLogger("mesh.rtmp").info("%s publishes %s", "192.0.2.8:1935", "live/x")
    *noise, alive, publishes = capsys.readouterr().err.splitlines()
    assert len(noise) < 300 and alive.endswith("b is alive")
    assert "192.0.2.8:1935 publishes live/x (" in publishes
    left_out = re.findall(r"(\d+) lines about clients were left out before", "\n".join([*noise, publishes]))
    assert sum(map(int, left_out)) == 5000 - len(noise)


@mock.patch.object(logs, "monotonic", lambda: 1000.0)
def test_many_clients_together_cannot_fill_the_log(capsys: pytest.CaptureFixture[str]) -> None:
    logs.configure(LogConfig())
    for number in range(10_000):
        logging.getLogger("mesh.http").info("%s plays", f"10.0.{number >> 8}.{number & 255}")
        logging.getLogger("mesh.stream").info("%s is dropped", f"live/{number}")
    assert len(capsys.readouterr().err.splitlines()) < 3000


def test_a_client_cannot_write_long_lines(capsys: pytest.CaptureFixture[str]) -> None:
    logs.configure(LogConfig())
    logging.getLogger("mesh.http").warning("%s is closed: %s", "192.0.2.7", "100% of what it sent " * 1000)
    assert "192.0.2.7 is closed: 100% of" in (written := capsys.readouterr().err) and len(written) < 400
