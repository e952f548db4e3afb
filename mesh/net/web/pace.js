// Keeps a video a little behind the newest frame: far enough not to stall, and no further.

const LEAST_S = 0.8; // the buffer at first
const MOST_S = 4; // the most that it grows to
const GROWTH_S = 0.5; // with each stall, at least
const CALM_MS = 60000; // after so long without a stall, it shrinks by as much
const SLACK_S = 0.7; // with so much more than the buffer, play faster; doing that can be heard
const SLACK_MS = 2000; // but only if that lasts so long, and is not just the step from one picture to the next
const FAR_S = 3; // with so much more, jump
const SETTLE_MS = 600; // how long the frames since the last keyframe may take to arrive

export class Pace {
  buffer = LEAST_S; // how far behind the newest frame to play, in seconds
  edge = null; // the time of the newest frame; null before the video has a position
  #video;
  #heldUntil = 0; // the video stands still until then, unless the buffer is full before
  #settledAt = 0;
  #stalledAt = 0;
  #closeAt = 0; // when the video was last close enough to live
  #growsUntil = 0;

  constructor(video) {
    this.#video = video;
  }

  // How many seconds the picture is behind the newest frame.
  get behind() {
    return this.edge === null ? 0 : Math.max(0, this.edge - this.#video.currentTime);
  }

  // Whether the video stands still to fill the buffer, or to seek.
  get busy() {
    return this.#video.playbackRate === 0 || this.#video.seeking;
  }

  // Continue at `time` or later, because nothing before it is worth seeing.
  begin(time) {
    this.#video.currentTime = Math.max(time, this.edge - this.buffer);
    this.#settledAt = performance.now() + SETTLE_MS;
    this.#hold(LEAST_S - (this.edge - time));
  }

  // Continue with a larger buffer, because frames have come too late.
  stalled() {
    this.buffer = Math.min(MOST_S, this.buffer + GROWTH_S);
    this.#stalledAt = performance.now();
    this.#growsUntil = this.#stalledAt + SETTLE_MS;
    this.#hold(Math.min(1.5, this.buffer - this.behind));
  }

  toLive() {
    if (this.behind > this.buffer) this.#video.currentTime = this.edge - this.buffer;
  }

  // To be called often.
  steer() {
    const [video, now] = [this.#video, performance.now()];
    if (this.edge === null || video.paused || !video.readyState) return;
    if (now - this.#stalledAt > CALM_MS) [this.buffer, this.#stalledAt] = [Math.max(LEAST_S, this.buffer - GROWTH_S), now];
    // All that a stall has held up comes at once, and shows how large the buffer should have been.
    if (now < this.#growsUntil) this.buffer = Math.min(MOST_S, Math.max(this.buffer, this.behind));
    const excess = this.behind - this.buffer;
    if (now < this.#settledAt && excess > SLACK_S / 2) this.#settledAt = now + SETTLE_MS; // a long GOP is still arriving
    if (excess > (now < this.#settledAt ? SLACK_S / 2 : FAR_S)) return this.toLive();
    if (excess <= SLACK_S) this.#closeAt = now;
    if (excess >= 0) this.#heldUntil = 0;
    const hurry = video.playbackRate > 1 ? excess > 0 : now > this.#closeAt + SLACK_MS;
    const rate = now < this.#heldUntil ? 0 : hurry ? 1.1 : 1;
    if (rate !== video.playbackRate) video.playbackRate = rate;
  }

  // A screen that stands still brings no frames to fill the buffer, so the wait ends by the clock.
  #hold(seconds) {
    this.#heldUntil = performance.now() + 1000 * seconds;
    if (seconds > 0) this.#video.playbackRate = 0;
  }
}
