#!/bin/sh
# GStreamer's flvmux gives the first pictures of a stream with B-frames the same timestamp.
#
# Guess: each picture has a decoding time of its own, as with ffmpeg, which shifts all times so that none is negative.
# Seen: with Debian's GStreamer 1.22, x264enc's negative decoding times all become 0. The pictures only differ in the
#       times at which they are shown.
# So: a server that takes all messages with one timestamp for one picture joins several pictures at the start.
set -eu
cd "$(mktemp -d)"
trap 'rm -rf "$PWD"' EXIT
gst-launch-1.0 -q videotestsrc num-buffers=25 ! video/x-raw,format=I420,width=160,height=96,framerate=25/1 \
    ! x264enc bframes=3 b-pyramid=true ! h264parse ! flvmux streamable=true ! filesink location=made.flv

seen=$(python3 - <<'END'
data, at, times = open("made.flv", "rb").read(), 13, []
while at < len(data):
    if data[at] == 9 and data[at + 12] == 1:
        times.append(int.from_bytes(data[at + 4 : at + 7], "big"))
    at += 15 + int.from_bytes(data[at + 1 : at + 4], "big")
print(*times[:5])
END
)
echo "$seen"
[ "$seen" = "0 0 0 40 80" ]
