// Keeps a video element on the group's timeline. It only follows, and never sends a command.
import { nodeTime } from "./clock.js";

/**
 * `position` is in seconds, and holds at the node's time `at` in milliseconds.
 * @typedef {{phase: string, position: number, at: number, rate: number}} Timeline
 */

// All limits are in seconds.
const SEEK_ABOVE = 0.4;
const ABANDON_ABOVE = 5;
const CORRECT_ABOVE = 0.005;
/** A display may have no refresh any nearer to a frame's time than this. */
const HALF_REFRESH = 0.009;
const SETTLED_BELOW = 0.002;
/** mpv pauses on the first frame that is not earlier than the position by more than this. */
const FRAME_TOLERANCE = 0.005;
const FRAME_STEP = 0.016;

/**
 * Where the group is now; NaN while the clock is unknown.
 * @param {Timeline} timeline
 */
export function groupPosition({ phase, position, at, rate }) {
  return phase === "running" ? position + (nodeTime() - at) / 1000 * rate : position;
}

/**
 * @param {{buffered: TimeRanges}} media
 * @param {number} time
 */
export function isBuffered({ buffered }, time, margin = 0) {
  return [...Array(buffered.length).keys()]
    .some((index) => buffered.start(index) - margin <= time && time < buffered.end(index) + margin);
}

export class Follower {
  /** @param {HTMLVideoElement} video */
  constructor(video) {
    this.video = video;
    /** The element's time at the start of the film. */
    this.origin = 0;
    /** The position that the paused picture was sought for. */
    this.pausedAt = NaN;
    /** The time of the frame that the last seek has shown. */
    this.frameTime = NaN;
    this.seekStarted = 0;
    this.seekSeconds = 0.1;
    /** @type {number[]} */
    this.errors = [];
    /** @type {number[]} How far ahead of `currentTime` the latest frames were shown. */
    this.frameLeads = [];
    /** The sign of the error that is being corrected, or 0. */
    this.direction = 0;
    this.tolerance = CORRECT_ABOVE;
    if ("requestVideoFrameCallback" in video) this.watchFrames();
    video.addEventListener("emptied", () => { this.pausedAt = NaN; });
    video.addEventListener("seeked", () => {
      this.seekSeconds = Math.min((performance.now() - this.seekStarted) / 1000, 3);
    });
  }

  /**
   * Takes one step towards the timeline; call it about 20 times a second.
   * @param {Timeline} timeline
   */
  update(timeline) {
    const { video } = this;
    const target = groupPosition(timeline) + this.origin;
    if (timeline.phase !== "running") video.pause();
    if (video.readyState === 0 || Number.isNaN(target)) return;
    if (timeline.phase !== "running") return this.showFrame(target);
    this.pausedAt = NaN;
    const error = (video.currentTime - target) / timeline.rate;
    const lead = this.seekSeconds * 1.5 + 0.1;
    // A seek to a place that the group has left may never end, and one into a short gap does not.
    const isInGap = video.src.startsWith("blob") && !isBuffered(video, video.currentTime) && isBuffered(video, target);
    if (video.seeking && error > (isInGap ? -SEEK_ABOVE : -ABANDON_ABOVE) && error < lead + 1) return;
    if (target >= video.duration) return;
    if (error < -SEEK_ABOVE || error > (video.paused ? lead + 1 : SEEK_ABOVE)) {
      // Seek ahead of the group, and wait for it there.
      video.pause();
      this.seek(target + lead * timeline.rate);
    } else if (!video.paused) {
      this.correct(error, timeline.rate);
    } else if (error < 0.08) {
      this.start(timeline.rate);
    }
  }

  /** @param {number} time */
  seek(time) {
    const { video } = this;
    [this.seekStarted, this.frameTime] = [performance.now(), NaN];
    video.currentTime = time;
  }

  watchFrames() {
    const { video } = this;
    video.requestVideoFrameCallback((_, frame) => {
      this.frameTime = frame.mediaTime;
      const ahead = (frame.mediaTime - video.currentTime) / video.playbackRate;
      const lead = ahead - (frame.expectedDisplayTime - performance.now()) / 1000;
      if (!video.paused && Math.abs(lead) < 0.05) this.frameLeads = [...this.frameLeads.slice(-5), lead];
      this.watchFrames();
    });
  }

  /**
   * A browser shows the frame that contains a time, so it may have to step on to mpv's frame.
   * @param {number} target
   */
  showFrame(target) {
    const { video } = this;
    if (target !== this.pausedAt) {
      this.pausedAt = target;
      this.seek(target + 0.001);
    } else if (!video.seeking && this.frameTime < target - FRAME_TOLERANCE) {
      if (video.currentTime < Math.min(target + 0.1, video.duration)) this.seek(video.currentTime + FRAME_STEP);
    }
  }

  /** @param {number} rate */
  start(rate) {
    const { video } = this;
    [this.errors, this.frameLeads, this.direction, this.tolerance] = [[], [], 0, CORRECT_ABOVE];
    video.playbackRate = rate;
    video.play().catch((error) => {
      // Without a tap, browsers allow only silent playback.
      if (error.name === "NotAllowedError") video.muted = true;
    });
  }

  /**
   * @param {number} error Seconds ahead of the group.
   * @param {number} rate
   */
  correct(error, rate) {
    // To keep an even cadence, a browser lets the picture drift from `currentTime`.
    const lead = this.frameLeads.reduce((sum, value) => sum + value, 0) / (this.frameLeads.length || 1);
    this.errors = [...this.errors.slice(-4), error + lead];
    if (this.errors.length < 5) return;
    const median = [...this.errors].sort((a, b) => a - b)[2];
    const hasOvershot = median * this.direction < 0;
    if (hasOvershot) this.tolerance = Math.min(Math.max(Math.abs(median) + 0.001, CORRECT_ABOVE), HALF_REFRESH);
    const limit = this.direction && !hasOvershot ? SETTLED_BELOW : this.tolerance;
    this.direction = Math.abs(median) > limit ? Math.sign(median) : 0;
    // Coarse steps, because each change of rate disturbs the audio a little.
    const change = Math.min(0.005 * 2 ** Math.max(Math.round(Math.log2(Math.abs(median) / 0.004)), 0), 0.16);
    const wanted = rate * (1 - this.direction * change);
    // Chromium's pitch correction loses 20 ms whenever it starts, so small changes go without it.
    this.video.preservesPitch = rate !== 1 || change > 0.02;
    const allowed = Math.min(Math.max(wanted, 0.0625), 16);
    if (this.video.playbackRate !== allowed) this.video.playbackRate = allowed;
  }
}
