#!/bin/sh
# After root has encoded AV1 with PyAV, its thread and all programs that it starts have the highest real-time priority.
#
# Guess: an encoder may raise the priority of its own threads, and leaves the caller as it was.
# Seen: with libsvtav1 in PyAV 18.1.0, the calling thread has SCHED_FIFO with priority 99 from then on, also after the encoder
#       is gone, and child processes inherit that. libx264 changes nothing.
# So: a test suite or server that runs as root opens this encoder in a thread that ends afterwards. Ours did not, and its
#     later tests kept other processes from the CPU for up to 0.95 s at a time.
set -eu
chrt -f 1 true 2>/dev/null || { echo "needs the right to use real-time priorities"; exit 2; }
cd "$(mktemp -d)"
trap 'rm -rf "$PWD"' EXIT
python3 -m venv venv
venv/bin/pip install --quiet --disable-pip-version-check av==18.1.0

SVT_LOG=0 venv/bin/python - <<'PYTHON' | tee seen
import fractions, subprocess
import av

for name in "libx264", "libsvtav1":
    encoder = av.CodecContext.create(name, "w")
    encoder.width, encoder.height, encoder.pix_fmt, encoder.time_base = 128, 128, "yuv420p", fractions.Fraction(1, 25)
    assert encoder.encode(av.VideoFrame(128, 128, "yuv420p")) + encoder.encode(None)
    del encoder
    child = subprocess.check_output("chrt -p $$", shell=True, text=True)
    print(name, *(line.split()[-1] for line in child.splitlines()[:2]))
PYTHON
[ "$(xargs <seen)" = "libx264 SCHED_OTHER 0 libsvtav1 SCHED_FIFO 99" ]
