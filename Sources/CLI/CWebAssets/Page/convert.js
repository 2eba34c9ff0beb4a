// Feeds a video element with the parts of a film that the host converts on request.
import { request, sleep } from "./api.js";
import { isBuffered } from "./sync.js";

/** How many seconds are fetched ahead of the group. */
const AHEAD = 12;
/** A position further ahead of the fetched parts than this is reached by starting again. */
const REACH = 5;
/** The most seconds by which a new run begins ahead of the group, after the group has overtaken the last. */
const LEAD_LIMIT = 30;
/** After this many milliseconds without a part, the host is the cause of a stall. */
const LATE = 3000;

/** iPhones have only the managed variant. */
export const Source = window.MediaSource || window.ManagedMediaSource;

/**
 * `offset` turns the host's timestamps into the element's, whose time at position 0 is `origin`.
 * @typedef {{folder: string, recipe: string, type: string, offset: number, origin: number}} Plan
 */

class Feed {
  /**
   * @param {MediaSource} source
   * @param {Plan} plan
   * @param {() => number} position
   */
  constructor(source, plan, position) {
    this.source = source;
    this.plan = plan;
    this.position = position;
    this.buffer = source.addSourceBuffer(plan.type);
    this.buffer.timestampOffset = plan.offset;
    /** The positions at which the host's run began, and to which it has been read. */
    this.start = NaN;
    this.head = NaN;
    /** The path of the next part; empty after the end of the film. */
    this.next = "";
    /** How far ahead of the group the run began. */
    this.lead = 0;
    /** Since when the host has had no part ready. */
    this.waitingSince = NaN;
  }

  /** Whether the group is at a place that the host has not converted in time. */
  isLate() {
    const now = this.position();
    return (this.lead > 0 && now < this.start) || (performance.now() - this.waitingSince > LATE && now >= this.head);
  }

  /** Whether reading on leads to the group's position. */
  isOnCourse() {
    const now = this.position();
    const wasFetched = now > this.start + 1 && now < this.head - 2;
    const wasEvicted = wasFetched && !isBuffered(this.buffer, now + this.plan.origin, 1);
    const isWithinReach = now >= this.start - this.lead - 0.1 && (now <= this.head + REACH || !this.next);
    return Number.isNaN(now) || (isWithinReach && !wasEvicted);
  }

  /** Appends one more part, or waits a moment. */
  async step() {
    if (!this.isOnCourse()) {
      const overshoot = this.position() - this.head - REACH;
      const wasOvertaken = overshoot > 0 && overshoot < 2 && performance.now() - this.waitingSince > LATE;
      this.lead = wasOvertaken ? Math.min(2 * this.lead + REACH, LEAD_LIMIT) : 0;
      this.start = this.head = Math.max(this.position(), 0) + this.lead;
      this.next = `start/${this.plan.recipe}/${this.start.toFixed(3)}`;
    }
    if (!this.next || !(this.head < this.position() + AHEAD + this.lead)) return sleep(50);
    const response = await request(`${this.plan.folder}/${this.next}`).catch(async (error) => {
      if (![undefined, 410, 429, 503].includes(error.status)) throw error;
      if (error.status === 410) this.start = NaN;
      await sleep(500);
    });
    this.waitingSince = response && response.status === 202 ? this.waitingSince || performance.now() : NaN;
    const bytes = response && await response.arrayBuffer().catch(() => null);
    if (!response || !bytes || response.status === 202 || this.source.readyState === "closed") return;
    if (response.status === 204) {
      this.next = "";
      if (this.source.readyState === "open" && this.buffer.buffered.length) this.source.endOfStream();
      return;
    }
    await this.append(bytes);
    this.head = Math.max(this.head, Number(response.headers.get("Huddle-Position")));
    this.next = response.headers.get("Huddle-Next") || "";
  }

  /**
   * Waits until a full buffer has room, which playback makes.
   * @param {ArrayBuffer} bytes
   */
  async append(bytes) {
    while (this.source.readyState !== "closed" && this.isOnCourse()) {
      try {
        this.buffer.appendBuffer(bytes);
      } catch (error) {
        if (!(error instanceof DOMException) || error.name !== "QuotaExceededError") throw error;
        await sleep(250);
        continue;
      }
      await new Promise((resolve) => { this.buffer.onupdateend = resolve; });
      // The end of a stream shortens the element to what is buffered.
      if (this.source.readyState === "open" && this.source.duration !== 1e7) this.source.duration = 1e7;
      return;
    }
    this.start = NaN;
  }
}

/**
 * Follows the group until the element gets another source or `goesOn` returns false; rejects
 * if the film cannot be played this way.
 * @param {HTMLVideoElement} video
 * @param {Plan} plan
 * @param {() => number} position The group's, or NaN.
 * @param {(isHostLate: boolean) => boolean} goesOn
 */
export async function playConverted(video, plan, position, goesOn) {
  const source = new Source();
  const url = URL.createObjectURL(source);
  await new Promise((resolve) => {
    source.onsourceopen = resolve;
    video.src = url;
  });
  URL.revokeObjectURL(url);
  const feed = new Feed(source, plan, position);
  while (video.src === url && goesOn(feed.isLate())) {
    if (video.error) throw new Error("it cannot decode the converted film");
    await feed.step();
  }
}
