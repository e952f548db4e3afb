"""Size limits that several parts of a node must agree on."""

from typing import Final

FRAME_BYTES: Final = (1 << 24) - 1
"""The largest frame, from a publisher or between nodes. The length fields of RTMP and FLV have three bytes."""
HEADERS_BYTES: Final = 1 << 20
"""The largest total size of a stream's current headers: metadata, and a sequence header for each track."""
HEADERS: Final = 32
"""The most headers that a stream may have."""
MEDIA_BYTES: Final = 128 << 10
"""The largest media message between nodes. Longer ones travel in pieces (`mesh/relay/pieces.py`)."""
BUNDLE_BYTES: Final = 2 * MEDIA_BYTES
"""The largest bundle of media messages, which has room for the largest one, however many frames that has."""
STREAM_KEY: Final = 200
"""Bytes of APP/NAME in UTF-8, in URLs, in the tables of all nodes and in metrics."""
USER: Final = 255
"""The longest user name in a token, in bytes, as in OpenID Connect. Nodes send it in their lists of clients."""
MESSAGE_BYTES: Final = 1 << 16
"""The largest control message between nodes."""
