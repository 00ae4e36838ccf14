// Converts between the program's values and the JSON and forms of the HTTP API.

/** @import * as api from "./api.js" */

const NOT_JSON = ["Undefined", "Blob", "File", "Promise", "Map", "Set"]; // JSON.stringify() loses their content

/** @implements {api.Message} */
export class Message {
  #base64;

  /** @param {any} line a message as the broker sends it @param {string} [cursor] */
  constructor(line, cursor) {
    this.#base64 = line.body_base64;
    this.id = line.id;
    this.topic = line.topic;
    /** @type {string} */
    this.text = line.body ?? new TextDecoder().decode(this.bytes);
    this.time = new Date(line.time);
    this.type = line.type;
    this.encoding = line.encoding;
    this.meta = line.meta ?? {};
    this.retain = line.retain ?? false;
    this.outranked = line.outranked ?? false;
    this.late = line.late ?? false;
    this.lost = line.lost ?? 0;
    this.keyHash = line.key_hash;
    this.sender = line.sender;
    this.cursor = cursor;
  }

  get bytes() {
    return this.#base64 === undefined ? new TextEncoder().encode(this.text) : fromBase64(this.#base64);
  }

  json() {
    return JSON.parse(this.text);
  }
}

/** @param {string} text */
export function fromBase64(text) {
  const binary = atob(text);
  return new Uint8Array(binary.length).map((_, index) => binary.charCodeAt(index));
}

/** @param {Uint8Array} bytes */
export function toBase64(bytes) {
  let binary = "";
  for (let at = 0; at < bytes.length; at += 8192) binary += String.fromCharCode(...bytes.subarray(at, at + 8192));
  return btoa(binary);
}

/** @param {api.Duration} [duration] */
export function encodeDuration(duration) {
  return typeof duration === "number" ? `${Math.round(duration)}ms` : duration;
}

/** @param {api.Duration | Date} [time] an instant, or how long ago */
export function encodeTime(time) {
  return typeof time === "object" && time !== null ? time.toISOString() : encodeDuration(time);
}

/**
 * Returns a line for POST /topics without its closing brace, since each attempt adds its own key and cursor.
 * @param {api.Draft} draft
 */
export function encodeDraft({topic, body, acks, retain, type, meta, expire, delay}) {
  let text;
  let base64;
  if (typeof body === "string") {
    text = body;
  } else if (ArrayBuffer.isView(body)) {
    base64 = toBase64(new Uint8Array(body.buffer, body.byteOffset, body.byteLength));
  } else if (kindOf(body) === "ArrayBuffer") {
    base64 = toBase64(new Uint8Array(/** @type {ArrayBuffer} */ (body)));
  } else if (NOT_JSON.includes(kindOf(body))) {
    throw new TypeError(`the body for ${topic} is ${body}: pass a string, a Uint8Array, or a value for JSON`);
  } else {
    text = JSON.stringify(body);
    type ??= "application/json";
  }
  [expire, delay] = [encodeDuration(expire), encodeDuration(delay || undefined)];
  return JSON.stringify({topic, acks, retain, type, meta, expire, delay, body: text, body_base64: base64}).slice(0, -1);
}

/** Unlike `instanceof`, this works for the values of another realm, as in Jest. @param {unknown} value */
function kindOf(value) {
  return Object.prototype.toString.call(value).slice("[object ".length, -1);
}

/** @param {any} line a group as the broker sends it @returns {api.Group} */
export function decodeGroup(line) {
  return {
    name: line.group,
    topics: line.topics ?? [line.topic],
    paused: line.paused ?? false,
    lease: line.lease_ms,
    retry: line.retry_ms,
    attempts: line.attempts,
    inFlight: line.in_flight,
    perWorker: line.per_worker,
    orderedBy: line.ordered_by,
    backlog: line.backlog ?? 0,
    waiting: line.waiting ?? 0,
    leased: line.leased ?? 0,
    retrying: line.retrying ?? 0,
    dead: line.dead ?? 0,
    removed: line.removed ?? 0,
    deadRemoved: line.dead_removed ?? 0,
    oldest: line.oldest ? new Date(line.oldest) : undefined,
    counting: line.counting ?? line.backlog === undefined,
    warnings: line.warnings ?? [],
  };
}

/** URLSearchParams would turn a space into "+", which is a wildcard. @param {Record<string, any>} parameters */
export function encodeForm(parameters) {
  return Object.entries(parameters)
    .flatMap(([name, values]) => [values ?? []].flat().map(value => `${name}=${encodeURIComponent(value)}`))
    .join("&");
}

/** Node.js 18 has no global `crypto`. The ids only have to be unique, so Math.random() will do there. */
export function randomId() {
  const words = new Uint32Array(4);
  const {crypto} = /** @type {{crypto?: {getRandomValues(words: Uint32Array): Uint32Array}}} */ (globalThis);
  const random = crypto?.getRandomValues(words) ?? words.map(() => Math.random() * 2 ** 32);
  return Array.from(random, word => word.toString(36).padStart(7, "0")).join("");
}
