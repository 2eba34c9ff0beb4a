// The film: its source, subtitles and controls.
import { post } from "./api.js";
import { byId, handler, setText, showError } from "./dom.js";
import { play } from "./media.js";
import { SubtitleView } from "./subtitles.js";
import { Follower, groupPosition } from "./sync.js";

/**
 * @typedef {import("./media.js").Media} Media
 * @typedef {import("./sync.js").Timeline & {title: string, duration: number, isShared: boolean, mayPlay: boolean,
 *   maySeek: boolean, mayChange: boolean, hasPrevious: boolean, hasNext: boolean, media?: Media}} Film
 */

const video = byId("video", HTMLVideoElement);
const player = byId("player", HTMLElement);
const playButton = byId("play", HTMLButtonElement);
const slider = byId("seek", HTMLInputElement);
const subtitles = byId("subtitles", HTMLSelectElement);
const tracks = byId("audio", HTMLSelectElement);
const volume = byId("volume", HTMLInputElement);
const [previousButton, nextButton] = [byId("previous", HTMLButtonElement), byId("next", HTMLButtonElement)];
const follower = new Follower(video);
const subtitleView = new SubtitleView(video);

/** @type {Film | null} */
let film = null;
/** @type {Media | undefined} */
let media;
/** Why the picture or the sound is missing. */
let notice = "";
/** Whether playback waits for the host's conversion. */
let isHostLate = false;
let isDragging = false;
let seekTimer = 0;
let playback = new AbortController();

const position = () => (film ? groupPosition(film) : NaN);

/** @param {number} seconds */
function formatTime(seconds) {
  const [hours, minutes] = [Math.floor(seconds / 3600), Math.floor(seconds / 60) % 60];
  const rest = String(Math.floor(seconds) % 60).padStart(2, "0");
  return hours ? `${hours}:${String(minutes).padStart(2, "0")}:${rest}` : `${minutes}:${rest}`;
}

function loadSubtitles() {
  subtitleView.clear();
  const chosen = media && media.subtitles.find(({ path }) => path === subtitles.value);
  if (!media || !chosen) return;
  // An embedded track has the film's own timestamps, and a file counts from its start.
  const shift = follower.origin - (chosen.partSeconds ? media.origin : 0);
  subtitleView.show(`film/${media.id}`, chosen, shift, position).catch(showError);
}

function load() {
  playback.abort();
  playback = new AbortController();
  const { signal } = playback;
  [notice, isHostLate] = ["", false];
  for (const name of ["src", "poster"]) video.removeAttribute(name);
  video.load();
  subtitleView.clear();
  if (!media) return;
  /** @type {(origin: number, text: string) => void} */
  const onAttempt = (origin, text) => {
    [follower.origin, notice] = [origin, text];
    loadSubtitles();
  };
  /** @param {boolean} isLate */
  const onDelay = (isLate) => { isHostLate = isLate && !signal.aborted; };
  const audio = media.audio.find(({ index }) => String(index) === tracks.value);
  play(video, media, audio, { signal, position, onAttempt, onDelay }).catch((error) => {
    notice = `This browser cannot play the film: ${error.message}.`;
  });
}

/** @param {Media | undefined} source */
function changeMedia(source) {
  media = source;
  const [audio, texts] = source ? [source.audio, source.subtitles] : [[], []];
  tracks.replaceChildren(...audio.map(({ label, index }) => new Option(`Sound: ${label}`, String(index))));
  subtitles.replaceChildren(new Option("No subtitles", ""), ...texts.map(({ label, path }) => new Option(label, path)));
  if (source) [tracks.value, subtitles.value] = [String(source.preferredAudio), source.preferredSubtitles];
  [tracks.hidden, subtitles.hidden] = [audio.length < 2, texts.length === 0];
  load();
}

function statusText() {
  if (!film) return "Nothing is playing. A film appears here when a member runs “huddle watch FILE --share”.";
  if (!film.isShared) return "This film is not shared. Ask someone who has it to watch with --share.";
  if (isHostLate) return "Waiting for the host: it is too busy to convert the film in time, or is receiving it.";
  if (notice || video.readyState === 0) return notice || "Loading…";
  return film.mayPlay ? "" : "The host controls playback.";
}

function tick() {
  setText("film-title", film && film.title ? film.title : "Film");
  setText("film-status", statusText());
  player.hidden = !film || !media;
  byId("main", HTMLElement).classList.toggle("no-film", player.hidden);
  if (!film || !media) return;
  follower.update(film);
  const duration = film.duration || media.duration;
  slider.max = String(duration);
  if (!isDragging && !Number.isNaN(position())) slider.valueAsNumber = position();
  slider.setAttribute("aria-valuetext", formatTime(slider.valueAsNumber));
  [playButton.disabled, slider.disabled] = [!film.mayPlay, !film.maySeek];
  previousButton.hidden = nextButton.hidden = !film.hasPrevious && !film.hasNext;
  previousButton.disabled = !film.mayChange || !film.hasPrevious;
  nextButton.disabled = !film.mayChange || !film.hasNext;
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
export function showFilm(update) {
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
previousButton.onclick = handler(() => post("playback", { command: { previous: {} } }));
nextButton.onclick = handler(() => post("playback", { command: { next: {} } }));
subtitles.onchange = loadSubtitles;
tracks.onchange = load;
volume.oninput = () => { [video.volume, video.muted] = [volume.valueAsNumber, false]; };
byId("mute", HTMLElement).onclick = () => { video.muted = !video.muted; };
byId("fullscreen", HTMLElement).onclick = handler(async () => {
  if (document.fullscreenElement) return document.exitFullscreen();
  return player.requestFullscreen ? player.requestFullscreen() : video.webkitEnterFullscreen();
});
setInterval(tick, 50);
