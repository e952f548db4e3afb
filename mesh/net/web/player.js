// Plays an endless fragmented MP4 close to live. The fragments come by WebSocket, or by HTTP where that is blocked. All
// nodes of the mesh give a stream's frames the same times, so the frames of another node continue where those of a node
// that died ended.

import { Reader } from "./mp4.js";
import { Pace } from "./pace.js";
import { PictureBuffer } from "./pictures.js";
import { TrackBuffer, attach, typeOf } from "./source.js";

const SILENT_MS = 800; // a connection that brings nothing for so long is reported
const PAUSE_MS = 20000; // a video paused for so long fetches nothing more until it is played again
const GAP_S = 0.75; // only the silence for an absent publisher makes a fragment longer than this
const RECENT_S = 5; // how much is kept to begin again with; of the pictures also those back to a keyframe
const RECENT_PICTURES = 4000; // but no more than these
const STILL_S = 0.35; // with so much sound after the newest picture, the screen stands still
const SHORT_S = 2.5; // a pause of the pictures that a buffer can bridge
const FAILURES = 3; // a track that fails so often in a row is given up
const RETRY_MS = 2000; // or, if it has played before, tried again after so long, and each time twice as long
const RECOVERED_MS = 20000; // failures that are further apart are not in a row
const KINDS = ["video", "audio"];
const TITLES = { avc1: "H.264", hvc1: "HEVC", av01: "AV1", vp09: "VP9", "mp4a.40.34": "MP3", mp4a: "AAC", opus: "Opus", flac: "FLAC", "ac-3": "AC-3" };

// Events: `began` when a connection brings something, at first or after it was `silent`; `failed` (detail: why) when it
// has ended; `tracks` when the stream's tracks, or those that can be played, have changed; and `ready` when the video
// has a new source, and must be told to play.
export class LivePlayer extends EventTarget {
  received = 0; // bytes
  pace;
  #video;
  #connection = null; // the AbortController of the current one
  #reconnect = null;
  #heardAt = 0;
  #silent = false;
  #pausedAt = null; // when the viewer paused the video; null if it is to play
  #tracks = {}; // of the stream, by kind
  #failures = {}; // by kind: how many decoding errors in a row, and when the track is tried again
  #proven = {}; // by kind: whether this browser has played the track
  #movingFrom = Infinity; // the position since which the video has played without an interruption
  #buffers = {}; // by kind; none until there is something to play
  #recent = { video: [], audio: [] }; // the newest samples
  #keyframes = []; // the last two, by which the stream is recognized at another node
  #fresh = false; // whether the connection has brought no fragment yet
  #pictureAt = -Infinity; // the dts of the newest picture
  #wakeAt = null; // the first picture that the present source cannot take
  #soundEnd = null;
  #lag = 0; // by how many seconds the newest picture came after its sound

  constructor(video) {
    super();
    this.#video = video;
    this.pace = new Pace(video);
    video.addEventListener("pause", () => video.error || !video.paused || (this.#pausedAt ??= performance.now()));
    video.addEventListener("play", () => {
      this.#pausedAt = null;
      if (!this.#connection) this.#reconnect?.();
    });
    video.addEventListener("waiting", () => this.#waits());
    video.addEventListener("error", () => this.#failed());
    setInterval(() => this.#tend(), 100);
  }

  // Whether the connection has brought nothing for a while.
  get silent() {
    return this.#silent;
  }

  get hasSound() {
    return "audio" in this.#buffers;
  }

  get playing() {
    return Object.keys(this.#buffers).length > 0;
  }

  // What this browser cannot play of the stream, in sentences.
  get problems() {
    return Object.entries(this.#tracks).filter(([kind]) => !this.#playable(kind)).map(([kind, { codec }]) => {
      const title = TITLES[codec] ?? TITLES[codec.split(".")[0]] ?? codec;
      const what = kind === "video" ? "picture" : "sound";
      if (this.#proven[kind]) return `The ${what} of this stream is damaged.`;
      return `This browser cannot play ${typeOf(kind, { codec }) ? `this ${title}` : title}, so there is no ${what}.`;
    });
  }

  // Play from this HTTP address, in place of the one before.
  connect(address, websocket = true) {
    this.disconnect();
    const { signal } = (this.#connection = new AbortController());
    const reader = new Reader();
    let first = true;
    const take = (bytes) => {
      if (signal.aborted) return;
      const began = first || this.#silent;
      [first, this.#silent, this.#heardAt] = [false, false, performance.now()];
      this.received += bytes.length;
      if (began) this.#tell("began");
      for (const { tracks, samples } of reader.feed(bytes)) tracks ? this.#describe(tracks) : this.#take(samples);
      if (this.playing) this.#steer();
    };
    const ended = (why) => {
      if (signal.aborted) return;
      if (this.#silent) this.#keyframes = []; // the stream has ended, and the same file may be published again
      this.disconnect();
      this.#tell("failed", why);
    };
    [this.#heardAt, this.#fresh, this.#silent, this.#reconnect] = [performance.now(), true, false, null];
    this.#connection.again = () => this.connect(address, websocket);
    (websocket ? overWebSocket : overHTTP)(address, signal, take).then(ended, (error) => ended(error.message));
  }

  disconnect() {
    this.#connection?.abort();
    this.#connection = null;
  }

  #tell(name, detail) {
    this.dispatchEvent(new CustomEvent(name, { detail }));
  }

  #playable(kind) {
    return kind in this.#tracks && Boolean(typeOf(kind, this.#tracks[kind])) && !(this.#failures[kind]?.until > performance.now());
  }

  #describe(tracks) {
    const changed = KINDS.filter((kind) => tracks[kind]?.header.join() !== this.#tracks[kind]?.header.join());
    this.#tracks = tracks;
    for (const kind of changed) {
      this.#recent[kind] = [];
      delete this.#failures[kind];
      delete this.#proven[kind];
      if (this.#playable(kind) !== kind in this.#buffers) this.#buffers = {};
      this.#buffers[kind]?.describe(tracks[kind]);
    }
    if (!tracks.audio) this.#soundEnd = null;
    this.#tell("tracks");
  }

  #take(samples) {
    if (this.#fresh && !this.#continues(samples)) this.forget();
    this.#fresh = false;
    const [edge, starved] = [this.pace.edge, this.#starved];
    const video = this.#pictures(samples.video);
    const audio = this.#sound(samples.audio);
    // A picture that has waited at the node for the next one says nothing about that.
    if (video.at(-1)?.duration < STILL_S) this.#lag = Math.max(0, this.#soundEnd - this.#pictureAt);
    if (!this.playing) return this.#begin();
    if (this.#buffers.video && !this.#buffers.video.blocked) this.#buffers.video.append(video);
    else if (video.length && this.#playable("video") && this.#recent.video.length) this.#wakeAt ??= video.find(({ dts }) => dts >= this.#recent.video[0].dts);
    this.#buffers.audio?.append(audio);
    this.pace.edge = this.#edge;
    if (this.#wakeAt && !this.hasSound) return this.#wake();
    if (!starved || this.pace.edge === edge) return;
    if (this.hasSound) {
      if (this.#soundEnd - audio[0]?.dts > GAP_S) return this.pace.begin(Math.max(this.#pictureAt, this.#soundEnd - 0.1));
    } else {
      // Without sound, some browsers wait at the last picture, and others go on.
      const early = video[0].dts - this.#video.currentTime;
      if (early > 0 && this.#video.readyState >= this.#video.HAVE_FUTURE_DATA) return;
      if (early > 0.3) return this.pace.begin(video[0].dts + video[0].cts);
      if (early < -0.1) this.#video.currentTime = video[0].dts;
    }
    this.pace.stalled();
  }

  // Whether the video has played all that it has.
  get #starved() {
    const { paused, readyState, HAVE_FUTURE_DATA } = this.#video;
    const waits = readyState < HAVE_FUTURE_DATA ? this.pace.behind < 0.3 : !this.hasSound && this.pace.behind === 0;
    return waits && this.playing && !paused && !this.pace.busy && readyState > 0;
  }

  get #edge() {
    return this.hasSound ? this.#soundEnd - (this.#buffers.video ? this.#lag : 0) : this.#pictureAt;
  }

  // Whether the first fragment of a connection is from the stream that has played so far.
  #continues({ video: [picture], audio: [sound] }) {
    if (!picture) return Math.abs(sound.dts - this.#soundEnd) < 1;
    return this.#keyframes.includes(fingerprint(picture)) || (picture.dts > this.#pictureAt && picture.dts < this.#pictureAt + GAP_S);
  }

  // Let the next frames be the beginning of another stream.
  forget() {
    [this.#buffers, this.#failures, this.#proven, this.#recent] = [{}, {}, {}, { video: [], audio: [] }];
    if (!this.#connection) this.#tracks = {};
    [this.#keyframes, this.#pictureAt, this.#wakeAt, this.#soundEnd, this.#lag] = [[], -Infinity, null, null, 0];
  }

  // The pictures that are new.
  #pictures(samples) {
    const pictures = samples.filter(({ dts }) => dts > this.#pictureAt);
    for (const picture of pictures) {
      if (picture.key) this.#keyframes = [...this.#keyframes.slice(-1), fingerprint(picture)];
      picture.key &&= !this.#tracks.video.codec.startsWith("avc") || hasIDR(picture.data);
      if (picture.key && picture.dts > this.#pictureAt + 1) delete this.#failures.video; // it may be another encoder
      if (picture.key) this.#recent.video = since(this.#recent.video, picture.dts - RECENT_S);
      if (this.#recent.video.length > RECENT_PICTURES) this.#recent.video = [];
      if (picture.key || this.#recent.video.length) this.#recent.video.push(picture);
      this.#pictureAt = picture.dts;
    }
    return pictures;
  }

  // The sound that is new, each frame right after the one before it. Two nodes may differ by half a frame.
  #sound(samples) {
    const sound = [];
    for (const sample of samples) {
      const error = sample.dts - (this.#soundEnd ??= sample.dts);
      const tolerance = Math.max(0.03, sample.duration);
      if (error < -tolerance || (error < -0.75 * sample.duration && error < -0.015)) continue;
      if (error > tolerance) [this.#buffers, this.#recent.audio, this.#soundEnd] = [this.hasSound ? {} : this.#buffers, [], sample.dts];
      sound.push({ ...sample, dts: this.#soundEnd });
      this.#recent.audio.push(sound.at(-1));
      this.#soundEnd += sample.duration;
    }
    this.#recent.audio = this.#recent.audio.filter(({ dts }) => dts > this.#soundEnd - RECENT_S);
    return sound;
  }

  // Play the newest samples of these kinds from a new source: at this position, or else close to live. The sound does
  // not wait for a keyframe.
  #begin(wanted = KINDS, position = null) {
    const kinds = wanted.filter((kind) => this.#playable(kind) && this.#recent[kind].length);
    if (!kinds.length || (this.#playable("audio") && !kinds.includes("audio"))) return;
    if (this.#pausedAt !== null && this.#video.readyState) return void (this.#buffers = {}); // the picture stays
    if (position === null) this.#video.removeAttribute("poster");
    else if (this.#video.videoWidth) this.#video.poster = shown(this.#video);
    [this.#buffers, this.#wakeAt] = [{}, null];
    const samples = { ...this.#recent, video: since(this.#recent.video, position ?? this.#pictureAt - this.pace.buffer) };
    for (const kind of kinds) {
      const track = this.#tracks[kind];
      this.#buffers[kind] = kind === "video" ? new PictureBuffer(this.#video, track) : new TrackBuffer(this.#video, kind, track);
      this.#buffers[kind].append(samples[kind]);
    }
    attach(this.#video, Object.values(this.#buffers));
    this.pace.edge = this.#edge;
    const first = Math.max(...kinds.map((kind) => samples[kind][0].dts + samples[kind][0].cts));
    if (position === null) this.pace.begin(first);
    else this.#video.currentTime = Math.max(first, position);
    this.#tell("tracks");
    if (this.#pausedAt === null) this.#tell("ready");
  }

  // If the browser has stopped the sound because the screen stands still, let it play the sound alone.
  #waits() {
    const { currentTime, readyState } = this.#video;
    const still = this.hasSound && this.#soundEnd > Math.max(currentTime, this.#wakeAt ? 0 : this.#pictureAt) + STILL_S;
    if (!still || !this.#buffers.video || !readyState || this.pace.busy) return;
    const next = this.#wakeAt;
    this.#begin(["audio"], currentTime);
    this.#wakeAt = next;
  }

  // Go on with the pictures that the present source cannot take. With a larger buffer, a short pause needs no new one.
  #wake() {
    const time = this.#wakeAt.dts + this.#wakeAt.cts;
    const short = this.#recent.video.some(({ dts }) => dts < this.#wakeAt.dts && dts > this.#wakeAt.dts - SHORT_S);
    this.#begin(KINDS, time);
    if (short) this.pace.stalled();
    else if (!this.hasSound) this.pace.begin(time);
  }

  // Go on after a decoding error: with the next keyframe, or without the track that fails again and again.
  #failed() {
    if (!this.playing) return;
    const kind = this.#buffers.video && !/audio/i.test(this.#video.error?.message) ? "video" : "audio";
    const [before, now] = [this.#failures[kind], performance.now()];
    const count = now - before?.until < RECOVERED_MS ? before.count + 1 : 1;
    const pause = this.#proven[kind] ? RETRY_MS * 2 ** (count - FAILURES) : Infinity;
    this.#failures[kind] = { count, until: now + (count < FAILURES ? 0 : pause) };
    [this.#buffers, this.#recent[kind]] = [{}, []];
    this.#tell("tracks");
  }

  #tend() {
    const now = performance.now();
    if (this.#connection && this.#pausedAt !== null && now - this.#pausedAt > PAUSE_MS) {
      this.#reconnect = this.#connection.again;
      this.disconnect();
    }
    if (this.#connection && !this.#silent && now - this.#heardAt > SILENT_MS) {
      this.#silent = true;
      this.#tell("silent");
    }
    if (this.playing) this.#steer();
  }

  #steer() {
    const { currentTime, readyState, error, HAVE_FUTURE_DATA } = this.#video;
    if (readyState < HAVE_FUTURE_DATA || error || this.pace.busy) this.#movingFrom = currentTime;
    else if (currentTime > this.#movingFrom + 1) for (const kind in this.#buffers) this.#proven[kind] = true;
    if (this.#failures.audio && !this.hasSound && this.#playable("audio")) this.#begin(KINDS, currentTime);
    this.#buffers.video?.tend(this.#soundEnd > this.#pictureAt + STILL_S);
    if (this.#wakeAt?.dts < this.#video.currentTime + 0.1) this.#wake();
    this.pace.steer();
  }
}

// The picture that a video shows, as a URL.
function shown(video) {
  const canvas = Object.assign(document.createElement("canvas"), { width: video.videoWidth, height: video.videoHeight });
  canvas.getContext("2d").drawImage(video, 0, 0);
  return canvas.toDataURL("image/jpeg", 0.95);
}

// The pictures that a decoder needs from this time on.
const since = (pictures, time) => pictures.slice(Math.max(0, pictures.findLastIndex(({ key, dts }) => key && dts <= time)));

// Whether a picture of H.264 has an IDR slice. Browsers cannot begin at other keyframes, and may then stop the sound too.
function hasIDR(data) {
  const view = new DataView(data.buffer, data.byteOffset, data.length);
  for (let at = 0; at + 4 < data.length; at += 4 + view.getUint32(at)) if ((data[at + 4] & 31) === 5) return true;
  return false;
}

const fingerprint = ({ dts, data }) => `${dts} ${data.length}`;

function overWebSocket(address, signal, take) {
  return new Promise((resolve) => {
    const socket = new WebSocket(address.replace("http", "ws"));
    socket.binaryType = "arraybuffer";
    socket.onmessage = ({ data }) => take(new Uint8Array(data));
    socket.onclose = () => resolve("the connection was closed");
    signal.addEventListener("abort", () => socket.close());
  });
}

async function overHTTP(address, signal, take) {
  const response = await fetch(address, { signal });
  if (!response.ok) throw new Error(`the node answered ${response.status}`);
  for (const reader = response.body.getReader(); ; ) {
    const { done, value } = await reader.read();
    if (done) return "the stream ended";
    take(value);
  }
}
