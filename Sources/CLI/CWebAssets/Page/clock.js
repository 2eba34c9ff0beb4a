// Estimates the node's clock from the fastest of several requests.
import { request } from "./api.js";

const SAMPLES = 8;
const MAX_AGE = 10000;

/** The node's clock minus `performance.now()`, in milliseconds. */
let offset = NaN;
/** `Date.now()` minus `performance.now()`, which changes when the device sleeps. */
let wallOffset = NaN;
let nextMeasurement = 0;

async function measure() {
  nextMeasurement = performance.now() + MAX_AGE;
  let best = { roundTrip: Infinity, offset: NaN };
  for (let count = 0; count < SAMPLES; count++) {
    const sent = performance.now();
    const response = await request("clock");
    const roundTrip = performance.now() - sent;
    const time = await response.json();
    if (roundTrip < best.roundTrip) best = { roundTrip, offset: time - sent - roundTrip / 2 };
  }
  offset = best.offset;
}

/** The node's time in milliseconds, or NaN until it is known. */
export function nodeTime() {
  const now = performance.now();
  if (!(Math.abs(Date.now() - now - wallOffset) < 100)) [offset, nextMeasurement] = [NaN, 0];
  wallOffset = Date.now() - now;
  if (now >= nextMeasurement) measure().catch(() => { nextMeasurement = performance.now() + 1000; });
  return now + offset;
}
