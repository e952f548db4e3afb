import pytest

from mesh.control.command import CommandResult, NodeCommand, Pin, Verb
from mesh.wire import decode, encode

MESSAGES = [
    *(NodeCommand(7, verb, "live/x") for verb in Verb),
    CommandResult(404, "this node has no standby for live/x"),
]


@pytest.mark.parametrize("message", MESSAGES)
def test_a_message_is_read_as_it_was_written(message: NodeCommand | CommandResult) -> None:
    assert decode(encode(message)) == message


def test_it_travels():
    assert decode(encode(Pin("live/x", 5.0))) == Pin("live/x", 5.0)
