// The MQTT clients of all brokers. Administrators also see the last refusals, and can disconnect a client.

import {ask, askJson, currentHost, inPath, rights} from "./broker.js";
import {loadPrograms} from "./programs.js";
import {age, button, count, dateAndTime, duration, fillTable, find, make, many, perSecond, twoLines, visible} from "./words.js";

const PART = 100, REFUSALS = 50, TYPING_MS = 250, NAME_MAX = 200;
const wait = 3; // seconds for which the broker waits for the others
const VERSION = {3: "MQTT 3.1", 4: "MQTT 3.1.1", 5: "MQTT 5"};
export const KIND = {
  connection: "Connection refused", login: "Login refused", publish: "Message dropped", subscription: "Subscription refused",
  request: "Request refused", delivery: "Message not delivered", closed: "Connection closed", lost: "Connection lost",
};

const search = find("client-id"), note = find("clients-note"), more = find("clients-more"), said = find("clients-said");
let sessions = [], next = null, typing;
let serial = 0; // of the newest load, which alone may change the view

const nameOf = s => visible(s.client.length > NAME_MAX ? `${s.client.slice(0, NAME_MAX)}…` : s.client);

async function kick(s, endsSession) {
  if (endsSession && !confirm(`End the session of “${nameOf(s)}”?\n\nThe client loses its subscriptions and its queued messages.`)) return;
  try {
    await ask(`sessions/${inPath(s.client)}?end=${Number(endsSession)}`, {method: "DELETE", once: true, wait});
    await load();
    said.textContent = endsSession ? `The session of “${nameOf(s)}” has ended.` : `“${nameOf(s)}” was disconnected. It may connect again.`;
  } catch (problem) {
    said.textContent = problem.message;
  }
}

function actionsOf(s) {
  const actions = make("span", "actions");
  if (rights.admin && s.connected) actions.append(button("Disconnect", () => kick(s, false), `Disconnect ${nameOf(s)}`));
  if (rights.admin && s.expiry !== 0) actions.append(button("End session", () => kick(s, true), `End session of ${nameOf(s)}`));
  return actions;
}

function stateOf(s) {
  const reason = s.left_reason?.replaceAll("_", " ") ?? "";
  if (!s.connected) return twoLines(s.ended ? `left ${duration(s.away)} ago` : `away for ${duration(s.away)}`, reason);
  const since = s.connected_at ? ` for ${age(s.connected_at)}` : "";
  return twoLines(make("span", "online", `connected${since}`), reason && `before: ${reason}`);
}

function cellsOfSession(s) {
  const rest = s.filters - s.first_filters.length;
  const topics = s.first_filters.join("\n") + (rest > 0 ? `${s.first_filters.length > 0 ? "\nand " : ""}${many(rest, "filter")}` : "");
  const backlog = typeof s.backlog === "number" ? `${s.backlog_at_most ? "up to " : ""}${count(s.backlog)}` : "–";
  return [
    twoLines(nameOf(s), `user ${s.user || "anonymous"}`),
    stateOf(s),
    twoLines(s.address ?? "–", s.version ? `${VERSION[s.version]}${s.websocket ? " over WebSocket" : ""}` : ""),
    s.broker ?? "–",
    make("span", "topics", topics || "nothing"),
    s.connected ? perSecond(s.messages_per_second ?? 0) : "–",
    twoLines(backlog, s.in_flight > 0 ? `${count(s.in_flight)} in flight` : ""),
    actionsOf(s),
  ];
}

const cellsOfRefusal = r => [
  twoLines(r.client ?? "no client id", r.user ? `user ${r.user}` : ""),
  twoLines(dateAndTime(r.time), r.count > 1 ? many(r.count, "time") : ""),
  twoLines(r.address, r.port ? `to port ${r.port} of broker ${r.broker}` : `to broker ${r.broker}`),
  twoLines(`${KIND[r.kind] ?? r.kind}${r.subject ? `: ${r.subject}` : ""}`, r.detail),
];

const query = () => `all=1&search=${encodeURIComponent(search.value.trim())}`;

/** Adds the sessions from `from` on to `listed`. A search may get empty parts, so it reads on until it has enough. */
async function loadSessions(listed, from) {
  const own = ++serial, wanted = listed.length + PART, isSearch = search.value.trim() !== "";
  const asked = `sessions?${query()}&ended=${Number(isSearch)}&limit=${PART}`;
  try {
    let part;
    do {
      part = await askJson(`${asked}&from=${from}`, {wait});
      if (own !== serial) return;
      listed = [...listed, ...part.sessions.sort((a, b) => b.connected - a.connected || a.client.localeCompare(b.client, "en", {numeric: true}))];
      from = part.next;
    } while (from !== null && listed.length < wanted);
    const total = from === null ? listed.length : part.total;
    find("clients-count").textContent = isSearch || total === 0 ? "" : many(total, "client");
    find("clients-missing").textContent = (part.missing ?? []).map(m => `The clients of ${m.broker} are left out: ${m.detail}.`).join("\n");
    note.textContent = listed.length > 0 ? "" : isSearch ? "No client matches." : `No MQTT client yet. Connect one to ${currentHost()}: every port of a broker speaks MQTT.`;
  } catch (problem) {
    if (own !== serial) return;
    note.textContent = problem.message;
    from = null;
  }
  [sessions, next] = [listed, from];
  fillTable(find("sessions"), sessions.map(cellsOfSession), sessions);
  more.hidden = next === null;
}

async function load() {
  const own = ++serial;
  clearTimeout(typing);
  loadPrograms(search.value.trim());
  const answer = rights.admin ? await askJson(`refusals?${query()}&limit=${REFUSALS}`, {wait}).catch(() => null) : null;
  if (own !== serial) return;
  const refusals = answer?.refusals ?? [];
  said.textContent = "";
  find("refused").hidden = answer === null;
  fillTable(find("refusals"), refusals.map(cellsOfRefusal), refusals);
  find("refusals-note").textContent = refusals.length === REFUSALS ? `These are the newest ${REFUSALS}. Search to find older ones.` :
    refusals.length > 0 ? "" : search.value.trim() ? "No refusal matches." : "No client has been refused since the brokers started.";
  await loadSessions([], 0);
}

/** The URL may name a text to search for. */
export function show(text) {
  search.value = text;
  if (rights.monitor) load();
  else note.textContent = "Only users with the role monitor, viewer or admin may see the clients.";
}

find("find-client").addEventListener("submit", event => {
  event.preventDefault();
  load();
});
search.addEventListener("input", () => {
  clearTimeout(typing);
  typing = setTimeout(load, TYPING_MS);
});
more.addEventListener("click", () => loadSessions(sessions, next));
