// Finds the newest readings of topics. They are usually in the newest message, but there are two exceptions: some
// devices send only what has changed, and written points may exist only in the statistics.

import {askJson, events, rights} from "./broker.js";
import {readRange, readValues} from "./messages.js";
import {fieldsOf} from "./readings.js";
import {count} from "./words.js";

/**
 * @typedef {{field: string, text: string, time: string}} Reading
 * @typedef {{topics: Map<string, {fields: string[], until: number}>, shortfall: string}} SeriesList
 * @typedef {object} Recalled what the earlier messages of a topic say
 * @property {Map<string, Reading>} readings the newest of each field
 * @property {string} skippedUntil some messages before this time have not been read, unless it is ""
 * @property {string} searchedUntil the value of `skippedUntil` when partial.js last searched the series instead
 * @property {string} [since] the time of the newest message that has been read
 * @property {string} [id] of the newest message when readNewest() last caught up
 * @property {number} [lsn] of the topic when partial.js last examined it
 * @property {number} [listedCount] how many series the topic had then
 * @typedef {object} Message
 * @property {string} id
 * @property {string} topic
 * @property {string} time
 * @property {number} [lamport]
 * @property {string} [body]
 * @property {number} [wholeBytes]
 * @property {Record<string, string>} [meta]
 * @property {boolean} [hasRetained]
 * @property {Reading[]} [earlier] the readings of the messages before it
 */

export const POINTS = "$influx/";
const REQUESTS_AT_ONCE = 12; // two for each of the browser's connections, so that they work while the tab is busy
const STATE_BYTES_MAX = 64000;
const STATES_AT_ONCE = 16; // the bodies of one answer share 1 MiB
const LISTED_MAX = 200000;
const KEEP_MS = 10000; // for the result of a costly request
const KEEP_MS_EACH_SERIES = 5;
const KEEP_MS_EACH_TOPIC = 50;
const KEPT_MAX = 5000;
export const RECENT = 50; // messages
const RECALLED_FIELDS_MAX = 500;
const QUERY_TOPICS = 20;

/** @type {Map<string, {list: Promise<SeriesList>, expiry: number}>} by filter */
const lists = new Map();
/** @type {Map<string, {message?: Message, time: number}>} by topic */
const kept = new Map();
/** @type {Map<string, Recalled>} by topic */
export const recalled = new Map();
events.addEventListener("removed", () => [lists, kept, recalled].forEach(map => map.clear()));

/** @param {string} text a part of the topic of a written point */
export const unescaped = text => text.replace(/%[0-7][\dA-F]/gi, decodeURIComponent);

/** @param {string} topic one that begins with POINTS */
export function seriesKeyOf(topic) {
  const levels = topic.split("/").slice(1);
  const [database = "", policy = "", measurement = ""] = levels.slice(0, 3).map(unescaped);
  const tags = new Map(levels.slice(3).map(tag => /** @type {[string, string]} */ (tag.split("=").map(unescaped))));
  return {database, policy, measurement, tags};
}

/**
 * @param {string} filter
 * @returns {Promise<SeriesList>}
 */
async function readList(filter) {
  const topics = new Map();
  try {
    for (let from = "", total = 0; from !== undefined && (filter === "#" ? rights.statistics : rights.points);) {
      if (total >= LISTED_MAX) return {topics, shortfall: `Only the first ${count(total)} series are listed.`};
      const page = await askJson(`series?filter=${encodeURIComponent(filter)}&from=${encodeURIComponent(from)}`, {
        wait: 30,
      });
      for (const {topic, field, until} of page.series) {
        const known = topics.get(topic) ?? topics.set(topic, {fields: [], until: 0}).get(topic);
        known.fields.push(field);
        known.until = Math.max(known.until, Date.parse(until));
      }
      total += page.series.length;
      from = page.next;
    }
    return {topics, shortfall: ""};
  } catch (problem) {
    return {topics, shortfall: `The statistics could not be listed: ${/** @type {Error} */ (problem).message}`};
  }
}

/**
 * Returns the series in the statistics, from a recent request.
 * @param {string} filter "#", or that for all written points
 */
export function listSeries(filter) {
  const known = lists.get(filter);
  if (known && performance.now() < known.expiry) return known.list;
  const next = {list: readList(filter), expiry: Infinity};
  next.list.then(({topics}) => (next.expiry = performance.now() + KEEP_MS + KEEP_MS_EACH_SERIES * topics.size));
  lists.set(filter, next);
  return next.list;
}

/**
 * Keeps the last point of each topic in the form of a message.
 * @param {string[]} topics of one measurement
 * @param {AbortSignal | undefined} signal
 */
async function queryPoints(topics, signal) {
  const quote = (text = "", mark = '"') => mark + text.replace(/["'\\]/g, "\\$&").replaceAll("\n", "\\n") + mark;
  const conditionOf = (/** @type {Iterable<string[]>} */ tags) =>
    [...tags]
      .flatMap(([key, text]) => (text ? [`${quote(key)} = ${quote(text, "'")}`] : []))
      .sort()
      .join(" AND ");
  const {database, policy, measurement} = seriesKeyOf(topics[0]);
  const conditions = topics.map(topic => conditionOf(seriesKeyOf(topic).tags));
  const where = conditions.includes("") ? "" : `WHERE (${conditions.join(") OR (")})`;
  const q = `SELECT * FROM ${quote(policy)}.${quote(measurement)} ${where} GROUP BY * ORDER BY time DESC LIMIT 1`;
  const body = new URLSearchParams({db: database, epoch: "ms", q});
  const [{series = [], error}] = (await askJson("query", {method: "POST", body, signal, wait: 30})).results;
  if (error) throw new Error(error);
  for (const topic of topics) kept.set(topic, {time: performance.now()});
  for (const {tags = {}, columns, values} of series) {
    const topic = topics[conditions.indexOf(conditionOf(Object.entries(tags)))];
    const fields = [...values[0]]
      .map((content, i) => [columns[i], content])
      .filter((pair, i) => i > 0 && pair[1] !== null);
    const time = new Date(values[0][0]).toISOString();
    const message = {id: time, topic, time, body: JSON.stringify(Object.fromEntries(fields))};
    if (topic) kept.set(topic, {message, time: performance.now()});
  }
}

/** @param {string} topic */
const isDue = topic =>
  performance.now() - (kept.get(topic)?.time ?? -Infinity) > KEEP_MS + KEEP_MS_EACH_TOPIC * kept.size;

/**
 * Notes the last reading of each field in a topic's messages since the previous call.
 * @param {string} topic
 * @param {number} limit
 * @param {AbortSignal} [signal]
 */
export async function recall(topic, limit, signal) {
  /** @type {Recalled} */
  const known = recalled.get(topic) ?? {readings: new Map(), skippedUntil: "", searchedUntil: ""};
  const {readings, since} = known;
  recalled.set(topic, known);
  const {messages, next} = await readRange(topic, `early=1&limit=${limit}${since ? `&since=${since}` : ""}`, signal);
  known.since = messages[0]?.time;
  if (next) known.skippedUntil = messages.at(-1).time;
  for (const one of messages.reverse().flatMap(readingsOf)) {
    if (!one.field) {
      readings.clear(); // an empty or plain body replaces all fields
      known.skippedUntil = "";
    } else if (readings.size < RECALLED_FIELDS_MAX || readings.has(one.field)) readings.set(one.field, one);
  }
  return known;
}

/**
 * Returns the newest message of each topic that has one and that the user may read. A point has its own time.
 * @param {string[]} topics
 * @param {AbortSignal} [signal]
 * @returns {Promise<Map<string, Message>>}
 */
export async function readNewest(topics, signal) {
  const found = await readValues(topics, signal, REQUESTS_AT_ONCE);
  const cut = [...found.keys()].filter(
    topic => found.get(topic).wholeBytes <= STATE_BYTES_MAX && /^\s*[{[]/.test(found.get(topic).body),
  );
  while (cut.length > 0)
    for (const [topic, message] of await readValues(cut.splice(0, STATES_AT_ONCE), signal)) found.set(topic, message);
  if (kept.size > KEPT_MAX) kept.clear();
  for (const [topic, message] of found) {
    if (topic.startsWith(POINTS)) message.time = new Date(message.meta?.["time-ns"] / 1e6).toJSON() ?? message.time;
    // Nearly all of Shelly's notifications are partial, so they do not wait for partial.js. JetStream may refuse.
    else if (topic.endsWith("/events/rpc") && recalled.get(topic)?.id !== message.id)
      await recall(topic, RECENT, signal).then(
        known => (known.id = message.id),
        () => signal?.throwIfAborted(),
      );
    if (message.body) message.earlier = [...(recalled.get(topic)?.readings.values() ?? [])];
  }
  const written = [...new Set(topics)].filter(topic => topic.startsWith(POINTS));
  if (written.length === 0) return found;
  // A database may have stopped keeping messages, so the statistics also count if they have a later day.
  const listed = (await listSeries(`${POINTS}#`)).topics;
  const unlogged = written.filter(
    topic => (listed.get(topic)?.until ?? 0) - 86400000 > (Date.parse(found.get(topic)?.time) || 0),
  );
  const measurementOf = (/** @type {string} */ topic) => topic.split("/", 4).join("/");
  for (const due = unlogged.filter(isDue).sort(); due.length > 0;) {
    const end = due.findIndex((topic, i) => i === QUERY_TOPICS || measurementOf(topic) !== measurementOf(due[0]));
    await queryPoints(due.splice(0, end < 0 ? due.length : end), signal);
  }
  for (const topic of unlogged) if (kept.get(topic)?.message) found.set(topic, kept.get(topic)?.message);
  return found;
}

/**
 * If a field appears twice, the later reading is the newer one.
 * @param {Message} message
 * @returns {Reading[]}
 */
export const readingsOf = ({body, time, earlier = []}) => [
  ...earlier,
  ...fieldsOf(body).map(({field, text}) => ({field, text, time})),
];
