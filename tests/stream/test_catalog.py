import pytest
from hypothesis import given
from hypothesis import strategies as st

from mesh.config.section import CacheConfig
from mesh.errors import StreamError
from mesh.limits import STREAM_KEY
from mesh.stream.catalog import Catalog, checked_key
from tests.stream.frames import begun, extend

GOOD = [("live", "a"), ("live", "a/b/c"), ("app-1", "Stream_2.main~x"), ("...a", ".b"), ("a", "b" * (STREAM_KEY - 2))]
GOOD += [("live", "Haustüre"), ("live", "Tür 2, Hof (links)"), ("直播", "门口"), ("live", "дверь"), ("live", "🎥")]
BAD = {
    ("", ""): "is empty",
    ("", "a"): "is empty",
    ("live", ""): "is empty",
    ("live", "a/"): "is empty",
    ("live", "/a"): "is empty",
    ("live", "a//b"): "is empty",
    ("live", ".."): "only dots",
    ("live", "../../etc/passwd"): "only dots",
    ("live", "a/./b"): "only dots",
    (".", "a"): "only dots",
    ("live", "..."): "only dots",
    ("live", " a"): "begins or ends with a space",
    ("live", "a\n"): r"the character '\\n'",
    ("live", "a\0"): r"the character '\\x00'",
    ("live", "a?token=x"): r"the character '\?'",
    ("live", "a%2fb"): "the character '%'",
    ("live", "a\\b"): "the character",
    ("live", 'a"b'): "the character",
    ("live", "a\u2028"): "the character",
    ("live", "a\u202eb"): "the character",
    ("live", "\udc80"): "the character",
    ("live", "a.hls/b"): "has the part 'a.hls'",
    ("live", "a/whip"): "has the part 'whip'",
    ("a", "b" * (STREAM_KEY - 1)): "201 bytes long, expected no more than 200",
    ("a", "ü" * 100): "202 bytes long",
}


@pytest.mark.parametrize(("app", "name"), GOOD)
def test_a_key_is_app_and_name(app, name):
    assert checked_key(app, name) == f"{app}/{name}"


def test_a_letter_with_an_accent_is_the_same_as_one_or_two_characters():
    assert checked_key("live", "Haustu\u0308re") == checked_key("live", "Haust\u00fcre")


@pytest.mark.parametrize(("app", "name"), BAD)
def test_an_invalid_key_is_refused_with_the_reason(app, name):
    with pytest.raises(StreamError, match=BAD[app, name]):
        checked_key(app, name)


@pytest.mark.parametrize("app", ["api", "static", "watch"])
def test_a_stream_cannot_have_the_path_of_a_page(app):
    with pytest.raises(StreamError, match=f"expected another APP than {app}"):
        checked_key(app, "x")
    with pytest.raises(StreamError, match=f"expected another APP than {app},"):
        checked_key(f"{app}/v1", "x")
    assert checked_key("live", app) == f"live/{app}"


@given(st.text(max_size=20), st.text(max_size=300))
def test_any_text_is_a_valid_key_or_raises_stream_error(app, name):
    try:
        key = checked_key(app, name)
    except StreamError as error:
        assert str(error).isprintable()
        assert len(str(error)) < 4 * STREAM_KEY + 200
        return
    assert key.isprintable()
    assert len(key.encode()) <= STREAM_KEY
    assert not {"", ".", ".."} & set(key.split("/"))


def catalog() -> Catalog:
    return Catalog(CacheConfig(seconds=2, bytes=100_000, total=150_000))


def test_a_log_is_opened_once():
    logs = catalog()
    log = logs.open("live/a")
    assert logs.open("live/a") is logs.get("live/a") is log
    assert logs.get("live/b") is None
    assert (log.key, list(logs)) == ("live/a", [log])


def test_logs_have_the_bounds_of_the_configuration():
    logs = catalog()
    one, two, three = [begun(logs.open(key)) for key in ("live/a", "live/b", "live/c")]
    extend(one, 10, size=100)
    assert 2000 <= one.last_dts[9] - one.read(one.tail, 1).frames[0].dts < 2000 + 2 * 1000 + 40
    for log in one, two, three:
        extend(log, 20, size=9000)
        assert log.size <= 100_000
        assert logs.budget.used - logs.budget.headers == sum(log.size for log in logs) <= 150_000


def test_a_dropped_log_counts_until_it_is_cleared():
    logs = catalog()
    log = begun(logs.open("live/a"))
    extend(log, 1)
    logs.drop("live/a")
    assert (logs.get("live/a"), list(logs)) == (None, []) and logs.budget.used >= log.size > 0
    log.clear()
    assert logs.budget.used == 0
    assert logs.open("live/a") is not log


def test_logs_can_be_dropped_during_an_iteration():
    logs = catalog()
    for key in ("live/a", "live/b", "live/c"):
        logs.open(key)
    for log in logs:
        logs.drop(log.key)
    assert list(logs) == []
