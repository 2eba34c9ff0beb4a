// Browser features that the DOM declarations of TypeScript 4.8 lack.
interface Window {
  ManagedMediaSource: typeof MediaSource;
}

interface HTMLVideoElement {
  requestVideoFrameCallback(
    callback: (now: number, frame: { mediaTime: number, expectedDisplayTime: number }) => void): number;
  webkitEnterFullscreen(): void;
}
