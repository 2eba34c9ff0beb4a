// Joins the room, and routes each section of the node's state to its panel.
import { followEvents, post, request } from "./api.js";
import { byId, handler, setText } from "./dom.js";
import { showFilm, unlockSound } from "./film.js";
import { showAccess, showConflicts, showMesh, showValues } from "./mesh.js";
import { showChat, showFiles } from "./room.js";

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

async function enter() {
  [joinForm.hidden, main.hidden] = [true, false];
  await followEvents((sections) => {
    for (const [name, value] of Object.entries(sections)) panels[name](value);
    showFilm();
    showBanner(roomProblem);
  }, () => showBanner("Disconnected. Reconnecting…"));
  showFilm(null);
  main.toggleAttribute("hidden", true);
  setText("people", "");
  showBanner("This link has expired or was revoked. Ask the host for a new one.");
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
