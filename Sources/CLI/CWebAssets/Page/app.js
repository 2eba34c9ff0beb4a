// Joins the room, and routes each section of the node's state to its panel.
import { post, request } from "./api.js";
import { byId, handler, setText } from "./dom.js";
import { followEvents } from "./events.js";
import { showFilm, unlockSound } from "./film.js";
import { showAccess, showConflicts, showMesh, showValues } from "./mesh.js";
import { showChat, showFiles } from "./room.js";
import "./uploads.js";

const main = byId("main", HTMLElement);
const joinForm = byId("join", HTMLFormElement);
let roomProblem = "";

/** @param {string} text Empty while all is well. */
function showBanner(text) {
  setText("banner", text);
  byId("banner", HTMLElement).hidden = !text;
  main.classList.toggle("stale", Boolean(text));
}

/** @param {{name: string | null, people: string[]} | null} room */
function showRoom(room) {
  roomProblem = !room ? "The node is not running. Waiting for it…" : room.name ? "" : "The node is not in a room.";
  if (!room) return;
  document.title = room.name ? `${room.name} – Huddle` : "Huddle";
  setText("room-name", room.name || "Huddle");
  setText("people", room.people.join(" · "));
}

/** @type {Record<string, (value: any) => void>} */
const panels = {
  room: showRoom, film: showFilm, chat: showChat, files: showFiles,
  mesh: showMesh, values: showValues, conflicts: showConflicts, access: showAccess,
};

/** @param {number} seconds */
function showDisconnection(seconds) {
  if (seconds < 10) return showBanner("Disconnected. Reconnecting…");
  showFilm(null);
  showBanner("The host has quit, or cannot be reached. This page continues if the host comes back.");
}

async function enter() {
  [joinForm.hidden, main.hidden] = [true, false];
  const end = await followEvents((sections) => {
    for (const [name, value] of Object.entries(sections)) if (name in panels) panels[name](value);
    showBanner(roomProblem);
  }, showDisconnection);
  showFilm(null);
  setText("people", "");
  if (end === "refused") {
    main.toggleAttribute("hidden", true);
    return showBanner("This link has expired or was revoked. Ask the host for a new one.");
  }
  // The chat and the results of uploads stay readable.
  byId("film", HTMLElement).hidden = true;
  for (const control of main.querySelectorAll("button, input, select")) control.toggleAttribute("disabled", true);
  for (const link of main.querySelectorAll("a")) link.hidden = true;
  showBanner("The host has quit. Files that were saved on the host stay there. You can close this page.");
}

/** @param {string} token */
function remember(token) {
  try {
    localStorage.setItem("guest", JSON.stringify([location.pathname, token]));
  } catch (error) {
    // Without storage, a guest who opens the link again has to join again.
  }
}

/** Resolves to whether this browser has joined with this link before, and may continue. */
async function resume() {
  const [link, token] = JSON.parse(localStorage.getItem("guest") || "[]");
  if (link !== location.pathname || !(await fetch(`/${token}/identity`)).ok) return false;
  history.replaceState(null, "", `/${token}/`);
  return true;
}

joinForm.onsubmit = handler(async () => {
  unlockSound();
  const { token } = await post("join", { name: byId("name", HTMLInputElement).value.trim() });
  // From here on, requests and reloads use the guest's personal token.
  remember(token);
  history.replaceState(null, "", `/${token}/`);
  await enter();
});

request("identity").then(async (response) => {
  const { role } = await response.json();
  for (const panel of document.querySelectorAll("[data-owner]")) panel.toggleAttribute("hidden", role !== "owner");
  if (role !== "visitor" || await resume().catch(() => false)) return enter();
  joinForm.hidden = false;
  byId("name", HTMLElement).focus();
}).catch((error) => showBanner(`Cannot load the page: ${error.message}.`));
