// The owner's panels: links, elections, faults, shared state and invitations.
import { post } from "./api.js";
import { byId, handler, html, item, renderList, setText, svg } from "./dom.js";

/**
 * The control socket's responses, as far as the page uses them.
 * @typedef {{name: string, fingerprint: string, isLeader: boolean, isLocal?: boolean}} Member
 * @typedef {Member & {state: string, via: string | null, address: string | null,
 *   rttMilliseconds?: number, lossPercent?: number}} Peer
 * @typedef {{epoch?: string, members?: Member[], suspended?: {have: number, need: number}}} Room
 * @typedef {{activity: string, title?: string, participants: {name: string, label?: string}[]}} Session
 * @typedef {{number: number, peer?: string, conditions?: string}} Fault
 * @typedef {{room: Room | null, sessions: Session[], invites: string[], faults?: {active: Fault[]}}} Status
 * @typedef {{value: unknown, author: string | null}} ConflictSide
 */

/** One minute, at two samples a second. */
const SAMPLES = 120;

/** @type {Peer[][]} */
let samples = [];
/** @type {{time: string, text: string}[]} */
let elections = [];
let invitation = { slot: "", wasOpen: false };

/** @param {string} activity */
const activityName = (activity) => activity.replace(/^huddle\./, "");

/**
 * @param {Peer} peer
 * @param {"rttMilliseconds" | "lossPercent"} field
 * @param {string} label
 * @param {string} unit
 */
function plot(peer, field, label, unit) {
  const values = samples.map((peers) => {
    const past = peers.find(({ fingerprint }) => fingerprint === peer.fingerprint);
    return Number(past && past.state === "connected" ? past[field] : NaN);
  });
  const top = Math.max(1, ...values.filter(Number.isFinite));
  const path = values.map((value, index) => (Number.isFinite(value)
    ? `${Number.isFinite(values[index - 1]) ? "L" : "M"}${index + SAMPLES - values.length} ${1 - value / top}` : ""));
  const latest = values[values.length - 1];
  return html("span", { className: "plot", title: `Last minute, 0 to ${top.toFixed(1)} ${unit}` },
    html("small", {}, `${label} ${Number.isFinite(latest) ? `${latest.toFixed(1)} ${unit}` : "–"}`),
    svg("svg", { viewBox: `0 0 ${SAMPLES} 1`, preserveAspectRatio: "none", "aria-hidden": "true" },
      svg("path", { d: path.join("") })));
}

/**
 * @param {Member[]} members
 * @param {Peer[]} peers
 */
function drawGraph(members, peers) {
  const others = members.filter(({ isLocal }) => !isLocal);
  const shapes = members.map((member) => {
    const angle = 2 * Math.PI * (others.indexOf(member) + 0.5) / others.length + Math.PI / 2;
    const [x, y] = member.isLocal ? [0, 0] : [110 * Math.cos(angle), 72 * Math.sin(angle)];
    const peer = peers.find(({ fingerprint }) => fingerprint === member.fingerprint);
    return [
      svg("line", { x2: x, y2: y, class: peer ? peer.state : "" }),
      svg("circle", { cx: x, cy: y, r: 8, class: member.isLeader ? "leader" : "" }),
      svg("text", { x, y: y + (y < -1 ? -13 : 22) }, `${member.isLeader ? "★ " : ""}${member.name.slice(0, 14)}`),
    ];
  });
  byId("graph", SVGElement).replaceChildren(...[0, 1, 2].flatMap((layer) => shapes.map((shape) => shape[layer])));
}

/** @param {Room} room */
function noteLeader({ epoch, members = [], suspended }) {
  const leader = members.find(({ isLeader }) => isLeader);
  let text = leader ? `${leader.name} leads view ${epoch}` : "no leader";
  if (suspended) text = `suspended: ${suspended.have} reachable, ${suspended.need} required`;
  if (!elections.length || elections[0].text !== text) {
    elections = [{ time: new Date().toLocaleTimeString(), text }, ...elections.slice(0, 6)];
  }
  renderList("elections", elections, (entry) => html(
    "li", {}, html("span", { className: "muted" }, entry.time), ` ${entry.text}`));
}

/** @param {{status: Status, peers: Peer[]}} mesh */
export function showMesh({ status, peers }) {
  const room = status.room || {};
  for (const list of [room.members || [], peers]) {
    const names = list.map(({ name }) => name);
    for (const member of list) {
      if (names.indexOf(member.name) === names.lastIndexOf(member.name)) continue;
      member.name += ` (${member.fingerprint.slice(0, 8)})`;
    }
  }
  if (status.invites.includes(invitation.slot)) invitation.wasOpen = true;
  else if (invitation.wasOpen) setText("invitation", "The invitation was used, or is no longer valid.");
  samples = [...samples.slice(1 - SAMPLES), peers];
  drawGraph(room.members || [], peers);
  noteLeader(room);
  byId("links", HTMLElement).replaceChildren(...peers.map((peer) => {
    const state = peer.state === "connected" ? `direct, ${peer.address}` : peer.state;
    const path = peer.via ? `relayed by ${peer.via}` : state;
    return item(peer.name + (peer.isLeader ? " (leader)" : ""), path,
      plot(peer, "rttMilliseconds", "RTT", "ms"), plot(peer, "lossPercent", "Loss", "%"));
  }));
  const choices = [["All links", ""], ...peers.map(({ name, fingerprint }) => [name, fingerprint])];
  renderList("fault-peer", choices, ([name, value]) => new Option(name, value));
  const faults = (status.faults ? status.faults.active : [])
    .map(({ peer, conditions }) => `${peer || "All links"}: ${conditions || "cut"}`);
  renderList("faults", faults, (text) => html("li", { className: "bad" }, text));
  renderList("sessions", status.sessions, ({ activity, title, participants }) => item(
    title || activityName(activity), participants.map((one) => one.label || one.name).join(", ") || "no participants"));
}

/** @param {{activity: string, key: string, value: string}[]} values */
export function showValues(values) {
  renderList("values", values, ({ activity, key, value }) => item(`${key} = ${value}`, activityName(activity)));
}

/** @param {{key: string, about: string, kept: ConflictSide, lost: ConflictSide[]}[]} conflicts */
export function showConflicts(conflicts) {
  /** @param {ConflictSide} side */
  const describe = ({ value, author }) => JSON.stringify(value).slice(0, 200) + (author ? ` by ${author}` : "");
  renderList("conflicts", conflicts, ({ key, about, kept, lost }) => item(
    key || about, `kept ${describe(kept)}; lost ${lost.map(describe).join(", ")}`));
}

/** @param {string[]} rows */
function qrCode(rows) {
  const squares = rows.flatMap((row, y) => [...row].map((cell, x) => (cell === "1" ? `M${x} ${y}h1v1h-1z` : "")));
  const viewBox = `0 0 ${rows.length} ${rows.length}`;
  return svg("svg", { class: "qr", viewBox, width: rows.length * 4, role: "img", "aria-label": "QR code of the link" },
    svg("path", { d: squares.join("") }));
}

/** @param {{url: string, qr: string[], fingerprint?: string, guests: string[]}} access */
export function showAccess({ url, qr, fingerprint, guests }) {
  /** @type {(label: string, guest?: string) => HTMLElement} */
  const revoke = (label, guest) => html("button", { onclick: handler(() => post("revoke", { guest })) }, label);
  byId("access", HTMLElement).replaceChildren(
    qrCode(qr), html("code", {}, url),
    html("small", {}, fingerprint ? `Certificate SHA-256: ${fingerprint}` : "Not encrypted"),
    html("ul", {}, ...guests.map((name) => item(name, "", revoke("Remove", name)))),
    html("div", { className: "row" }, revoke("Revoke the link and all guests")));
}

/** @param {string} [conditions] Without any, the links are cut. */
const setFault = (conditions) => post("setFault", {
  conditions, peer: byId("fault-peer", HTMLSelectElement).value || undefined,
});

byId("fault", HTMLFormElement).onsubmit = handler(() => setFault(byId("conditions", HTMLInputElement).value));
byId("cut", HTMLElement).onclick = handler(() => setFault());
byId("clear", HTMLElement).onclick = handler(() => post("clearFaults"));
byId("invite", HTMLElement).onclick = handler(async () => {
  const { code, qr } = await post("invite");
  invitation = { slot: code.slice(0, 2), wasOpen: false };
  byId("invitation", HTMLElement).replaceChildren(
    html("p", {}, "Valid for one machine and ten minutes: ", html("code", {}, `huddle join ${code}`)), qrCode(qr));
});
