// Chat and files, for the owner and guests alike.
import { post } from "./api.js";
import { byId, handler, html, item, renderList, showError } from "./dom.js";

/**
 * @typedef {{id: string, kind: string, from: string, text: string}} ChatLine
 * @typedef {{id: string, name: string, from: string, bytes: number, bytesDone: number,
 *   isFolder: boolean, state: string, isReady: boolean, failure?: string}} SharedFile
 */

/** @type {Record<string, string>} */
const PRESENCE = { joined: "joined", left: "left", away: "is away", returned: "is back" };

/** The files to download as soon as the node has them. */
const requested = new Set();

/** @param {number} bytes */
function formatSize(bytes) {
  const power = Math.min(Math.floor(Math.log10(bytes || 1) / 3), 3);
  return `${(bytes / 1000 ** power).toFixed(power ? 1 : 0)} ${["B", "kB", "MB", "GB"][power]}`;
}

/** @param {ChatLine[]} lines */
export function showChat(lines) {
  const log = byId("chat", HTMLElement);
  const isAtEnd = log.scrollHeight - log.scrollTop - log.clientHeight < 30;
  renderList("chat", lines, ({ kind, from, text }) => (kind === "chat"
    ? html("p", {}, html("b", {}, from), " ", text)
    : html("p", { className: "muted" }, `${from} ${PRESENCE[kind]}`)));
  if (isAtEnd) log.scrollTop = log.scrollHeight;
}

/** @param {SharedFile} file */
function fileControls({ id, name, bytes, bytesDone, isFolder, state, isReady }) {
  if (state === "waiting" || state === "receiving") {
    const cancel = handler(() => {
      requested.delete(id);
      return post("cancel", { file: id });
    });
    return [
      state === "waiting" ? html("small", {}, "Waiting for the sender")
        : html("progress", { max: bytes || 1, value: bytesDone }),
      html("button", { onclick: cancel }, "Cancel"),
    ];
  }
  const link = html("a", { href: `files/${id}`, download: isFolder ? `${name}.zip` : name },
    isFolder ? "Download ZIP" : "Download");
  link.setAttribute("aria-label", `Download ${name}`);
  if (!isReady) {
    link.onclick = handler(() => {
      requested.add(id);
      return post("fetch", { file: id });
    });
  } else if (requested.delete(id)) {
    link.click();
  }
  return [link];
}

/** @param {SharedFile[]} files */
export function showFiles(files) {
  renderList("files", [...files].reverse(), (file) => {
    const failure = file.state === "failed" ? ` · failed${file.failure ? `: ${file.failure}` : ""}` : "";
    const sender = file.from || "an absent member";
    return item(file.name, `${formatSize(file.bytes)} from ${sender}${failure}`, ...fileControls(file));
  });
}

const message = byId("message", HTMLInputElement);
byId("say", HTMLFormElement).onsubmit = handler(async () => {
  const text = message.value;
  message.value = "";
  const warning = setTimeout(showError, 6000, "your message is still on its way; if it stays so, close other tabs");
  const { missed } = await post("chat", { text }).catch((error) => {
    message.value = text + message.value;
    throw error;
  }).finally(() => clearTimeout(warning));
  if (missed.length) throw new Error(`your message did not reach ${missed.join(", ")}`);
});
