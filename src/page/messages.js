// Reads messages from the broker. Every function returns them in the JSON form of GET /topics.

import {ask, askJson, inPath, Problem} from "./broker.js";
import {toBase64} from "./words.js";

const VALUES_MAX = 100;
const QUERY_CHARACTERS = 5000; // with one more topic and the headers, a request stays below the 8 KiB that proxies allow

const topicsUrl = (filter, query) => `topics?filter=${encodeURIComponent(filter)}&${query}`;

/** Reads up to `limit` messages after a cursor, and has the broker count the rest. `wait` is in seconds. */
export async function readAfter(filter, cursor, limit, wait, signal) {
  const answer = await ask(topicsUrl(filter, `cursor=${cursor}&limit=${limit}&early=1&skip_rest=1&wait=${wait}`), {signal, wait});
  return answer.status === 204 ? {cursor: answer.headers.get("Hearsay-Cursor"), messages: [], gaps: [], skipped: 0} : answer.json();
}

/** Returns the text as the id of a message, or undefined if it is not one. */
export const idIn = text => /^(?!0{16})[0-7][\da-f]{15}-[1-9]\d{0,17}$/.exec(text.trim().toLowerCase())?.[0];

/** Returns the stored message with this id, or undefined if there is none that the user may read. */
export const readById = (id, signal) => askJson(`messages/${id}`, {signal, wait: 15}).catch(problem => {
  if (problem.status !== 404) throw problem;
});

/** Reads one page of a range. */
export const readRange = (filter, query, signal, order = "newest") => askJson(topicsUrl(filter, `order=${order}&${query}`), {signal, wait: 60});

/** Returns the first bytes of an answer, and does not download the rest. */
async function readStart(answer, bytesMax) {
  const reader = answer.body.getReader(), parts = [];
  let size = 0;
  while (size <= bytesMax) {
    const {done, value} = await reader.read();
    if (done) break;
    parts.push(value);
    size += value.length;
  }
  reader.cancel().catch(() => {});
  return {data: new Uint8Array(await new Blob(parts).slice(0, bytesMax).arrayBuffer()), isCut: size > bytesMax};
}

/** Reads a topic's newest message. If the body is cut at `bytesMax`, the message has `wholeBytes`. */
export async function readLatest(topic, bytesMax = 16 << 20) {
  const answer = await ask(`latest/${inPath(topic)}?early=1`);
  const {data, isCut} = await readStart(answer, bytesMax);
  const message = {topic, type: answer.headers.get("Content-Type")};
  for (const name of ["id", "lamport", "origin", "time"]) message[name] = answer.headers.get(`Hearsay-${name}`);
  if (isCut) message.wholeBytes = Math.max(bytesMax, Number(answer.headers.get("Content-Length")));
  try {
    message.body = new TextDecoder("utf-8", {fatal: true, ignoreBOM: true}).decode(data, {stream: isCut});
  } catch {
    message.body_base64 = toBase64(data);
  }
  return message;
}

/** Returns the retained message of a topic, or undefined. Of a long one, it downloads only the start, and returns {isTooLong: true}. */
export async function readRetained(topic, bytesMax) {
  const {data, isCut} = await readStart(await ask(`retained/${inPath(topic)}?early=1`), bytesMax);
  return isCut ? {isTooLong: true} : JSON.parse(new TextDecoder().decode(data)).messages[0];
}

/**
 * Returns a map from topics to their newest messages, each with `hasRetained`, and with `wholeBytes` if its body is cut.
 * It leaves out the topics that have no message or that the user may not read. Up to 100 topics take one request,
 * and `atOnce` requests run in parallel.
 */
export async function readValues(topics, signal, atOnce = 1) {
  const found = new Map(), parts = [...new Set(topics)].map(topic => `&topic=${encodeURIComponent(topic)}`);
  const queries = [];
  while (parts.length > 0) {
    let query = "";
    for (let n = 0; n < VALUES_MAX && parts.length > 0 && query.length < QUERY_CHARACTERS; n++) query += parts.shift();
    queries.push(query);
  }
  while (queries.length > 0) {
    const answers = await Promise.all(queries.splice(0, atOnce).map(query => askJson(`latest?early=1${query}`, {signal, wait: 15})));
    for (const {messages, retained} of answers) for (const message of messages)
      found.set(message.topic, Object.assign(message, {wholeBytes: message.whole_bytes, hasRetained: retained.includes(message.topic)}));
  }
  return found;
}

/** Reads a message again if the page has kept only the start of its body. */
export async function readWhole(message) {
  if (!message.wholeBytes) return message;
  const latest = await readLatest(message.topic).catch(() => null);
  if (latest?.id === message.id && !latest.wholeBytes && !message.encoding) return latest;
  const stored = message.id && await readById(message.id);
  if (stored) return stored;
  const instant = `since=${message.time}&until=${new Date(Date.parse(message.time) + 1).toISOString()}`;
  for (let query = instant; query;) {
    const page = await readRange(message.topic, query);
    const found = page.messages.find(other => other.id === message.id);
    if (found) return found;
    query = page.next && `${instant}&page=${page.next}`;
  }
  throw new Problem(404, "no_message", "The broker does not have this message: it was removed, or its topic is not stored.");
}
