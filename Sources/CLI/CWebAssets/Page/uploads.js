// Sends chosen and dropped files one at a time, and shows each one's result until it is dismissed.
import { request, sleep } from "./api.js";
import { byId, html, setText } from "./dom.js";

/** How often a broken connection is tried again. */
const RETRIES = 5;
const list = byId("uploads", HTMLElement);
const clearButton = byId("clear-uploads", HTMLButtonElement);
/** @type {Set<Upload>} */
const uploads = new Set();
/** @type {Promise<void>} */
let queue = Promise.resolve();

class Upload {
  /** @param {File} file */
  constructor(file) {
    this.file = file;
    /** @type {"open" | "sent" | "failed"} */
    this.state = "open";
    this.transfer = new XMLHttpRequest();
    this.detail = html("small", {}, "Waiting");
    this.button = html("button", { onclick: () => this.close() }, "Cancel");
    this.row = html("li", {}, html("span", {}, file.name, this.detail), this.button);
  }

  /** Cancels it, or dismisses its result. */
  close() {
    if (this.state === "open") {
      this.finish("failed", "Cancelled");
      return this.transfer.abort();
    }
    uploads.delete(this);
    this.row.remove();
    showSummary();
  }

  /**
   * @param {"sent" | "failed"} state
   * @param {string} text
   */
  finish(state, text) {
    if (this.state !== "open") return;
    [this.state, this.detail.textContent, this.button.textContent] = [state, text, "Dismiss"];
    this.detail.classList.toggle("bad", state === "failed");
    showSummary();
  }

  /** Resolves to the response's status, or to 0 without one. */
  post() {
    const { file, transfer } = this;
    return new Promise((resolve) => {
      transfer.open("POST", `upload/${encodeURIComponent(file.name)}`);
      transfer.setRequestHeader("Huddle-Modified", String(Math.floor(file.lastModified / 1000)));
      transfer.responseType = "json";
      transfer.upload.onprogress = ({ loaded, total }) => {
        if (this.state === "open") this.detail.textContent = `${Math.floor(100 * loaded / (total || 1))} %`;
      };
      transfer.onloadend = () => resolve(transfer.status);
      transfer.send(file);
    });
  }

  async send() {
    const { file, transfer } = this;
    if (this.state !== "open") return;
    await file.slice(0, 4096).arrayBuffer().catch(() => {
      throw new Error("it is a folder, or cannot be read");
    });
    for (let failures = 0; this.state === "open";) {
      const status = await this.post();
      if (status === 200) {
        const { name, id } = transfer.response;
        const saved = name === file.name ? "Saved on the host" : `Saved on the host as ${name}`;
        return this.finish("sent", id ? saved : `${saved}, but not offered to the room`);
      }
      if (this.state !== "open") return;
      if (status && status !== 429) throw new Error(transfer.response ? transfer.response.error : `error ${status}`);
      if (!status) {
        // A refusal can close the connection before its reason arrives.
        await request(`upload/${file.size}/${encodeURIComponent(file.name)}`).catch((error) => {
          if (error.status && error.status !== 429) throw error;
        });
        if (++failures > RETRIES) throw new Error("the host cannot be reached");
      }
      if (this.state === "open") this.detail.textContent = "Waiting to try again";
      await sleep(1000 * (failures + 1));
    }
  }
}

/** @param {string} state */
const count = (state) => [...uploads].filter((upload) => upload.state === state).length;

function showSummary() {
  const failed = count("failed") ? `, ${count("failed")} not sent` : "";
  setText("upload-status", uploads.size ? `${count("sent")} of ${uploads.size} sent${failed}` : "");
  [clearButton.hidden, clearButton.textContent] = [!uploads.size, count("open") ? "Cancel all" : "Dismiss all"];
}

/** @param {File[]} files */
function enqueue(files) {
  for (const upload of files.map((file) => new Upload(file))) {
    uploads.add(upload);
    list.append(upload.row);
    queue = queue.then(() => upload.send()).catch((error) => upload.finish("failed", `Not sent: ${error.message}`));
  }
  showSummary();
}

clearButton.onclick = () => {
  const isCancelling = count("open") > 0;
  for (const upload of [...uploads]) if (!isCancelling || upload.state === "open") upload.close();
};

const picker = byId("upload", HTMLInputElement);
byId("choose", HTMLElement).onclick = () => picker.click();
picker.onchange = () => {
  enqueue([...picker.files || []]);
  picker.value = "";
};

const main = byId("main", HTMLElement);
for (const type of /** @type {const} */ (["dragover", "dragleave", "drop"])) {
  document.addEventListener(type, (event) => {
    if (!event.dataTransfer || !event.dataTransfer.types.includes("Files")) return;
    // Otherwise the browser would leave the page to show the file.
    event.preventDefault();
    main.classList.toggle("dropping", type === "dragover");
    if (type === "drop" && !main.hidden) enqueue([...event.dataTransfer.files]);
  });
}
window.addEventListener("beforeunload", (event) => {
  if (count("open") && !main.hidden) event.preventDefault();
});
