// Plays streams in a browser's page, and keeps what the video elements show and play, for the judge.

const RATE = 8000;
const BITS = 16;
const RECORDER = `registerProcessor("recorder", class extends AudioWorkletProcessor {
  start = null;
  samples = [];
  process([[input]]) {
    this.start ??= currentFrame;
    for (let at = 0; at < 128; at++) this.samples.push(32767 * (input?.[at] ?? 0));
    if (this.samples.length >= 2048) this.port.postMessage([this.start, Int16Array.from(this.samples.splice(0))]), this.start = null;
    return true;
  }
})`;
const PLAYERS = {
  async page(url) {
    const frame = document.body.appendChild(Object.assign(document.createElement("iframe"), { src: url, width: 160, height: 96 }));
    await new Promise((resolve) => frame.addEventListener("load", resolve));
    return frame.contentDocument.getElementById("video");
  },
  "hls.js"(url, video = element()) {
    const hls = new Hls();
    hls.on(Hls.Events.ERROR, (_, { fatal, details }) => fatal && (video.failure = details));
    hls.loadSource(url);
    hls.attachMedia(video);
    return video;
  },
  native: (url) => Object.assign(element(), { src: url }),
};

const element = () => document.body.appendChild(Object.assign(document.createElement("video"), { autoplay: true, width: 160 }));
const context = new AudioContext({ sampleRate: RATE, latencyHint: "playback" });
const ready = context.audioWorklet.addModule(URL.createObjectURL(new Blob([RECORDER], { type: "text/javascript" })));
const canvas = new OffscreenCanvas(BITS, 4).getContext("2d", { willReadFrequently: true });
window.finished = {};
const reports = {};

// Begin to play. `report(name)` has the result.
window.play = async (name, player, url) => {
  await ready;
  const video = await PLAYERS[player](url);
  const kept = { pictures: [], clock: [], sound: [], messages: [], stalls: [], seeks: [], errors: [] };
  let source = 0; // each source has a timeline of its own
  const recorder = new AudioWorkletNode(context, "recorder", { channelCount: 1, channelCountMode: "explicit", channelInterpretation: "discrete" });
  recorder.port.onmessage = ({ data: [start, samples] }) => kept.sound.push([start, btoa(String.fromCharCode(...new Uint8Array(samples.buffer)))]);
  context.createMediaElementSource(video).connect(recorder).connect(context.destination);
  function look(_, { mediaTime }) {
    canvas.drawImage(video, 0, 0, BITS, 4);
    const { data } = canvas.getImageData(0, 0, BITS, 1);
    const number = Array.from({ length: BITS }, (_, bit) => +(data[4 * bit] > 128)).join("");
    kept.pictures.push([source, mediaTime, parseInt(number, 2), Date.now() / 1000]);
    video.requestVideoFrameCallback(look);
  }
  // Chromium's own HLS player fails if it has a frame callback before it has begun.
  video.addEventListener("loadeddata", () => video.requestVideoFrameCallback(look), { once: true });
  video.addEventListener("emptied", () => (source += 1));
  video.addEventListener("waiting", () => video.played.length && !video.seeking && kept.stalls.push(video.currentTime));
  video.addEventListener("seeking", () => {
    kept.seeks.push(video.currentTime);
    // An HLS player looks for its place at first, and may go back for a larger buffer.
    const [first] = kept.pictures;
    if (first && Date.now() / 1000 < first[3] + 2 || player !== "page" && video.currentTime < kept.pictures.at(-1)?.[1]) [kept.pictures, kept.clock] = [[], []];
  });
  video.addEventListener("error", () => kept.errors.push(video.error?.message));
  const timer = setInterval(() => {
    const steady = !video.paused && !video.seeking && video.readyState > 2 && video.playbackRate === 1;
    if (video.readyState) kept.clock.push([source, context.currentTime, video.currentTime, steady]);
    const message = video.ownerDocument.querySelector("#message:not([hidden])")?.textContent;
    if (message && message !== kept.messages.at(-1)) kept.messages.push(message);
  }, 40);
  // The watch page never ends, but stands still. An HLS player may do that for a while, and then go on.
  finished[name] = () => video.ended || video.error || video.failure || (player === "page" && kept.clock.at(-35)?.[2] === video.currentTime);
  reports[name] = () => {
    clearInterval(timer);
    video.pause();
    return JSON.stringify({ ...kept, errors: [...kept.errors, ...(video.failure ? [video.failure] : [])] });
  };
};

window.report = (name) => reports[name]();
