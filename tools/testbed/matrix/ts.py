"""Publishers of MPEG-TS: ffmpeg and GStreamer, which send a take of a show over HTTP in real time."""

import io
from pathlib import Path
from tempfile import TemporaryDirectory

import av

from tools.testbed import flv
from tools.testbed.matrix.show import Take
from tools.testbed.programs import run

FFMPEG = "ffmpeg -nostdin -v error -re -i {file} -c copy -max_interleave_delta 100000 -f mpegts"
QUEUE = "queue max-size-time=0 max-size-buffers=0"
"""A queue that holds one track while the other one pauses."""
COMMANDS = {
    "ffmpeg": f"{FFMPEG} {{url}}",
    "ffmpeg without delays": f"{FFMPEG} -pes_payload_size 0 -omit_video_pes_length 0 {{url}}",
    "GStreamer": (
        "gst-launch-1.0 -q filesrc location={file} ! qtdemux name=demux"
        f" demux. ! {QUEUE} ! h264parse ! mux. demux. ! {QUEUE} ! aacparse ! mux."
        " mpegtsmux name=mux ! curlhttpsink location={url} sync=true"
    ),
}
"""The command of each publisher. That of GStreamer only takes H.264 with AAC."""


async def publish(publisher: str, take: Take, url: str) -> None:
    """Let one of `COMMANDS` send a take to this URL, and wait for its end."""
    with TemporaryDirectory() as directory:
        file = Path(directory, "take.mp4")
        _convert(take, file)
        code, output = await run(*COMMANDS[publisher].format(file=file, url=url).split(), patience_s=120)
    assert code == 0, output


def _convert(take: Take, file: Path) -> None:
    """Write a take as MP4, because older programs cannot read the codecs of Enhanced RTMP."""
    data = flv.HEADER + b"".join(tag.encode() for tag in take.tags)
    with av.open(io.BytesIO(data)) as source, av.open(str(file), "w") as target:
        streams = {stream.index: target.add_stream_from_template(stream) for stream in source.streams}
        for packet in source.demux():
            if packet.size:
                packet.stream = streams[packet.stream.index]
                target.mux(packet)
