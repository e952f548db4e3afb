// Media Source Extensions with a buffer for each track, so that trouble with one track does not stop the other.

import { fragment, joined } from "./mp4.js";

const KEEP_S = 30; // how much of what has been played is kept
const MP3 = "mp4a.40.34";
const RAW_MP3 = "audio/mpeg"; // Chromium takes MP3 only without a container

const Source = window.ManagedMediaSource ?? window.MediaSource;

export const supported = Boolean(Source);

// The MIME type with which this browser plays a track; undefined if it cannot.
export function typeOf(kind, { codec }) {
  const types = codec === MP3 ? [RAW_MP3, 'audio/mp4; codecs="mp3"'] : [`${kind}/mp4; codecs="${codec}"`];
  return types.find((type) => Source.isTypeSupported(type));
}

// Gives a video element a new source with these buffers. A source keeps its number of tracks and its timeline for life.
export function attach(video, buffers) {
  const source = new Source();
  const url = URL.createObjectURL(source);
  source.addEventListener("sourceopen", () => {
    URL.revokeObjectURL(url);
    if (source.readyState !== "open") return; // the element has another source already
    // All buffers must be there before any gets data.
    const made = buffers.map(({ type }) => source.addSourceBuffer(type));
    buffers.forEach((buffer, at) => buffer.open(source, made[at]));
  }, { once: true });
  video.disableRemotePlayback = true; // or Safari does not open a ManagedMediaSource
  video.src = url;
}

// The buffer of one track, and what waits for it.
export class TrackBuffer {
  type; // the first MIME type
  #video;
  #kind;
  #track;
  #source = null;
  #buffer = null;
  #queue = []; // bytes to append, and functions to call between them
  #starts = []; // times before which the buffer can be emptied
  #timed = false; // whether frames without a container have got their time

  constructor(video, kind, track) {
    [this.#video, this.#kind, this.type] = [video, kind, typeOf(kind, track)];
    this.#describe(track);
  }

  open(source, buffer) {
    [this.#source, this.#buffer] = [source, buffer];
    buffer.addEventListener("updateend", () => this.#work());
    this.#work();
  }

  // Let the following samples have this track's coding.
  describe(track) {
    this.#describe(track);
  }

  #describe(track) {
    const type = typeOf(this.#kind, track);
    if (this.#track && type !== typeOf(this.#kind, this.#track)) this.#queue.push(() => this.#buffer.changeType(type));
    if (type !== RAW_MP3) this.#queue.push(track.header);
    [this.#track, this.#timed] = [{ ...track, raw: type === RAW_MP3 }, false];
  }

  // Append samples, each of which is decoded at the end of the one before it.
  append(samples) {
    if (!samples.length) return;
    const { dts } = samples[0];
    if (this.#track.raw && !this.#timed) this.#queue.push(() => (this.#buffer.timestampOffset = dts));
    this.#queue.push(this.#track.raw ? joined(samples.map(({ data }) => data)) : fragment(this.#track, dts, samples));
    this.#timed = true;
    const start = samples.find(({ key }) => key)?.dts;
    if (start > (this.#starts.at(-1) ?? -Infinity) + KEEP_S) this.#starts.push(start);
    if (this.#starts[1] < this.#video.currentTime - KEEP_S) this.#queue.push(this.#removal());
    this.#work();
  }

  // Browsers remove up to the next keyframe, so the range must end at one.
  #removal() {
    this.#starts.shift();
    const [end] = this.#starts;
    return () => this.#buffer.remove(0, end);
  }

  #work() {
    while (this.#queue.length && this.#source?.readyState === "open" && !this.#buffer.updating && !this.#video.error) {
      const call = this.#queue.findIndex((step) => step instanceof Function);
      if (call === 0) {
        this.#queue.shift()();
        continue;
      }
      const count = call < 0 ? this.#queue.length : call;
      try {
        this.#buffer.appendBuffer(joined(this.#queue.slice(0, count)));
        this.#queue.splice(0, count);
      } catch (error) {
        if (error.name !== "QuotaExceededError") throw error;
        return; // the browser makes room as the video plays on
      }
    }
  }
}
