import json

import pytest

from mesh.control.reply import HopView, Problem, Route, StreamList, body, time_of


def test_a_refusal_is_an_object_with_its_error_and_code():
    assert (
        body(Problem("no node has live/ö", "not_found"))
        == '{"error":"no node has live/ö","code":"not_found"}\n'.encode()
    )


def test_optional_fields_with_their_default_are_omitted():
    assert json.loads(body(StreamList(()))) == {"streams": []}
    assert json.loads(body(StreamList((), ("b",)))) == {"streams": [], "partial": ["b"]}
    assert json.loads(body(Route("serve", "serve", ()))) == {"decision": "serve", "action": "serve", "reasons": []}


def test_all_other_fields_are_present_even_if_empty():
    assert len(json.loads(body(HopView("live/x", "b", "", 0, *[None] * 5)))) == 9


@pytest.mark.parametrize(
    ("seconds", "text"),
    [(1_800_000_000.9, "2027-01-15T08:00:00Z"), (-1, "1970-01-01T00:00:00Z"), (1 << 53, "9999-12-31T23:59:59Z")],
)
def test_every_time_is_written_as_in_rfc_3339(seconds, text):
    assert json.loads(body(time_of(seconds))) == text
