from mesh.formats.rtmp import RTMP
from mesh.media.frame import VIDEO
from mesh.rtmp import chunk
from mesh.rtmp.chunk import ChunkReader
from mesh.rtmp.connection import STREAM
from mesh.rtmp.message import Message
from tests.stream.frames import AVC_HEADER, header, keyframe


def test_every_frame_is_a_message_that_does_not_depend_on_earlier_ones():
    opening, _ = RTMP.opening([header(1, AVC_HEADER)], {VIDEO}, 1000, None, again=False)
    frames = [keyframe(2, 1000, size=300_000), keyframe(3, 1 << 32)]
    units = [b"".join(parts) for parts, _, _ in RTMP.encode(frames, None)]
    expected = [(1000, AVC_HEADER), (1000, frames[0].payload), (0, frames[1].payload)]
    for data, (time_ms, payload) in zip([*opening, *units], expected, strict=True):
        reader = ChunkReader()
        reader.chunk_size = chunk.SIZE
        assert list(reader.receive_data(data)) == [Message(VIDEO, time_ms, STREAM, payload)]
