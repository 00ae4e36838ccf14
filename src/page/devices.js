// Finds the devices that are in trouble. A device may show that in four ways, none of which needs any configuration:
// its will says "offline", its regular messages stop, its MQTT connection is lost, or the broker refuses it.
// A device may also report a low battery, a leak, smoke, or a sensor without a reading.
// The findings have the type Finding of attention.js.

import {askJson, rights} from "./broker.js";
import * as catalog from "./catalog.js";
import {KIND} from "./clients.js";
import {deviceAt, devices, hashOfDevice, meaningOf, shortfall} from "./directory.js";
import {isAnnouncement} from "./discovery.js";
import {readRange, readValues} from "./messages.js";
import {recallPartial} from "./partial.js";
import {DAY_MS, HOUR_MS, MINUTE_MS} from "./ranges.js";
import {Snapshot} from "./snapshot.js";
import {clientIdOf, connectionOf, describe, deviceOfflineSince, isExpired, isMeasured, isSleeper, isUnchecked, lacksReading, mayAlert, offlineSince, shortNameOf, withUnit} from "./values.js";
import {age, count, duration, hashOf, many, now} from "./words.js";

const AVAILABILITY = /\/(lwt|availability|status|online|connected|\$state|\$online|bridge\/state)$/i, AVAILABILITY_MAX = 5000;
const OFFLINE = /^\s*(\{\s*"(state|status)"\s*:\s*)?"?(offline|lost|disconnected)("|\s*$)/i;
const SAMPLES = 20, SAMPLES_MIN = 8, SUSPECTS_MAX = 2000, RHYTHMS_EACH_LOOK = 50, SILENCE_MS_MIN = 5 * MINUTE_MS;
const QUIET_MS = DAY_MS + HOUR_MS; // even a sleeping sensor reports once a day
const CLIENTS_MAX = 20000;
const CLOCK_SLACK_MS = 6000; // now() may differ from the broker's clock by five seconds
const wait = 5;
const ORDERLY = ["disconnected", "taken_over", "kicked", "user_changed"];

/**
 * Reads something for each node of the catalog, but not again until the node has a newer message.
 * `readAll` may stop early. Each call returns {found, unread}.
 */
function cachedByNode(readAll) {
  let known = new Map();
  return async nodes => {
    const outdated = nodes.filter(node => known.get(node)?.lsn !== node.lsn), lsns = outdated.map(node => node.lsn);
    const values = await readAll(outdated), unread = outdated.length - values.length;
    values.forEach((value, i) => known.set(outdated[i], {lsn: lsns[i], value}));
    known = new Map(nodes.map(node => [node, known.get(node)]));
    return {found: nodes.map(node => known.get(node)?.value).filter(Boolean), unread};
  };
}

async function readTimes(nodes) {
  const found = await readValues(nodes.map(node => node.path));
  return nodes.map(node => found.has(node.path) && {node, time: found.get(node.path).time});
}
const readSuspectTimes = cachedByNode(readTimes), readDeviceTimes = cachedByNode(readTimes), readLostTimes = cachedByNode(readTimes);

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
  const {messages} = await readRange(topic, `early=1&limit=${SAMPLES}`);
  const rhythm = rhythmOf(messages.map(message => Date.parse(message.time)));
  return rhythm && {...rhythm, topic, time: messages[0].time};
}

const readRhythms = cachedByNode(async nodes => {
  const rhythms = [];
  try {
    for (const {path} of nodes.slice(0, RHYTHMS_EACH_LOOK)) rhythms.push(await readRhythm(path));
  } catch { /* the rest counts as unread, and the next look tries again */ }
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
      readRhythm(topic).then(found => { if (examined === id) rhythm = found; }, () => {});
    }
    return rhythm && isSilent({...rhythm, time}) ? silenceInWords({...rhythm, time}) : "";
  };
}

/**
 * Only suspects are examined. A topic with n of the log's N messages has one in every N / n, so it is a suspect when twice that many
 * have passed without one. The topic that was used last is a suspect too, because all may have stopped together.
 */
async function findSilent() {
  let last = {lsn: -1};
  for (const node of catalog.topics.values()) if (node.lsn > last.lsn && !node.path.startsWith("$")) last = node;
  const missedTurns = node => node === last ? Infinity : (last.lsn - node.lsn) * node.own / catalog.root.messages;
  const suspects = [...catalog.topics.values()].filter(node => node.own >= SAMPLES_MIN && !node.path.startsWith("$") && !AVAILABILITY.test(node.path) && !isAnnouncement(node.path) && missedTurns(node) >= 2);
  const skipped = suspects.sort((a, b) => b.own - a.own).splice(SUSPECTS_MAX).length;
  const quiet = (await readSuspectTimes(suspects)).found.filter(({time}) => isSilent({time, longestMs: 0}));
  const {found, unread} = await readRhythms(quiet.map(one => one.node)), overdue = found.filter(isSilent);
  const newest = await readValues(overdue.map(one => one.topic)); // the catalog and the ranges lack what is not on disk yet
  return {silent: overdue.filter(one => newest.has(one.topic)).map(one => ({...one, time: newest.get(one.topic).time})).filter(isSilent), unread: skipped + unread};
}

function hasSentSince(availability) {
  const node = catalog.topics.get(availability);
  return node && [node.parent, ...node.parent.children].some(other => other.isTopic && other.lsn > node.lsn && !/\/(set|get|cmd|command)$/.test(other.path));
}

const snapshot = new Snapshot();
let findingsByKey = new Map(), absentTopics = new Map(), lostTopics = new Map(); // of the last look

const isWatched = value => mayAlert(value) || value.expireMs < Infinity;
const keyOf = (device, topic) => device ? `device ${device.id}` : `topic ${topic}`;
const offlineInWords = (time, topic) => `offline for ${age(time)}${hasSentSince(topic) ? ", but it has sent messages since" : ""}`;

/** Returns what a device says about itself, as {alert, urgency, absence, time}. One value may be unavailable while the others work. */
function examine(device) {
  const readings = device.values.filter(isWatched).map(value => ({value, text: "", ...snapshot.readingOf(value)}));
  const alerts = readings.filter(({value}) => mayAlert(value)).map(one => ({...one, shown: describe(one.value, one.text, one.time)})).filter(one => one.shown.isTrouble);
  const alert = [...new Set(alerts.map(({value, shown}) => `${shortNameOf(value)}: ${withUnit(shown)}`))].join(" · ");
  const urgency = Math.max(0, ...alerts.map(({value, shown}) => value.quantity === "battery" ? 0 : shown.text === "Problem" ? 1 : 2));
  const since = deviceOfflineSince(device, snapshot), part = device.availability.length > 1 && device.values.find(value => !value.isMinor && offlineSince(value, snapshot));
  const expired = readings.find(({value, time}) => isExpired(value, time));
  if (since) return {alert, urgency, time: since, absence: offlineInWords(since, device.availability.find(one => snapshot.readingOf(one)?.time === since)?.topic)};
  if (part) return {alert, urgency, time: offlineSince(part, snapshot), absence: `${part.name}: ${offlineInWords(offlineSince(part, snapshot))}`};
  return {alert, urgency, time: (expired ?? alerts[0])?.time, absence: expired ? `silent for ${age(expired.time)}` : ""};
}

/** Returns a map from each device to the time of its newest message. Written points do not count. */
async function readLastHeard(listed, read) {
  const nodesOf = device => [...new Set(device.values.map(value => catalog.topics.get(value.topic)))].filter(node => node && !node.path.startsWith("$"));
  const times = new Map((await read(listed.flatMap(nodesOf))).found.map(({node, time}) => [node, time]));
  return new Map(listed.map(device => [device, nodesOf(device).map(node => times.get(node) ?? "").sort().at(-1)]));
}

/** Finds the devices without a will that have not been heard for a day. A plain topic or a written series may well rest that long. */
async function findQuiet(listed) {
  const heard = await readLastHeard(listed.filter(device => !device.isGuessed && !connectionOf(device, snapshot)), readDeviceTimes);
  return [...heard].filter(([, time]) => now() - Date.parse(time) > QUIET_MS);
}

/** Returns the `findings`, one for each device, and as `gaps` the sentences that say what it has not looked at. */
export async function findByTopics(signal) {
  let listed;
  const update = () => snapshot.update((listed = devices).flatMap(device => [...device.values.filter(value => isWatched(value) || isMeasured(value)), ...device.availability]), signal);
  const unlisted = shortfall;
  await Promise.all([catalog.load(), update()]);
  const partial = await recallPartial(snapshot);
  if (partial.hasRead) await update();
  const values = listed.flatMap(device => device.values), described = new Set(listed.flatMap(device => device.availability).map(one => one.topic));
  const wills = catalog.usedLast(node => AVAILABILITY.test(node.path) && !described.has(node.path), Infinity), unreadWills = wills.splice(AVAILABILITY_MAX).length;
  const {found: offline} = await readOffline(wills), {silent, unread} = await findSilent(), quiet = await findQuiet(listed);
  [findingsByKey, absentTopics] = [new Map(), new Map()];
  // An empty battery and the silence that follows it are one finding.
  const add = (device, topic, found) => {
    const key = keyOf(device, topic), one = findingsByKey.get(key) ?? {name: device?.name ?? topic, alert: "", ...found};
    one.absence ||= found.absence;
    findingsByKey.set(key, Object.assign(one, {detail: [one.alert, one.absence].filter(Boolean).join("; ")}));
    if (topic !== undefined) absentTopics.set(topic, found.absence);
  };
  for (const device of listed) {
    const found = examine(device);
    if (found.alert || found.absence) add(device, undefined, {...found, href: hashOfDevice(device)});
  }
  for (const {name, topic, time} of offline) add(deviceAt(name), name, {time, absence: offlineInWords(time, topic), href: hashOf("topic", topic)});
  for (const one of silent.filter(({topic}) => !offline.some(({name}) => `${topic}/`.startsWith(`${name}/`))))
    add(deviceAt(one.topic), one.topic, {time: one.time, absence: silenceInWords(one), href: hashOf("topic", one.topic)});
  for (const [device, time] of quiet)
    for (const {topic} of device.values) add(device, topic, {time, absence: `silent for ${age(time)}`, href: hashOfDevice(device)});
  for (const value of values.filter(one => lacksReading(one, snapshot)))
    add(value.device, undefined, {absence: `${shortNameOf(value)}: no reading`, href: hashOfDevice(value.device)});
  const unchecked = values.find(isUnchecked), leftOut = unreadWills + unread + partial.unread;
  const gaps = [unlisted, unchecked && `The template of “${unchecked.device.name}” could not be read.`, catalog.topics.size >= catalog.TOPICS_MAX ? `Only ${count(catalog.TOPICS_MAX)} topics are checked.` : "",
    leftOut > 0 ? `The search for devices in trouble has left out ${many(leftOut, "topic")}.` : ""];
  return {findings: [...findingsByKey.values()], gaps: gaps.filter(Boolean), size: listed.length};
}

/** A will also speaks for the topics below its device. */
const absentAbove = topic => topic.split("/").map((_, i, levels) => levels.slice(0, i + 1).join("/"))
  .findLast(one => one === topic ? absentTopics.has(one) : absentTopics.get(one)?.startsWith("offline"));

/** Returns words such as "silent for 3 hours" if the last look has found the topic silent, its client lost, or a will above it offline. */
export const absenceAt = topic => (absentTopics.get(absentAbove(topic)) ?? lostTopics.get(topic)?.detail)?.split(/[;,:]/)[0] ?? "";

/**
 * Returns what the last look has found for a value: the finding and the alert of its device, and why the value itself is stale.
 * @param {{topic: string, field: string}} source
 * @returns {{finding?: import("./attention.js").Finding, alert: string, absence: string}}
 */
export function conditionOf({topic, field}) {
  const value = meaningOf(topic, field), since = value && offlineSince(value, snapshot);
  const absent = absentAbove(topic);
  const finding = findingsByKey.get(keyOf(value?.device ?? deviceAt(topic), topic)) ?? (absent && findingsByKey.get(keyOf(deviceAt(absent), absent))) ?? lostTopics.get(topic);
  return {finding, alert: finding?.alert ?? "", absence: since ? offlineInWords(since) : absenceAt(topic)};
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
function findLost(clients) {
  const connected = connectedIds(clients);
  return clients.filter(one => !connected.has(one.client) && !ORDERLY.includes(one.left_reason) && !(one.ended && one.away * 1000 > DAY_MS)).map(one => ({
    name: one.client, time: new Date(now() - one.away * 1000).toISOString(), href: hashOf("clients", one.client.slice(0, 200).toWellFormed()),
    detail: `offline for ${duration(one.away)}${one.left_reason ? `: ${one.left_reason.replaceAll("_", " ")}` : ""}`}));
}

/** A refused device tries again, so only the last hour matters. A client that has connected since is no longer in trouble. */
async function findRefused(clients, signal) {
  const {refusals} = await askJson("refusals?all=1&limit=200", {wait, signal}), connected = connectedIds(clients), found = new Map();
  for (const one of refusals) {
    const name = one.client ?? one.user ?? one.address.replace(/:\d+$/, ""), isAboutConnecting = ["connection", "login", "closed"].includes(one.kind);
    const counts = one.kind === "request" ? ["forbidden", "login_required"].includes(one.code) : one.kind !== "lost" && !(isAboutConnecting && connected.has(one.client));
    if (counts && !found.has(name) && now() - Date.parse(one.time) < HOUR_MS)
      found.set(name, {name, time: one.time, href: hashOf("clients", name), detail: `${(KIND[one.kind] ?? one.kind).toLowerCase()} ${age(one.time)} ago: ${one.detail.split(/[;:] /)[0]}`});
  }
  return [...found.values()];
}

/** Returns the refused and lost clients as findByTopics() does. A lost client stands for the device with its id, unless that has sent since. */
export async function findByClients(signal) {
  const clients = await readClients(signal), refused = rights.admin ? await findRefused(clients, signal) : [];
  const owners = new Map(devices.map(device => [clientIdOf(device), device]));
  const isExplained = device => device && (isSleeper(device) || deviceOfflineSince(device, snapshot));
  const lost = findLost(clients).filter(({name}) => !refused.some(one => one.name === name) && !isExplained(owners.get(name)));
  const heard = await readLastHeard(lost.flatMap(({name}) => owners.get(name) ?? []), readLostTimes);
  lostTopics = new Map();
  for (const finding of lost) {
    const device = owners.get(finding.name);
    if (!(Date.parse(heard.get(device)) < Date.parse(finding.time) + CLOCK_SLACK_MS)) continue;
    finding.name = device.name;
    for (const {topic} of device.values) lostTopics.set(topic, finding);
  }
  return {findings: [...refused, ...lost], gaps: clients.length >= CLIENTS_MAX ? [`Only ${count(CLIENTS_MAX)} clients are checked.`] : [], size: clients.length};
}
