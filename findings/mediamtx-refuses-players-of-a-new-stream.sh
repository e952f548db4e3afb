#!/bin/sh
# MediaMTX has accepted a publisher, and tells players that there is no stream until it has some seconds of it.
#
# Guess: as with nginx-rtmp and SRS, a stream can be played once the server has its headers and a keyframe.
# Seen: MediaMTX 1.17.1 refuses players of an RTMP stream of which it has 1.5 s with metadata, both headers and two
#       keyframes, also 4 s later. With 3 s of the same stream, it serves them.
# So: a test or a failover that starts players right after the publisher needs to try again.
set -eu
cd "$(mktemp -d)"
trap 'kill $server 2> /dev/null || true; rm -rf "$PWD"' EXIT
micromamba create -qy -p "$PWD/env" -c conda-forge mediamtx=1.17.1 > /dev/null
echo '{rtsp: false, webrtc: false, srt: false, hls: false, rtmpAddress: "127.0.0.1:19351", paths: {all_others: }}' > conf.yml
env/bin/mediamtx conf.yml > log &
server=$!
sleep 1
for seconds in 1.5 3; do
    ffmpeg -v error -f lavfi -i testsrc -f lavfi -i sine -t $seconds -pix_fmt yuv420p -c:v libx264 -g 25 -c:a aac $seconds.flv
    { cat $seconds.flv; sleep 6; } |
        ffmpeg -v error -analyzeduration 1 -fpsprobesize 0 -f flv -i - -c copy -f flv rtmp://127.0.0.1:19351/live/$seconds &
    sleep 4
    timeout 1 ffprobe -v quiet rtmp://127.0.0.1:19351/live/$seconds || true
    wait $!
done
grep -o "no stream is available on path 'live/1.5'" log
grep -o "is reading from path 'live/3'" log
