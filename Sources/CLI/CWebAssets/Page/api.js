// Requests to the node. The page's own path holds the token, so all URLs are relative.

/** @param {number} milliseconds */
export const sleep = (milliseconds) => new Promise((resolve) => setTimeout(resolve, milliseconds));

/**
 * @param {string} path
 * @param {RequestInit} [options]
 */
export async function request(path, options) {
  const response = await fetch(path, options).catch(() => {
    throw new Error("the host cannot be reached");
  });
  if (!response.ok) throw new Error((await response.json()).error);
  return response;
}

/**
 * @param {string} action
 * @param {object} [fields]
 */
export async function post(action, fields = {}) {
  return (await request(action, { method: "POST", body: JSON.stringify(fields) })).json();
}

/**
 * @param {File} file
 * @param {(fraction: number) => void} onProgress
 * @returns {Promise<void>}
 */
export function upload(file, onProgress) {
  return new Promise((resolve, reject) => {
    if (file.size > 2 ** 31) throw new Error("an upload must be at most 2 GiB");
    const transfer = new XMLHttpRequest();
    transfer.open("POST", `upload/${encodeURIComponent(file.name)}`);
    transfer.responseType = "json";
    transfer.upload.onprogress = (event) => onProgress(event.loaded / (event.total || 1));
    transfer.onloadend = () => {
      if (transfer.status === 200) return resolve();
      const reason = transfer.response ? transfer.response.error : "the connection was closed";
      reject(new Error(`cannot send ${file.name}: ${reason}`));
    };
    transfer.send(file);
  });
}

/**
 * Receives changed sections of the state, and reconnects until the token is refused.
 * @param {(sections: Record<string, any>) => void} onSections
 * @param {() => void} onDisconnect
 */
export async function followEvents(onSections, onDisconnect) {
  for (;;) {
    const source = new EventSource("events");
    await new Promise((resolve) => {
      // The node sends a heartbeat every two seconds.
      let watchdog = setTimeout(resolve, 6000);
      source.onerror = resolve;
      source.onmessage = (event) => {
        clearTimeout(watchdog);
        watchdog = setTimeout(resolve, 6000);
        onSections(JSON.parse(event.data));
      };
    });
    source.close();
    onDisconnect();
    await sleep(500);
    const check = await fetch("identity").catch(() => null);
    if (check && check.status === 403) return;
  }
}
