// Finds the stretches of a converted film in which the picture or the sound has no data.
import { request } from "./api.js";

/** The host is asked after playback has stalled for this many milliseconds, and again at this interval. */
const STALL = 700;
const RETRY = 4000;

export class GapFinder {
  /**
   * @param {HTMLVideoElement} video
   * @param {string} path Where the host answers, before the position.
   * @param {() => number} position
   */
  constructor(video, path, position) {
    this.video = video;
    this.path = path;
    this.position = position;
    /** The track without data at the group's position: "video", "audio" or none. */
    this.missing = "";
    /** The positions between which that is known. */
    this.start = NaN;
    this.end = NaN;
    /** When the host is asked if playback does not go on before. */
    this.due = performance.now() + STALL;
    this.isAsking = false;
  }

  /** Asks the host in the background if playback has stalled, or if the group has left the gap. */
  update() {
    const [now, { video }] = [this.position(), this];
    if (!video.seeking && video.readyState >= video.HAVE_FUTURE_DATA) this.due = performance.now() + STALL;
    const hasLeft = this.missing && (now < this.start - 0.5 || now >= this.end);
    if (!this.isAsking && (hasLeft || performance.now() >= this.due)) this.ask();
  }

  async ask() {
    const start = Math.max(this.position(), 0);
    if (Number.isNaN(start)) return;
    this.isAsking = true;
    const gap = await request(`${this.path}/${start.toFixed(3)}`).then((reply) => reply.json()).catch(() => null);
    [this.missing, this.start, this.end] = gap ? [gap.missing, start, gap.end] : ["", NaN, NaN];
    [this.due, this.isAsking] = [performance.now() + RETRY, false];
  }
}
