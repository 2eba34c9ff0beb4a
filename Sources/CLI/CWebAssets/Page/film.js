// The film: its source, subtitles and controls.
import { post, request, sleep } from "./api.js";
import { byId, handler, html, setText, showError } from "./dom.js";
import { Follower, groupPosition } from "./sync.js";

/**
 * @typedef {{id: string, video?: string, audio?: string, origin: number, startTime: number,
 *   subtitles: {path: string, label: string}[]}} Media
 * @typedef {import("./sync.js").Timeline & {title: string, duration: number, isShared: boolean,
 *   mayPlay: boolean, maySeek: boolean, media?: Media}} Film
 */

/**
 * RFC 6381 names for ffmpeg's codecs.
 * @type {Record<string, string>}
 */
const CODECS = {
  h264: "avc1.42E01E", hevc: "hvc1.1.6.L93.B0", vp8: "vp8", vp9: "vp09.00.10.08", av1: "av01.0.04M.08",
  mpeg4: "mp4v.20.8", aac: "mp4a.40.2", mp3: "mp3", opus: "opus", vorbis: "vorbis", flac: "flac",
  ac3: "ac-3", eac3: "ec-3", alac: "alac", "pcm_s16le": "1", "pcm_s24le": "1",
};

const video = byId("video", HTMLVideoElement);
const player = byId("player", HTMLElement);
const playButton = byId("play", HTMLButtonElement);
const slider = byId("seek", HTMLInputElement);
const subtitles = byId("subtitles", HTMLSelectElement);
const follower = new Follower(video);

/** @type {Film | null} */
let film = null;
/** @type {Media | undefined} */
let media;
/** Why the picture or the sound is missing. */
let notice = "";
let isDragging = false;
let seekTimer = 0;

/** @param {string | undefined} codec */
function canDecode(codec) {
  if (!codec) return true;
  const types = ["video/mp4", "video/webm", "audio/mpeg", "audio/wav"];
  return codec in CODECS && types.some((type) => video.canPlayType(`${type}; codecs="${CODECS[codec]}"`));
}

/** @param {number} seconds */
function formatTime(seconds) {
  const [hours, minutes] = [Math.floor(seconds / 3600), Math.floor(seconds / 60) % 60];
  const rest = String(Math.floor(seconds) % 60).padStart(2, "0");
  return hours ? `${hours}:${String(minutes).padStart(2, "0")}:${rest}` : `${minutes}:${rest}`;
}

/**
 * Waits while the host converts a part of the film, and returns its URL.
 * @param {Media} source
 * @param {string} path
 * @param {(fraction: number) => void} onProgress
 */
async function prepared(source, path, onProgress) {
  const url = `film/${source.id}/${path}`;
  for (;;) {
    const response = await request(url, { headers: { Range: "bytes=0-0" } });
    if (response.status !== 202) return url;
    onProgress(await response.json());
    await sleep(300);
  }
}

/**
 * Resolves to whether the browser could open the URL.
 * @param {string} url
 * @returns {Promise<boolean>}
 */
function open(url) {
  return new Promise((resolve) => {
    video.onloadedmetadata = () => resolve(true);
    video.onerror = () => resolve(false);
    video.src = url;
  });
}

/**
 * Tries the file as it is, then in an MP4 container.
 * @param {Media} source
 */
async function load(source) {
  const codecs = [source.video, source.audio].filter(Boolean).join(" and ");
  const main = source.video || source.audio;
  if (!canDecode(main)) throw new Error(`it does not support the ${main} codec`);
  const warning = canDecode(source.audio) ? "" : `No sound: this browser does not support the ${source.audio} codec.`;
  follower.origin = source.origin;
  if (!await open(`film/${source.id}/original`)) {
    const url = await prepared(source, "remuxed", (fraction) => {
      notice = `Converting the film for this browser: ${Math.min(Math.floor(fraction * 100), 99)} %`;
    });
    // Remuxing moves the first timestamp to zero.
    follower.origin = source.origin - source.startTime;
    if (!await open(url)) throw new Error(`it cannot decode this ${codecs} file`);
  }
  if (source.video && !video.videoWidth) throw new Error(`it cannot decode this ${source.video} video`);
  notice = warning;
  recoverFromErrors(source, codecs);
}

/**
 * @param {Media} source
 * @param {string} codecs
 */
function recoverFromErrors(source, codecs) {
  video.onerror = async () => {
    const isDecodeError = video.error && video.error.code === MediaError.MEDIA_ERR_DECODE;
    if (isDecodeError) notice = `This browser cannot decode this part of the film (${codecs || "unknown codec"}).`;
    await sleep(isDecodeError ? 5000 : 1000);
    // The next event from the node loads the film again.
    if (media === source) media = undefined;
  };
}

async function loadSubtitles() {
  const [source, path] = [media, subtitles.value];
  for (const track of video.querySelectorAll("track")) {
    URL.revokeObjectURL(track.src);
    track.remove();
  }
  if (!source || !path) return;
  const bytes = await (await request(await prepared(source, path, () => {}))).arrayBuffer();
  if (source !== media || path !== subtitles.value) return;
  let text = new TextDecoder(new Uint8Array(bytes)[0] === 0xff ? "utf-16" : "utf-8").decode(bytes);
  if (text.includes("\ufffd")) text = new TextDecoder("windows-1252").decode(bytes);
  // SubRip differs from WebVTT in its header and its decimal comma.
  if (!text.startsWith("WEBVTT")) text = `WEBVTT\n\n${text.replace(/(:\d\d),(\d{3})/g, "$1.$2")}`;
  const src = URL.createObjectURL(new Blob([text], { type: "text/vtt" }));
  const element = html("track", { kind: "subtitles", src });
  video.append(element);
  element.track.mode = "showing";
}

/** @param {Media | undefined} source */
function changeMedia(source) {
  [media, notice] = [source, ""];
  video.onerror = null;
  video.removeAttribute("src");
  video.load();
  const tracks = source ? source.subtitles : [];
  const options = tracks.map(({ label, path }) => new Option(label, path));
  subtitles.replaceChildren(new Option("No subtitles", ""), ...options);
  subtitles.hidden = tracks.length === 0;
  // An embedded track is extracted only on request, because that reads the whole film.
  if (tracks.length && tracks[0].path.startsWith("sidecar")) subtitles.selectedIndex = 1;
  loadSubtitles().catch(showError);
  if (!source) return;
  load(source).catch((error) => {
    if (source === media) notice = `This browser cannot play the film: ${error.message}.`;
  });
}

function statusText() {
  if (!film) return "Nothing is playing. A film appears here when a member runs “huddle watch FILE --share”.";
  if (!film.isShared) return "This film is not shared. Ask someone who has it to watch with --share.";
  if (notice || video.readyState === 0) return notice || "Loading…";
  return film.mayPlay ? "" : "The host controls playback.";
}

function tick() {
  setText("film-title", film && film.title ? film.title : "Film");
  setText("film-status", statusText());
  player.hidden = !film || !media;
  if (!film || !media) return;
  follower.update(film);
  const duration = film.duration || video.duration || 0;
  const position = groupPosition(film);
  slider.max = String(duration);
  if (!isDragging && !Number.isNaN(position)) slider.valueAsNumber = position;
  slider.setAttribute("aria-valuetext", formatTime(slider.valueAsNumber));
  [playButton.disabled, slider.disabled] = [!film.mayPlay, !film.maySeek];
  setText("time", `${formatTime(slider.valueAsNumber)} / ${formatTime(duration)}`);
  setText("play", film.phase === "paused" ? "Play" : "Pause");
  setText("mute", video.muted ? "Turn on sound" : "Mute");
  byId("mute", HTMLElement).classList.toggle("primary", video.muted);
}

/** Sends the slider's position once it has come to rest. */
function seekSoon() {
  isDragging = true;
  clearTimeout(seekTimer);
  seekTimer = setTimeout(async () => {
    const timer = seekTimer;
    await post("playback", { command: { seek: { seconds: slider.valueAsNumber } } }).catch(showError);
    if (timer === seekTimer) isDragging = false;
  }, 200);
}

/** @param {Film | null} update */
export function showFilm(update = film) {
  film = update;
  const next = film ? film.media : undefined;
  if ((next && next.id) !== (media && media.id)) changeMedia(next);
  tick();
}

/** Call this during a tap, after which mobile browsers let the element play with sound. */
export function unlockSound() {
  video.load();
}

playButton.onclick = handler(() => post("playback", {
  command: film && film.phase === "paused" ? { play: {} } : { pause: {} },
}));
slider.oninput = () => {
  isDragging = true;
  clearTimeout(seekTimer);
};
slider.onchange = seekSoon;
slider.addEventListener("keydown", (event) => {
  const step = { ArrowLeft: -5, ArrowRight: 5, ArrowDown: -60, ArrowUp: 60 }[event.key];
  if (!step) return;
  event.preventDefault();
  slider.valueAsNumber += step;
  seekSoon();
});
subtitles.onchange = handler(loadSubtitles);
byId("mute", HTMLElement).onclick = () => { video.muted = !video.muted; };
byId("fullscreen", HTMLElement).onclick = handler(async () => {
  if (document.fullscreenElement) return document.exitFullscreen();
  return player.requestFullscreen ? player.requestFullscreen() : video.webkitEnterFullscreen();
});
setInterval(tick, 50);
