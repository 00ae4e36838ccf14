// Converts between the program's values and the JSON and forms of the HTTP API.

/** @import * as api from "./api.js" */

const NOT_JSON = [Blob, Promise, Map, Set]; // JSON.stringify() turns these into {}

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
    if (this.#base64 === undefined) return new TextEncoder().encode(this.text);
    const binary = atob(this.#base64);
    return new Uint8Array(binary.length).map((_, index) => binary.charCodeAt(index));
  }

  json() {
    return JSON.parse(this.text);
  }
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

/** Returns a line for POST /topics. @param {api.Draft} draft @param {string} [key] @param {string} [after] */
export function encodeDraft({topic, body, acks, retain, type, meta, expire, delay}, key, after) {
  /** @type {Record<string, unknown>} */
  const line = {topic, key, acks, retain, type, meta, after};
  line.expire = encodeDuration(expire);
  line.delay = encodeDuration(delay || undefined);
  if (body instanceof ArrayBuffer) body = new Uint8Array(body);
  if (typeof body === "string") {
    line.body = body;
  } else if (ArrayBuffer.isView(body)) {
    line.body_base64 = toBase64(new Uint8Array(body.buffer, body.byteOffset, body.byteLength));
  } else if (body === undefined || NOT_JSON.some(kind => body instanceof kind)) {
    throw new TypeError(`the body for ${topic} is ${body}: pass a string, a Uint8Array, or a value for JSON`);
  } else {
    line.body = JSON.stringify(body);
    line.type ??= "application/json";
  }
  return JSON.stringify(line) + "\n";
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
