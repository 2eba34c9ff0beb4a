// Feeds a video element with the parts of a film that the host converts on request.
import { request, sleep } from "./api.js";

/** How many seconds are fetched ahead of the group. */
const AHEAD = 12;
/** A position further ahead of the fetched parts than this is reached by starting again. */
const REACH = 5;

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
  }

  /** Whether reading on leads to the group's position. */
  isOnCourse() {
    const now = this.position();
    const [time, { buffered }] = [now + this.plan.origin, this.buffer];
    const isBuffered = [...Array(buffered.length).keys()]
      .some((index) => buffered.start(index) - 1 < time && time < buffered.end(index) + 1);
    const wasEvicted = !isBuffered && now > this.start + 1 && now < this.head - 2;
    return Number.isNaN(now) || (now >= this.start - 0.1 && (now <= this.head + REACH || !this.next) && !wasEvicted);
  }

  /** Appends one more part, or waits a moment. */
  async step() {
    if (!this.isOnCourse()) {
      this.start = this.head = Math.max(this.position(), 0);
      this.next = `start/${this.plan.recipe}/${this.start.toFixed(3)}`;
    }
    if (!this.next || !(this.head < this.position() + AHEAD)) return sleep(50);
    const response = await request(`${this.plan.folder}/${this.next}`).catch(async (error) => {
      if (![undefined, 410, 429, 503].includes(error.status)) throw error;
      if (error.status === 410) this.start = NaN;
      await sleep(500);
    });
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
 * Follows the group until the element gets another source; rejects if the film cannot be played this way.
 * @param {HTMLVideoElement} video
 * @param {Plan} plan
 * @param {() => number} position The group's, or NaN.
 */
export async function playConverted(video, plan, position) {
  const source = new Source();
  const url = URL.createObjectURL(source);
  await new Promise((resolve) => {
    source.onsourceopen = resolve;
    video.src = url;
  });
  URL.revokeObjectURL(url);
  const feed = new Feed(source, plan, position);
  while (video.src === url) {
    if (video.error) throw new Error("it cannot decode the converted film");
    await feed.step();
  }
}
