// Shows a subtitle file or an embedded track as plain text.
import { request, sleep } from "./api.js";

/** @typedef {{path: string, label: string, partSeconds?: number}} Subtitles */

const TIMES = /((?:\d+:)?\d+:\d+[.,]\d+)\s*-->\s*((?:\d+:)?\d+:\d+[.,]\d+)/;
/** HTML and WebVTT tags, and the override codes of SubStation Alpha and MicroDVD. */
const STYLING = /<\/?[a-z][^<>]*>|<\d[\d:.]*>|\{(?:\\|[a-z]:)[^{}]*\}/gi;

/** @param {string} text */
const seconds = (text) => text.replace(",", ".").split(":").reduce((sum, part) => sum * 60 + Number(part), 0);

/**
 * Reads SubRip or WebVTT.
 * @param {string} text
 */
function parse(text) {
  return text.replace(/\r\n?/g, "\n").split(/\n\s*\n/).flatMap((block) => {
    const lines = block.split("\n");
    const index = lines.findIndex((line) => TIMES.test(line));
    const times = TIMES.exec(lines[index] || "");
    const words = lines.slice(index + 1).join("\n").replace(STYLING, "").replace(/</g, "&lt;").trim();
    return times && words ? [{ start: seconds(times[1]), end: seconds(times[2]), words }] : [];
  });
}

export class SubtitleView {
  /** @param {HTMLVideoElement} video */
  constructor(video) {
    this.track = video.addTextTrack("subtitles");
    this.track.mode = "showing";
    /** Identifies the latest call of `show`. */
    this.turn = 0;
  }

  clear() {
    this.turn++;
    for (const cue of Array.from(this.track.cues || [])) this.track.removeCue(cue);
  }

  /**
   * Loads the lines around the group's position, until the view is cleared.
   * @param {string} folder
   * @param {Subtitles} subtitles
   * @param {number} shift What turns their times into the element's.
   * @param {() => number} position
   */
  async show(folder, { path, partSeconds }, shift, position) {
    const { turn } = this;
    const [loaded, known] = [new Set(), new Set()];
    while (turn === this.turn && (partSeconds || !loaded.size)) {
      const parts = partSeconds ? [0, 10].map((lead) => Math.floor((position() + lead) / partSeconds)) : [0];
      const part = parts.find((number) => number >= 0 && !loaded.has(number));
      const url = partSeconds ? `${folder}/${path}/${part}` : `${folder}/${path}`;
      const response = part === undefined ? undefined : await request(url).catch((error) => {
        if (turn === this.turn && ![undefined, 429, 503].includes(error.status)) throw error;
      });
      if (!response) {
        await sleep(part === undefined ? 100 : 1000);
        continue;
      }
      loaded.add(part);
      for (const line of parse(await response.text())) {
        const key = JSON.stringify(line);
        if (turn !== this.turn || known.has(key)) continue;
        known.add(key);
        this.track.addCue(new VTTCue(line.start + shift, line.end + shift, line.words));
      }
    }
  }
}
