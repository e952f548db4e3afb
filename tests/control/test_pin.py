from mesh.control.pin import Pin
from mesh.wire import decode, encode


def test_it_travels():
    assert decode(encode(Pin("live/x", 5.0))) == Pin("live/x", 5.0)
