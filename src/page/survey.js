// Keeps track of what the topics hold, for the directory: the announcements, and a *sample* of each other topic, which
// is the first usable content of each of its fields.
//
// The newest message of an announcement's topic counts, whether it is retained or not, and an empty one removes the
// announcement. The survey lists the topics again and again, and reads only those that have changed.

import {askJson} from "./broker.js";
import * as catalog from "./catalog.js";
import {lineOf, parseJson} from "./description.js";
import {CONFIG_TOPIC, isAnnouncement, PREFIX, readAnnouncement} from "./discovery.js";
import {kindOf} from "./guesses.js";
import {DESCRIBING_FIELDS, readTasmota, readZigbee} from "./makers.js";
import {readLatest, readValues} from "./messages.js";
import {NAMES, parseNames} from "./names.js";
import {listSeries, POINTS, readingsOf, readNewest} from "./newest.js";
import {bytes, count, now} from "./words.js";

/**
 * @typedef {import("./description.js").Part} Part
 * @typedef {{parts?: Part[], content?: any}} Announced whole descriptions, or what a source needs to make them
 * @typedef {Announced & {lsn: number, checksum: number | string, problem?: string}} Entry
 * @typedef {{path: string, lsn: number}} Listed `lsn` changes with the topic's newest message
 * @typedef {{form: RegExp, read: (topic: string, body: string) => Announced, bytesMax?: number}} Format
 */

const ANNOUNCEMENTS_MAX = 20000;
const SAMPLES_MAX = 10000;
const UNLOGGED_MAX = 5000; // written series without messages, which take a query
const UNLOGGED_AGE_MS_MAX = 30 * 86400000; // an older series is history, and not a device
const FIELDS_MAX = 200;
const BYTES_MAX = 256000;
const KEPT_CHARACTERS_MAX = 1500; // a short announcement is its own checksum, which saves the time to compute one
const MATCH_STEPS_MAX = 2000; // for one filter
const PART = 500;
const READERS = 4; // a browser opens six connections to a host
const COMMANDS = /(^|\/)cmnd\/|\/(set|get|cmd|command)(\/|$)|(?<!\/events)\/rpc$/;

/** @type {Format[]} */
const FORMATS = [
  {form: CONFIG_TOPIC, read: (topic, body) => ({parts: readAnnouncement(topic, body)})},
  {form: /^\$names\/./, read: (_, body) => ({content: parseNames(body)})},
  {form: /^tasmota\/discovery\/[^/]+\/config$/, read: (_, body) => ({parts: [readTasmota(body)]})},
  {form: /^[^$]+\/bridge\/devices$/, read: (topic, body) => ({parts: readZigbee(topic, body)}), bytesMax: 16e6},
  {form: /^[^$]+\/\$description$/, read: (_, body) => ({content: parseJson(body)})},
  {form: /^[^$]+\/\$(homie|name|unit|datatype)$/, read: (_, body) => ({content: lineOf(body)})},
];

/** @type {Map<string, Entry>} the announcements by their topics */
export const entries = new Map();
/** @type {Map<string, {lsn: number, fields: Map<string, string>, isBinary: boolean}>} */
export const samples = new Map();
/** @type {Map<string, string>} the topic for each announced filter */
export let matches = new Map();
/** Grows with each change that may alter a description. */
export let revision = 0;
/** The announced topics that have messages. */
let heard = "";

/** @param {string} topic */
const formatOf = topic => FORMATS.find(({form}) => form.test(topic));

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
    if (level === undefined) return;
    const isWild = level === "+" || level === "#";
    for (const child of isWild ? node.children : [catalog.nodeAt(depth > 0 ? `${node.path}/${level}` : level)]) {
      if (!child || ++steps > MATCH_STEPS_MAX) return;
      const isOwn = child.path.startsWith("$") || `${child.path}/` === PREFIX;
      if (!(isWild && isOwn)) visit(child, level === "#" ? depth : depth + 1);
    }
  };
  visit(catalog.root, 0);
  return best.path;
}

/** @param {string} text */
function checksumOf(text) {
  if (text.length <= KEPT_CHARACTERS_MAX) return text;
  let sum = text.length;
  for (let i = 0; i < text.length; i++) sum = (Math.imul(sum, 1000003) + text.charCodeAt(i)) | 0;
  return sum;
}

/**
 * @param {Listed} listed
 * @param {{body?: string, wholeBytes?: number}} message the topic's newest, whose body may be cut
 */
async function readEntry({path: topic, lsn}, message = {body: ""}) {
  const {read, bytesMax = BYTES_MAX} = /** @type {Format} */ (formatOf(topic));
  const isCut = message.wholeBytes !== undefined && message.wholeBytes <= bytesMax;
  /** @type {{topic?: string, body?: string, wholeBytes?: number}} */
  const {body = "binary", wholeBytes = body.length} = isCut ? await readLatest(topic, bytesMax) : message;
  /** @type {Entry} */
  const entry = {lsn, checksum: wholeBytes > bytesMax ? wholeBytes : checksumOf(body)};
  try {
    if (wholeBytes > bytesMax) throw new Error(`It is larger than ${bytes(bytesMax)}.`);
    if (body !== "") Object.assign(entry, read(topic, body));
  } catch (problem) {
    entry.problem = /** @type {Error} */ (problem).message;
  }
  if (entry.checksum !== entries.get(topic)?.checksum) revision++; // some devices repeat announcements every minute
  entries.set(topic, entry);
}

/** @param {Listed[]} queue the topics to read, which all readers share */
async function readQueue(queue) {
  while (queue.length > 0) {
    const part = queue.splice(0, PART);
    const found = await readValues(part.map(one => one.path));
    for (const listed of part) await readEntry(listed, found.get(listed.path));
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
      if (listed) await readEntry(catalog.topics.get(listed.path)?.own === 1 ? listed : {...listed, lsn: -1}, message);
      unread.delete(message.topic);
    }
    if (!page.next) return;
  }
}

/**
 * Forgets the topics that are not listed, and returns those that have changed.
 * @param {Map<string, {lsn: number}>} known
 * @param {Listed[]} listed
 */
function findChanged(known, listed) {
  const gone = new Set(known.keys());
  for (const {path} of listed) gone.delete(path);
  for (const topic of gone) known.delete(topic);
  revision += gone.size;
  return listed.filter(one => known.get(one.path)?.lsn !== one.lsn).map(({path, lsn}) => ({path, lsn}));
}

/** @param {Listed[]} listed */
async function readAnnouncements(listed) {
  const unread = new Map(findChanged(entries, listed).map(one => [one.path, one]));
  const isLarge = entries.size === 0 && listed.filter(one => one.path.startsWith(PREFIX)).length > PART;
  if (isLarge) await readRetained(unread).catch(() => {}); // the queue has the rest
  const queue = [...unread.values()];
  await Promise.all(Array.from({length: READERS}, () => readQueue(queue)));
}

/** Matches the announced filters, and returns the topics that announcements describe. */
function findAnnounced() {
  const topics = new Set();
  for (const {parts = []} of entries.values())
    for (const part of parts)
      for (const value of part.values) for (const {topic} of [value, ...value.availability]) topics.add(topic);
  const before = matches;
  matches = new Map([...topics].filter(catalog.isFilter).map(filter => [filter, matchOf(filter)]));
  for (const [filter, topic] of matches) {
    if (topic !== before.get(filter)) revision++;
    topics.add(topic);
  }
  const heardBefore = heard;
  heard = [...topics].filter(topic => catalog.topics.has(topic)).join("#");
  if (heard !== heardBefore) revision++;
  return topics;
}

/** @param {Listed[]} listed */
async function readSamples(listed) {
  // The pictures of a camera are not worth a second download.
  const queue = findChanged(samples, listed).filter(one => !samples.get(one.path)?.isBinary);
  while (queue.length > 0) {
    const part = queue.splice(0, PART);
    const found = await readNewest(part.map(one => one.path));
    for (const {path, lsn} of part) {
      const message = found.get(path);
      const fields = samples.get(path)?.fields ?? new Map();
      const isCleared = message?.body === "";
      if (isCleared && fields.size > 0) revision++;
      for (const {field, text} of message && !isCleared ? readingsOf(message) : []) {
        const before = fields.get(field);
        const start = text.slice(0, 300);
        const isNews =
          before === undefined
            ? fields.size < FIELDS_MAX
            : DESCRIBING_FIELDS.test(field)
              ? start !== before
              : !isUsable(before) && isUsable(start);
        if (!isNews) continue;
        fields.set(field, start.length > 12 ? structuredClone(start) : start); // a longer slice would keep its body alive
        revision++;
      }
      const isBinary = message !== undefined && message.body === undefined && fields.size === 0;
      samples.set(path, {lsn, isBinary, fields: isCleared ? new Map() : fields});
    }
  }
}

/** @param {string} text */
const isUsable = text => !["text", "missing"].includes(kindOf(text));

/**
 * Brings the survey up to date. Returns why it is incomplete, or "".
 * @param {Set<string>} wanted the topics to examine even if there are too many
 */
export async function survey(wanted) {
  const [written] = await Promise.all([listSeries(`${POINTS}#`), catalog.load()]);
  /** @type {Listed[]} */
  const topics = [...catalog.topics.values()];
  const announcements = topics.filter(({path}) => isAnnouncement(path) && formatOf(path));
  await readAnnouncements(announcements.slice(0, ANNOUNCEMENTS_MAX));
  const announced = findAnnounced();
  const mayHaveValues = (/** @type {Listed} */ {path}) =>
    path.startsWith("$")
      ? path.startsWith(POINTS)
      : !isAnnouncement(path) && !announced.has(path) && !COMMANDS.test(path);
  const chosen = new Set(wanted);
  for (const topic of entries.keys()) if (topic.startsWith(NAMES)) chosen.add(topic.slice(NAMES.length));
  // The metrics of servers must not crowd out the house, and a topic that has been examined keeps its place.
  const urgencyOf = (/** @type {string} */ path) =>
    4 * Number(chosen.has(path)) +
    2 * Number(!path.startsWith("$") || path.includes("/entity_id=")) +
    Number(samples.has(path));
  /** @type {(all: Listed[], room: number, sizeOf: (path: string) => number) => Listed[]} */
  const limit = (all, room, sizeOf) =>
    all
      .map(({path, lsn}) => ({path, lsn, urgency: urgencyOf(path)}))
      .sort((a, b) => b.urgency - a.urgency || b.lsn - a.lsn)
      .filter(({path}) => (room -= sizeOf(path)) >= 0);
  const logged = topics.filter(mayHaveValues);
  const unlogged = [...written.topics]
    .filter(([path, {until}]) => !catalog.topics.has(path) && (now() - until < UNLOGGED_AGE_MS_MAX || chosen.has(path)))
    .map(([path, {until, fields}]) => ({path, lsn: until + fields.length}));
  await readSamples([
    ...limit(logged, SAMPLES_MAX, () => 1),
    ...limit(unlogged, UNLOGGED_MAX, path => written.topics.get(path)?.fields.length ?? 1),
  ]);
  const total = logged.length + unlogged.length + Math.max(0, catalog.total - catalog.TOPICS_MAX);
  if (announcements.length > ANNOUNCEMENTS_MAX)
    return `Only ${count(ANNOUNCEMENTS_MAX)} announcements and names are read.`;
  return samples.size < total
    ? `Only ${count(samples.size)} of ${count(total)} topics are examined for devices.`
    : written.shortfall;
}
