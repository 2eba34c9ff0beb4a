// The owner's panels: links, elections, faults, shared state and invitations.
import { post } from "./api.js";
import { byId, handler, html, item, renderList, setText, svg } from "./dom.js";

/**
 * The control socket's responses, as far as the page uses them.
 * @typedef {{name: string, fingerprint: string, isLeader: boolean, isLocal?: boolean}} Member
 * @typedef {Member & {state: string, via: string | null, address: string | null,
 *   rttMilliseconds?: number, lossPercent?: number}} Peer
 * @typedef {{epoch?: string, members?: Member[], suspended?: {have: number, need: number}}} Room
 * @typedef {{member: Member, label: string, programs: Member[], guests: string[]}} Person
 * @typedef {{activity: string, title?: string}} Session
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

/** @param {Person} person */
const isLeader = ({ member, programs }) => [member, ...programs].some((node) => node.isLeader);

/** @param {Person} person */
function companions({ programs, guests }) {
  const count = programs.length === 1 ? "1 program" : `${programs.length} programs`;
  return [...programs.length ? [count] : [], ...guests.map((name) => `guest ${name}`)].join(", ");
}

/**
 * @param {Person[]} people
 * @param {Peer[]} peers
 */
function drawGraph(people, peers) {
  const others = people.filter(({ member }) => !member.isLocal);
  const shapes = people.map((person) => {
    const angle = 2 * Math.PI * (others.indexOf(person) + 0.5) / others.length + Math.PI / 2;
    const [x, y] = person.member.isLocal ? [0, 0] : [105 * Math.cos(angle), 58 * Math.sin(angle)];
    const peer = peers.find(({ fingerprint }) => fingerprint === person.member.fingerprint);
    const name = `${isLeader(person) ? "★ " : ""}${person.label.slice(0, 20)}`;
    return [
      svg("line", { x2: x, y2: y, class: peer ? peer.state : "" }),
      svg("circle", { cx: x, cy: y, r: 8, class: isLeader(person) ? "leader" : "" }),
      svg("text", { x, y: y + (y < -1 ? -26 : 22) }, name,
        svg("tspan", { x, dy: 13 }, companions(person).replace(/^(.{26}).{2,}/u, "$1…"))),
    ];
  });
  byId("graph", SVGElement).replaceChildren(...[0, 1, 2].flatMap((layer) => shapes.map((shape) => shape[layer])));
}

/**
 * @param {Room} room
 * @param {Person[]} people
 */
function noteLeader({ epoch, suspended }, people) {
  const leader = people.find(isLeader);
  let text = leader ? `${leader.label} leads view ${epoch}` : "no leader";
  if (suspended) text += "; writes wait for the primary side";
  if (!elections.length || elections[0].text !== text) {
    elections = [{ time: new Date().toLocaleTimeString(), text }, ...elections.slice(0, 6)];
  }
  renderList("elections", elections, (entry) => html(
    "li", {}, html("span", { className: "muted" }, entry.time), ` ${entry.text}`));
}

/** @param {{status: Status, peers: Peer[], people: Person[], participants: string[][]}} mesh */
export function showMesh({ status, peers, people, participants }) {
  if (status.invites.includes(invitation.slot)) invitation.wasOpen = true;
  else if (invitation.wasOpen) setText("invitation", "The invitation was used, or is no longer valid.");
  samples = [...samples.slice(1 - SAMPLES), peers];
  drawGraph(people, peers);
  noteLeader(status.room || {}, people);
  const links = people.flatMap((person) => peers.filter(({ fingerprint }) => fingerprint === person.member.fingerprint)
    .map((peer) => ({ person, peer })));
  byId("links", HTMLElement).replaceChildren(...links.map(({ person, peer }) => {
    const state = peer.state === "connected" ? `direct, ${peer.address}` : peer.state;
    const details = [peer.via ? `relayed by ${peer.via}` : state, companions(person)].filter(Boolean);
    return item(person.label + (isLeader(person) ? " (leader)" : ""), details.join(" · "),
      plot(peer, "rttMilliseconds", "RTT", "ms"), plot(peer, "lossPercent", "Loss", "%"));
  }));
  const choices = [["All links", ""], ...links.map(({ person, peer }) => [person.label, peer.fingerprint])];
  renderList("fault-peer", choices, ([name, value]) => new Option(name, value));
  const faults = (status.faults ? status.faults.active : [])
    .map(({ peer, conditions }) => `${peer || "All links"}: ${conditions || "cut"}`);
  renderList("faults", faults, (text) => html("li", { className: "bad" }, text));
  const sessions = status.sessions.map(({ activity, title }, index) => [
    title || activityName(activity), participants[index].join(", ") || "no participants"]);
  renderList("sessions", sessions, ([title, names]) => item(title, names));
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
