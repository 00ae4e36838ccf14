// Finds the devices that are in trouble. A device may show that in four ways, none of which needs any configuration:
// its will says "offline", its regular messages stop, its MQTT connection is lost, or the broker refuses it.
// A device that has announced itself may also report a low battery, a leak or smoke.
// Each function returns findings for the overview: {name, detail, time, href}.

import {askJson} from "./broker.js";
import * as catalog from "./catalog.js";
import {KIND} from "./clients.js";
import {devices, valuesAt} from "./directory.js";
import {isAnnouncement} from "./discovery.js";
import {readRange, readValues} from "./messages.js";
import {DAY_MS, HOUR_MS, MINUTE_MS} from "./ranges.js";
import {Snapshot} from "./snapshot.js";
import {describe, mayAlert, withUnit} from "./values.js";
import {age, duration, hashOf, now} from "./words.js";

const AVAILABILITY = /\/(lwt|availability|status|online|connected|\$state|\$online|bridge\/state)$/i, AVAILABILITY_MAX = 1000;
const OFFLINE = /^\s*(\{\s*"(state|status)"\s*:\s*)?"?(offline|lost|disconnected)("|\s*$)/i;
const SAMPLES = 20, SAMPLES_MIN = 8, SUSPECTS_MAX = 50, SILENCE_MS_MIN = 5 * MINUTE_MS;
const CLIENTS_MAX = 20000, wait = 5;
const ORDERLY = ["disconnected", "taken_over", "kicked", "user_changed"];

/** Reads something for each node of the catalog, but not again until the node has a newer message. */
function cachedByNode(readAll) {
  let known = new Map();
  return async nodes => {
    const outdated = nodes.filter(node => known.get(node)?.lsn !== node.lsn), lsns = outdated.map(node => node.lsn);
    (await readAll(outdated)).forEach((value, i) => known.set(outdated[i], {lsn: lsns[i], value}));
    known = new Map(nodes.map(node => [node, known.get(node)]));
    return nodes.map(node => known.get(node)?.value).filter(Boolean);
  };
}

const readOffline = cachedByNode(async nodes => {
  const found = await readValues(nodes.map(node => node.path));
  return nodes.map(({path}) => {
    const {body = "", time} = found.get(path) ?? {};
    const isOffline = OFFLINE.test(body) || (/(online|connected)$/i.test(path) && /^(false|0)$/.test(body));
    return isOffline && {name: path.replace(AVAILABILITY, ""), topic: path, time};
  });
});

/** Returns the usual and the longest interval of a topic's last messages, unless they are too few or too irregular to expect another. */
function rhythmOf(times) {
  const pauses = times.slice(1).map((time, i) => Math.abs(times[i] - time)).sort((a, b) => a - b), usualMs = pauses[pauses.length >> 1];
  const isRegular = times.length >= SAMPLES_MIN && usualMs >= 500 && pauses.at(-2) <= 3 * usualMs;
  return isRegular ? {usualMs, longestMs: pauses.at(-2)} : undefined; // one earlier outage does not count
}

async function readRhythm(topic) {
  const {messages} = await readRange(topic, `early=1&limit=${SAMPLES}`).catch(() => ({messages: []}));
  const rhythm = rhythmOf(messages.map(message => Date.parse(message.time)));
  return rhythm && {...rhythm, topic, time: messages[0].time};
}

const readRhythms = cachedByNode(async nodes => {
  const rhythms = [];
  for (const {path} of nodes) rhythms.push(await readRhythm(path));
  return rhythms;
});

const isSilent = ({time, longestMs}) => now() - Date.parse(time) > Math.max(4 * longestMs, SILENCE_MS_MIN);
const silenceInWords = ({time, usualMs}) => `silent for ${age(time)}; it used to send every ${duration(usualMs / 1000)}`;

/** Returns a function that takes a topic's newest message, and says so if the topic has fallen silent. Its first answer is always "". */
export function watchSilence() {
  let examined, rhythm;
  return ({id, topic, time}) => {
    if (!isSilent({time, longestMs: 0})) return "";
    if (examined !== id) {
      [examined, rhythm] = [id, undefined];
      readRhythm(topic).then(found => { if (examined === id) rhythm = found; });
    }
    return rhythm && isSilent({...rhythm, time}) ? silenceInWords({...rhythm, time}) : "";
  };
}

/**
 * Only suspects are examined. A topic with n of the log's N messages has one in every N / n, so it is a suspect when twice that many
 * have passed without one. The topic that was used last is a suspect too, because all may have stopped together.
 */
async function findSilent() {
  const [last] = catalog.usedLast(node => !node.path.startsWith("$"), 1);
  const missedTurns = node => node === last ? Infinity : (last.lsn - node.lsn) * node.own / catalog.root.messages;
  const suspects = [...catalog.topics.values()].filter(node => node.own >= SAMPLES_MIN && !node.path.startsWith("$") && !AVAILABILITY.test(node.path) && !isAnnouncement(node.path) && missedTurns(node) >= 2);
  const overdue = (await readRhythms(suspects.sort((a, b) => b.own - a.own).slice(0, SUSPECTS_MAX))).filter(isSilent);
  const newest = await readValues(overdue.map(one => one.topic)); // the catalog and the ranges lack what is not on disk yet
  return overdue.filter(one => newest.has(one.topic)).map(one => ({...one, time: newest.get(one.topic).time})).filter(isSilent);
}

function hasSentSince(availability) {
  const node = catalog.topics.get(availability);
  return node && [node.parent, ...node.parent.children.values()].some(other => other.isTopic && other.lsn > node.lsn && !/\/(set|get|cmd|command)$/.test(other.path));
}

const alerts = new Snapshot();

async function findAlerts(signal) {
  const values = devices.flatMap(device => device.values).filter(mayAlert);
  await alerts.update(values, signal);
  const found = new Map();
  for (const value of values) {
    const {text = "", time} = alerts.readingOf(value) ?? {}, shown = describe(value, text), {name} = value.device;
    if (shown.isTrouble && !found.has(value.device)) found.set(value.device, {name, time, href: hashOf("devices", name), detail: `${value.name}: ${withUnit(shown)}`});
  }
  return [...found.values()];
}

const deviceAt = topic => valuesAt(topic)[0]?.device.name ?? topic;

export async function findByTopics(signal) {
  await catalog.load();
  const offline = await readOffline(catalog.usedLast(node => AVAILABILITY.test(node.path), AVAILABILITY_MAX));
  const silent = (await findSilent()).filter(({topic}) => !offline.some(({name}) => `${topic}/`.startsWith(`${name}/`)));
  const absent = [
    ...offline.map(({name, topic, time}) => ({name: deviceAt(name), time, detail: `offline for ${age(time)}${hasSentSince(topic) ? ", but it has sent messages since" : ""}`, href: hashOf("topic", topic)})),
    ...silent.map(one => ({name: deviceAt(one.topic), time: one.time, href: hashOf("topic", one.topic), detail: silenceInWords(one)}))];
  // An empty battery and the silence that follows it are one finding.
  const alerting = await findAlerts(signal), absenceOf = name => absent.filter(one => one.name === name).slice(0, 1).map(one => one.detail);
  return [...alerting.map(one => ({...one, detail: [one.detail, ...absenceOf(one.name)].join("; ")})), ...absent.filter(one => !alerting.some(({name}) => name === one.name))];
}

/** Returns the MQTT clients of all brokers, with those that have left recently. */
export async function readClients(signal) {
  const clients = [];
  for (let from = 0; from !== null && clients.length < CLIENTS_MAX;) {
    const part = await askJson(`sessions?all=1&ended=1&limit=1000&from=${from}`, {wait, signal});
    clients.push(...part.sessions);
    from = part.next;
  }
  return clients;
}

const connectedIds = clients => new Set(clients.filter(one => one.connected).map(one => one.client));

/** A client whose session has ended is forgotten after a day, since it may have come back with another id. */
export function findLost(clients) {
  const connected = connectedIds(clients);
  return clients.filter(one => !connected.has(one.client) && !ORDERLY.includes(one.left_reason) && !(one.ended && one.away * 1000 > DAY_MS)).map(one => ({
    name: one.client, time: new Date(now() - one.away * 1000).toISOString(), href: hashOf("clients", one.client.slice(0, 200).toWellFormed()),
    detail: `offline for ${duration(one.away)}${one.left_reason ? `: ${one.left_reason.replaceAll("_", " ")}` : ""}`}));
}

/** A refused device tries again, so only the last hour matters. A client that has connected since is no longer in trouble. */
export async function findRefused(clients, signal) {
  const {refusals} = await askJson("refusals?all=1&limit=200", {wait, signal}), connected = connectedIds(clients), found = new Map();
  for (const one of refusals) {
    const name = one.client ?? one.user ?? one.address.replace(/:\d+$/, ""), isAboutConnecting = ["connection", "login", "closed"].includes(one.kind);
    const counts = one.kind === "request" ? ["forbidden", "login_required"].includes(one.code) : one.kind !== "lost" && !(isAboutConnecting && connected.has(one.client));
    if (counts && !found.has(name) && now() - Date.parse(one.time) < HOUR_MS)
      found.set(name, {name, time: one.time, href: hashOf("clients", name), detail: `${(KIND[one.kind] ?? one.kind).toLowerCase()} ${age(one.time)} ago: ${one.detail.split(/[;:] /)[0]}`});
  }
  return [...found.values()];
}
