// Shows a subtitle file or an embedded track as plain text.
import { request, sleep } from "./api.js";

/** @typedef {{path: string, label: string, partSeconds?: number}} Subtitles */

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
      for (const line of await response.json()) {
        const key = JSON.stringify(line);
        if (turn !== this.turn || known.has(key)) continue;
        known.add(key);
        const text = line.text.replace(/&/g, "&amp;").replace(/</g, "&lt;");
        this.track.addCue(new VTTCue(line.start + shift, line.end + shift, text));
      }
    }
  }
}
