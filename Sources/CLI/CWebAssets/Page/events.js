// Receives the node's state. A browser allows six connections to a host, so its tabs share one stream.
import { sleep } from "./api.js";

/** @typedef {Record<string, any>} Sections */

/** The node sends a heartbeat every two seconds. */
const SILENCE = 6000;

/**
 * Reports the changed sections of the state, and reconnects until the token is refused or the host has quit.
 * @param {(sections: Sections) => void} onSections
 * @param {(seconds: number) => void} onDisconnect Gets the time since the last event.
 * @returns {Promise<"refused" | "over">}
 */
export async function followEvents(onSections, onDisconnect) {
  const tabs = new BroadcastChannel(location.pathname);
  // The newest tab keeps the stream, and passes the whole state on to the others.
  const rank = Date.now() + Math.random();
  /** @type {Record<string, string>} */
  let shown = {};
  let lastEvent = performance.now();

  /** @param {Sections} state */
  function show(state) {
    lastEvent = performance.now();
    const changed = Object.entries(state).filter(([name, value]) => {
      const [before, now] = [shown[name], JSON.stringify(value)];
      shown[name] = now;
      return before !== now;
    });
    onSections(Object.fromEntries(changed));
  }

  for (;;) {
    const source = new EventSource("events");
    /** @type {Sections} */
    const state = {};
    const wasRelayed = await new Promise((resolve) => {
      let watchdog = setTimeout(resolve, SILENCE);
      /** @type {(received: Sections, isRelayed: boolean) => void} */
      const take = (received, isRelayed) => {
        clearTimeout(watchdog);
        watchdog = setTimeout(() => resolve(isRelayed), isRelayed ? SILENCE / 2 : SILENCE);
        show(received);
        if (received.isOver) resolve(true);
      };
      source.onerror = () => resolve(false);
      source.onmessage = (event) => {
        Object.assign(state, JSON.parse(event.data));
        tabs.postMessage({ rank, state });
        take(state, false);
      };
      tabs.onmessage = ({ data }) => {
        if (data.rank < rank && source.readyState === EventSource.OPEN) return;
        if (data.rank > rank) source.close();
        take(data.state, true);
      };
    });
    source.close();
    tabs.onmessage = null;
    if (shown.isOver) return "over";
    if (wasRelayed) continue;
    shown = {};
    onDisconnect((performance.now() - lastEvent) / 1000);
    await sleep(500);
    const check = await fetch("identity").catch(() => null);
    if (check && check.status === 403) return "refused";
  }
}
