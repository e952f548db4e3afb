// The buffer for pictures, in which each one lasts until the next, also on a screen that stands still.
//
// Browsers must be told a picture's duration with the picture. If it is too short, they stop the sound, and then show
// nothing until the next keyframe. So a picture whose successor has not come waits until it is due, and then gets a
// duration that has no end in sight.

import { TrackBuffer } from "./source.js";

const UNKNOWN_S = 0.4; // the duration that a node gives a picture if it does not know the next one
const OPEN_S = 86400;
const DUE_S = 0.25; // how long before its time a picture must be in the buffer
// While pictures come at an even pace, Chromium ignores their durations, and stops the sound 3 s after the last one. So
// that one is shown this much later.
const UNEVEN_S = 0.06;
// Chromium ends a picture when the next one begins. Firefox shows it for all of its duration.
const CUTS_SHORT = navigator.userAgent.includes("Chrome/");

export class PictureBuffer extends TrackBuffer {
  blocked = false; // whether it can take no more pictures
  #video;
  #waiting = null; // the newest picture, if its duration is not known

  constructor(video, track) {
    super(video, "video", track);
    this.#video = video;
  }

  describe(track) {
    if (this.#waiting) super.append([{ ...this.#waiting, duration: 0.001 }]); // a keyframe follows
    this.#waiting = null;
    super.describe(track);
  }

  append(pictures) {
    if (!pictures.length) return;
    const all = [this.#waiting ?? [], pictures].flat();
    const timed = all.map((picture, at) => (all[at + 1] ? { ...picture, duration: all[at + 1].dts - picture.dts } : picture));
    this.#waiting = timed.at(-1).duration === UNKNOWN_S ? timed.pop() : null;
    super.append(timed);
  }

  // To be called often. `still` says that the sound has gone on without pictures.
  tend(still) {
    if (!this.#waiting || this.#waiting.dts - this.#video.currentTime > DUE_S) return;
    super.append([{ ...this.#waiting, duration: OPEN_S, cts: this.#waiting.cts + (still && CUTS_SHORT ? UNEVEN_S : 0) }]);
    [this.#waiting, this.blocked] = [null, !CUTS_SHORT];
  }
}
