"""JPEG: the program that makes a snapshot of a keyframe, in a sandbox."""

from fractions import Fraction
from typing import cast

import av
from av.bitstream import BitStreamFilterContext

from mesh.errors import MediaError
from mesh.media.sample import Picture
from mesh.net.codecs.sandbox import serve

MEMORY, CPU_S = 512 << 20, 2.0
"""Bytes of address space for the process, of which its libraries take a third, and CPU seconds for a picture."""
SIDE = 640
"""Longest side of the picture, in pixels."""
MAX_PIXELS = 8192 * 4320
"""Largest keyframe that is decoded: a few bytes may claim to be a picture that fills the memory."""
DECODERS = {"h264": "h264", "hevc": "hevc", "vp9": "vp9", "av1": "libdav1d"}
"""FFmpeg's decoder for each codec. Publishers must not be able to choose any of its hundreds of other ones."""
SPLITTERS = {"vp9": "vp9_superframe_split", "av1": "av1_frame_split"}
"""FFmpeg's filters that split a packet, for the codecs whose decoders would return all pictures in it."""
MATRICES = {1: "ITU709", 4: "FCC", 7: "SMPTE240M", 9: "BT2020", 10: "BT2020"}
"""FFmpeg's names for the matrices of ITU-T H.273 that differ from that of JPEG."""


def jpeg(picture: Picture) -> bytes:
    """Decode a keyframe, and make a small JPEG with square pixels of it. Raises `MediaError` if that fails."""
    video = picture.coding
    try:
        size = video.display_width, video.height
        encoder = av.CodecContext.create("mjpeg", "w")
        encoder.width, encoder.height = (max(1, round(side * min(1, SIDE / max(size)))) for side in size)
        encoder.pix_fmt, encoder.time_base, encoder.thread_count = "yuvj420p", Fraction(1), 1
        # The way through RGB converts the matrix and the range to those of JPEG, which has no field for them.
        shown = _decoded(picture).reformat(
            encoder.width, encoder.height, "rgb24", MATRICES.get(video.colours.matrix, "ITU601"),
            src_color_range="JPEG" if video.colours.full_range else "MPEG", dst_color_range="JPEG", threads=1,
        )  # fmt: skip
        small = shown.reformat(format=encoder.pix_fmt, dst_colorspace="ITU601", dst_color_range="JPEG", threads=1)
        return b"".join(map(bytes, [*encoder.encode(small), *encoder.encode(None)]))
    except (av.FFmpegError, ValueError, StopIteration) as error:
        raise MediaError(f"its keyframe of {len(picture.data)} bytes cannot be decoded as {video.codec}") from error


def _decoded(picture: Picture) -> av.VideoFrame:
    """Decode only the first picture of a message, which may have many. Raises `StopIteration` if it has none."""
    codec = picture.coding.codec
    decoder = cast(av.VideoCodecContext, av.CodecContext.create(DECODERS[codec], "r"))
    # Without `showall`, a picture at which intra refresh begins gives nothing.
    decoder.thread_count, decoder.options = 1, {"max_pixels": f"{MAX_PIXELS}", "flags2": "+showall"}
    decoder.extradata = picture.coding.record
    packets = BitStreamFilterContext(SPLITTERS.get(codec, "null"), decoder.codec).filter(av.Packet(picture.data))
    return next(frame for packet in (*packets, None) for frame in decoder.decode(packet))


if __name__ == "__main__":
    serve(jpeg, Picture, MEMORY, CPU_S)
