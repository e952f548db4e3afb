#!/bin/sh
# Shaka Player cannot load a low-latency stream until it has three whole segments.
#
# Guess: two whole segments and a part are enough for a player that starts three parts behind the end.
# Seen: shaka-player 5.2.12 searches three segments for captions that the first playlist does not mention. The third is the
#       unfinished one, which has no URI yet, and load() rejects with a TypeError. With one more segment, or with
#       CLOSED-CAPTIONS=NONE, it goes on.
# So: the viewers who wait for an event to begin are the ones who get an error.
set -eu
cd "$(mktemp -d)"
trap 'rm -rf "$PWD"' EXIT
npm install --silent shaka-player@5.2.12 playwright-core@1.64.1
ffmpeg -v error -f lavfi -i testsrc=d=9:r=25 -pix_fmt yuv420p -c:v libx264 -g 50 -hls_time 2 -hls_segment_type fmp4 s.m3u8
cat > try.js <<'JS'
const fs = require("fs");
const first = (more) => `#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=100000,CODECS="avc1.64000d"${more}\nlive.m3u8\n`;
const live = (whole) => [
  "#EXTM3U", "#EXT-X-VERSION:9", "#EXT-X-TARGETDURATION:2", "#EXT-X-PART-INF:PART-TARGET=1",
  "#EXT-X-SERVER-CONTROL:PART-HOLD-BACK=3", '#EXT-X-MAP:URI="init.mp4"',
  ...[1, 2, 3].slice(-whole).map((n) => `#EXTINF:2,\ns${n}.m4s`), '#EXT-X-PART:DURATION=1,URI="s4.m4s",INDEPENDENT=YES\n',
].join("\n");
(async () => {
  const browser = await require("playwright-core").chromium.launch({ executablePath: process.argv[2] });
  for (const [whole, more] of [[2, ""], [3, ""], [2, ",CLOSED-CAPTIONS=NONE"]]) {
    const page = await browser.newPage();
    const made = { "": "<!doctype html><video muted></video>", "first.m3u8": first(more), "live.m3u8": live(whole) };
    await page.route("**/*", (route) => {
      const name = new URL(route.request().url()).pathname.slice(1);
      route.fulfill({ body: made[name] ?? fs.readFileSync(name), contentType: name ? "application/octet-stream" : "text/html" });
    });
    await page.goto("http://localhost/");
    await page.addScriptTag({ path: "node_modules/shaka-player/dist/shaka-player.compiled.js" });
    console.log(`${whole} segments${more}:`, await page.evaluate(async () => {
      const player = new shaka.Player();
      player.configure("streaming.lowLatencyMode", true);
      await player.attach(document.querySelector("video"));
      return player.load("http://localhost/first.m3u8").then(() => "loaded", (error) => error.name);
    }));
  }
  await browser.close();
})();
JS
seen=$(node try.js "$(command -v chromium)")
echo "$seen"
[ "$seen" = '2 segments: TypeError
3 segments: loaded
2 segments,CLOSED-CAPTIONS=NONE: loaded' ]
