// Finds a way to play a film in this browser: as it is, with converted sound, or converted altogether.
import { sleep } from "./api.js";
import { playConverted, Source } from "./convert.js";
import { GapFinder } from "./gaps.js";

/**
 * @typedef {{index: number, label: string, codec: string}} AudioTrack
 * @typedef {{id: string, video?: string, audio: AudioTrack[], preferredAudio?: number, duration: number,
 *   subtitles: import("./subtitles.js").Subtitles[], preferredSubtitles: string,
 *   origin: number, preroll: number, padding: number}} Media
 * @typedef {{signal: AbortSignal, position: () => number, onAttempt: (origin: number, notice: string) => void,
 *   onDelay: (isHostLate: boolean) => void}} Page
 *   `onAttempt` gets the element's time at position 0, and what the viewer will miss.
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

/**
 * @param {HTMLVideoElement} video
 * @param {string | undefined} codec
 */
function canDecode(video, codec) {
  if (codec === undefined) return true;
  const types = ["video/mp4", "video/webm", "audio/mpeg", "audio/wav"];
  return codec in CODECS && types.some((type) => video.canPlayType(`${type}; codecs="${CODECS[codec]}"`));
}

/**
 * Plays the file as it is, and loads it again after a network error; rejects if it cannot be decoded.
 * @param {HTMLVideoElement} video
 * @param {Media} media
 * @param {AbortSignal} signal
 */
async function playOriginal(video, media, signal) {
  for (let hasOpened = false; !signal.aborted; await sleep(1000)) {
    await new Promise((resolve) => {
      video.onloadedmetadata = () => {
        hasOpened = !media.video || video.videoWidth > 0;
        if (!hasOpened) resolve(null);
      };
      video.onerror = signal.onabort = resolve;
      video.src = `film/${media.id}/original`;
    });
    if (!hasOpened || (video.error && video.error.code === MediaError.MEDIA_ERR_DECODE)) {
      throw new Error("it cannot decode the file");
    }
  }
}

/**
 * The MIME type of a conversion.
 * @param {Media} media
 * @param {string} way What becomes of the picture: "copy", "encode" or "none".
 * @param {AudioTrack | undefined} audio
 */
function convertedType(media, way, audio) {
  const picture = way === "none" ? "" : way === "copy" ? CODECS[media.video || ""] || "unknown" : CODECS.h264;
  return `video/mp4; codecs="${[picture, audio ? CODECS.aac : ""].filter(Boolean).join(", ")}"`;
}

/**
 * Keeps the current frame on screen while the element has no picture.
 * @param {HTMLVideoElement} video
 */
function holdFrame(video) {
  if (!video.videoWidth) return;
  const canvas = document.createElement("canvas");
  [canvas.width, canvas.height] = [video.videoWidth, video.videoHeight];
  const context = canvas.getContext("2d");
  if (context) context.drawImage(video, 0, 0);
  canvas.toBlob((blob) => {
    URL.revokeObjectURL(video.poster);
    if (blob) video.poster = URL.createObjectURL(blob);
  }, "image/jpeg");
}

/**
 * Plays a conversion, and only one of its tracks wherever the other has a gap.
 * @param {HTMLVideoElement} video
 * @param {Media} media
 * @param {{way: string, audio: AudioTrack | undefined, origin: number}} choice
 * @param {Page} page
 */
async function playAcrossGaps(video, media, { way, audio, origin }, { signal, position, onDelay }) {
  const folder = `film/${media.id}`;
  const gaps = way !== "none" && audio ? new GapFinder(video, `${folder}/gap/${audio.index}`, position) : null;
  const missingTrack = () => (gaps ? gaps.missing : "");
  while (!signal.aborted) {
    const missing = missingTrack();
    const [picture, sound] = [missing === "video" ? "none" : way, missing === "audio" ? undefined : audio];
    const plan = {
      folder,
      recipe: `${picture}/${sound ? sound.index : "none"}`,
      type: convertedType(media, picture, sound),
      offset: origin - media.origin - media.padding,
      origin,
    };
    await playConverted(video, plan, position, (isHostLate) => {
      onDelay(isHostLate);
      if (gaps) gaps.update();
      return missingTrack() === missing;
    }).catch(async (error) => {
      // ffmpeg can fail when it starts inside a gap.
      if (gaps) await gaps.ask();
      if (missingTrack() === missing) throw error;
    }).finally(() => onDelay(false));
    if (!signal.aborted) holdFrame(video);
  }
}

/**
 * Tries one way after the other, until `signal` aborts or all have failed.
 * @param {HTMLVideoElement} video
 * @param {Media} media
 * @param {AudioTrack | undefined} audio
 * @param {Page} page
 */
export async function play(video, media, audio, page) {
  const { signal, onAttempt } = page;
  const showsPicture = canDecode(video, media.video);
  // A browser plays a file's first audio track, or on some systems its default one.
  const hasSound = !audio || (canDecode(video, audio.codec) && audio === media.audio[0]
    && audio.index === media.preferredAudio);
  const ways = [
    showsPicture && hasSound && "original",
    Source && media.video && Source.isTypeSupported(convertedType(media, "copy", audio)) && "copy",
    Source && media.video && "encode",
    Source && audio && "none",
    showsPicture && !hasSound && media.video && "original",
  ];
  let problem = "it lacks the codecs";
  for (const way of ways) {
    if (!way || signal.aborted) continue;
    try {
      if (way === "original") {
        onAttempt(media.origin, hasSound ? "" : `The sound may be missing: ${problem}.`);
        return await playOriginal(video, media, signal);
      }
      // A frame with a negative time would be dropped, and with it all up to the next key frame.
      const origin = media.preroll + 0.0001;
      onAttempt(origin, media.video && way === "none" ? `Sound only: ${problem}. Reload to try again.` : "");
      return await playAcrossGaps(video, media, { way, audio, origin }, page);
    } catch (error) {
      problem = error instanceof Error ? error.message : String(error);
    }
  }
  if (!signal.aborted) throw new Error(problem);
}
