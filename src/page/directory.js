// The devices that have announced themselves (discovery.js). All views look up the names and units of values here.
//
// The newest message of each announcement's topic counts, whether it is retained or not, and an empty one removes the
// announcement. The directory lists these topics again and again, and reads only those that have changed.

import {askJson, events, mayList} from "./broker.js";
import * as catalog from "./catalog.js";
import {isAnnouncement, PREFIX, readAnnouncement} from "./discovery.js";
import {readLatest, readValues} from "./messages.js";
import {bytes, count, pause, repeat} from "./words.js";

/**
 * @typedef {import("./discovery.js").Announcement} Announcement
 * @typedef {import("./discovery.js").Value & {device: Device}} Value its `topic` is a filter only if no topic matches
 * @typedef {Omit<Announcement, "values"> & {values: Value[]}} Device
 * @typedef {{lsn: number, checksum: number, announcement?: Announcement, problem?: string}} Entry
 * @typedef {{topic: string, messages: number, newest_lsn: number}} Listed
 */

const ANNOUNCEMENTS_MAX = 20000;
const BYTES_MAX = 256000;
const DEVICE_VALUES_MAX = 500;
const MATCH_STEPS_MAX = 2000; // for one filter
const PART = 500;
const READERS = 4; // a browser opens six connections to a host
const LOOK_MS = 5000;
const LOOK_MS_EACH = 3;
const FIRST_WAIT_MS = 5000;

/** @type {Device[]} sorted by name */
export let devices = [];
/** @type {{topic: string, problem: string}[]} the announcements that cannot be used */
export let rejected = [];
/** Says why the directory may be incomplete, or is "". */
export let shortfall = "Loading devices…";

/** @type {Map<string, Entry>} */
const entries = new Map();
/** @type {Map<string, Map<string, Value>>} by topic and field */
let meanings = new Map();
/** @type {Map<string, string>} the topic for each announced filter */
let matches = new Map();
/** The entries have changed since the devices were built. */
let isOutdated = false;

/**
 * @param {string} topic
 * @param {string} field
 */
export const meaningOf = (topic, field) => meanings.get(topic)?.get(field);

/** @param {string} topic */
export const valuesAt = topic => [...(meanings.get(topic)?.values() ?? [])];

/**
 * Returns a name such as "Freezer › Temperature".
 * @param {Value} value
 */
export const labelOf = ({device, name}) => (name === device.name ? name : `${device.name} › ${name}`);

/**
 * Returns the topic that was used last of those that match. Gateways announce filters, since any of them may hear a sensor.
 * @param {string} filter
 * @returns {string}
 */
function matchOf(filter) {
  const levels = filter.split("/");
  let best = {path: filter, lsn: -1};
  let steps = 0;
  /** @type {(node: any, depth: number) => void} walks the catalog */
  const visit = (node, depth) => {
    const level = levels[depth];
    if ((level === undefined || level === "#") && node.isTopic && node.lsn > best.lsn) best = node;
    const isWild = level === "+" || level === "#";
    for (const child of isWild ? node.children.values() : [node.children.get(level)]) {
      if (!child || ++steps > MATCH_STEPS_MAX) return;
      const isOwn = child.path.startsWith("$") || `${child.path}/` === PREFIX;
      if (!(isWild && isOwn)) visit(child, level === "#" ? depth : depth + 1);
    }
  };
  visit(catalog.root, 0);
  return best.path;
}

/**
 * Of several values in one field, a chart shows the one that says most: a number, then a state, and a raw field last.
 * @param {import("./discovery.js").Value} value
 */
const vaguenessOf = value => (value.isRaw ? 2 : value.translate || value.states.size > 0 ? 1 : 0);

/** @returns {Device[]} */
function groupByDevice() {
  /** @type {Map<string, Device>} */
  const byId = new Map();
  for (const topic of [...entries.keys()].sort()) {
    const {announcement} = entries.get(topic) ?? {};
    if (!announcement) continue;
    const device = announcement.ids.map(id => byId.get(id)).find(Boolean) ?? {...announcement, values: []};
    for (const id of announcement.ids) if (!byId.has(id)) byId.set(id, device);
    for (const key of /** @type {const} */ (["name", "model", "area"])) device[key] ||= announcement[key];
    if (device.availability.length < announcement.availability.length)
      Object.assign(device, {availability: announcement.availability, needsAll: announcement.needsAll});
    for (const value of announcement.values.slice(0, DEVICE_VALUES_MAX - device.values.length))
      device.values.push({device, ...value, topic: matches.get(value.topic) ?? value.topic});
  }
  return [...new Set(byId.values())];
}

function rebuild() {
  isOutdated = false;
  meanings = new Map();
  const found = groupByDevice();
  for (const device of found) {
    device.name ||= device.ids[0];
    // A thermostat announces its temperature twice. But a speed and the state that follows from it are two values.
    const seen = new Set();
    device.values = device.values
      .sort((a, b) => vaguenessOf(a) - vaguenessOf(b) || Number(a.isMinor) - Number(b.isMinor))
      .filter(value => {
        const place = `${value.topic}#${value.field}`;
        const key = value.isRaw ? place : `${place}#${vaguenessOf(value)}#${value.unit}`;
        return !seen.has(key) && seen.add(key).add(place);
      });
    for (const value of device.values) {
      const fields = meanings.get(value.topic) ?? new Map();
      meanings.set(value.topic, fields.has(value.field) ? fields : fields.set(value.field, value));
    }
  }
  devices = found
    .map(device => ({device, key: catalog.sortKey(device.name)}))
    .sort((a, b) => (a.key < b.key ? -1 : 1))
    .map(({device}) => device);
  rejected = [...entries].flatMap(([topic, {problem}]) => (problem ? [{topic, problem}] : []));
}

/** @param {string} text */
function checksumOf(text) {
  let sum = text.length;
  for (let i = 0; i < text.length; i++) sum = (Math.imul(sum, 1000003) + text.charCodeAt(i)) | 0;
  return sum;
}

/**
 * @param {Listed} listed
 * @param {{body?: string, wholeBytes?: number}} message the topic's newest, whose body may be cut
 */
async function readEntry({topic, newest_lsn: lsn}, message = {body: ""}) {
  const isCut = message.wholeBytes !== undefined && message.wholeBytes <= BYTES_MAX;
  /** @type {{topic?: string, body?: string, wholeBytes?: number}} */
  const {body = "binary", wholeBytes = body.length} = isCut ? await readLatest(topic, BYTES_MAX) : message;
  /** @type {Entry} */
  const entry = {lsn, checksum: wholeBytes > BYTES_MAX ? wholeBytes : checksumOf(body)};
  try {
    if (wholeBytes > BYTES_MAX) throw new Error(`It is larger than ${bytes(BYTES_MAX)}.`);
    if (body !== "") entry.announcement = readAnnouncement(topic, body);
  } catch (problem) {
    entry.problem = /** @type {Error} */ (problem).message;
  }
  isOutdated ||= entry.checksum !== entries.get(topic)?.checksum; // some devices repeat their announcements every minute
  entries.set(topic, entry);
}

/** @param {Listed[]} queue the topics to read, which all readers share */
async function readQueue(queue) {
  while (queue.length > 0) {
    const part = queue.splice(0, PART);
    const found = await readValues(part.map(one => one.topic));
    for (const listed of part) await readEntry(listed, found.get(listed.topic));
  }
}

/**
 * The retained messages come in a tenth of the requests, so the first reading of a large house begins with them. A topic
 * with several messages may have a newer one than that, and is left for the next reading to check.
 * @param {Map<string, Listed>} unread loses the topics that have been read
 */
async function readRetained(unread) {
  const path = `retained/${PREFIX}%23?early=1`;
  for (let next = askJson(path, {wait: 15}); ;) {
    const page = await next;
    if (page.next) next = askJson(`${path}&from=${encodeURIComponent(page.next)}`, {wait: 15});
    for (const message of page.messages) {
      const listed = unread.get(message.topic);
      if (listed) await readEntry(listed.messages === 1 ? listed : {...listed, newest_lsn: -1}, message);
      unread.delete(message.topic);
    }
    if (!page.next) return;
  }
}

/** Returns whether a filter now stands for another topic. */
async function matchFilters() {
  const values = [...entries.values()].flatMap(entry => entry.announcement?.values ?? []);
  const filters = [...new Set(values.map(value => value.topic).filter(catalog.isFilter))];
  if (filters.length > 0) await catalog.load();
  const before = matches;
  matches = new Map(filters.map(filter => [filter, matchOf(filter)]));
  return filters.some(filter => matches.get(filter) !== before.get(filter));
}

/** Returns the shortfall. */
async function refresh() {
  const query = `early=1&limit=${ANNOUNCEMENTS_MAX}&prefix=${encodeURIComponent(PREFIX)}`;
  /** @type {{topics: Listed[]}} */
  const {topics} = mayList() ? await askJson(`topics?${query}`, {wait: 15}) : {topics: []};
  const listed = new Map(topics.filter(one => isAnnouncement(one.topic)).map(one => [one.topic, one]));
  const unread = new Map([...listed].filter(([topic, one]) => entries.get(topic)?.lsn !== one.newest_lsn));
  if (entries.size === 0 && unread.size > PART) await readRetained(unread).catch(() => {}); // the queue has the rest
  const queue = [...unread.values()];
  for (const topic of entries.keys()) if (!listed.has(topic)) isOutdated = entries.delete(topic);
  const results = await Promise.allSettled(Array.from({length: READERS}, () => readQueue(queue)));
  if ((await matchFilters()) || isOutdated) rebuild();
  const failure = results.find(result => result.status === "rejected");
  if (failure) return `Some announcements could not be read. ${failure.reason.message}`;
  return topics.length < ANNOUNCEMENTS_MAX ? "" : `Only ${count(ANNOUNCEMENTS_MAX)} topics below ${PREFIX} are read.`;
}

async function look() {
  const before = {devices, shortfall};
  shortfall = await refresh().catch(problem => `The announcements could not be read. ${problem.message}`);
  if (devices !== before.devices || shortfall !== before.shortfall) events.dispatchEvent(new Event("announced"));
}

/**
 * Keeps the directory current, and sends the event "announced" after each change. It resolves after the first reading,
 * so that no view begins with guessed units, but it does not let a slow broker hold up the web UI for long.
 */
export function watch() {
  const first = look();
  const rest = () => pause(LOOK_MS + LOOK_MS_EACH * entries.size);
  first.then(() => pause(LOOK_MS)).then(() => repeat(() => look().then(rest), 0));
  return Promise.race([first, pause(FIRST_WAIT_MS)]);
}
