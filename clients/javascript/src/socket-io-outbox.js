// Sends the messages of a Socket.IO server to the brokers, in order.
//
// The messages that wait together form a *batch*, which is one message for the broker. Only one batch is under way at a
// time, and it is repeated until a broker has it. A server numbers its batches, so that readers notice a missing or a
// repeated one. The broker itself reports no gap for a message that has expired.

/** @import * as api from "./api.js" */
/** @import {Settings} from "./socket-io.js" */
import {HearsayError} from "./errors.js";
import {Scope, sleep} from "./scope.js";
import {soon} from "./time.js";
import {randomId} from "./wire.js";

export const RETRY_MS = 2000;
const BATCH_CHARACTERS = 128 * 1024;
const CLOSE_MS = 5000;

/** @type {any} */
const {Buffer} = globalThis;

export class Outbox {
  sender = randomId().slice(0, 12);
  #client;
  #settings;
  #takeSessions;
  #number = 1;
  /** @type {string[]} */
  #waiting = [];
  #waitingCharacters = 0;
  #hasDropped = false;
  #batchCharacters = BATCH_CHARACTERS;
  #lacksCopies = false;
  /** @type {Promise<void> | undefined} */
  #flushing;
  #stop = new AbortController();

  /**
   * @param {api.Client} client @param {Settings} settings
   * @param {() => string[]} takeSessions returns the sessions that have changed, which go before the waiting messages
   */
  constructor(client, settings, takeSessions) {
    this.#client = client;
    this.#settings = settings;
    this.#takeSessions = takeSessions;
  }

  /** Encodes the message at once, and throws if JSON cannot express it. @param {object} message */
  send(message) {
    const text = encodeMessage(message);
    if (this.#waitingCharacters < this.#settings.bufferSize) {
      this.#waiting.push(text);
      this.#waitingCharacters += text.length;
    } else if (!this.#hasDropped) {
      this.#hasDropped = true;
      const problem = "events are dropped, because too many wait for a broker: check the brokers, or raise bufferSize";
      this.#settings.report(new HearsayError("overflow", problem));
    }
    this.flushSoon();
  }

  flushSoon() {
    this.#flushing ??= this.#flush();
  }

  /** Sends what is waiting, unless that takes too long. */
  async close() {
    const scope = new Scope();
    sleep(CLOSE_MS, scope).then(() => this.#stop.abort());
    while (this.#flushing) await this.#flushing;
    if (this.#stop.signal.aborted)
      this.#settings.report(
        new HearsayError("unavailable", "the server has closed before a broker had its last events"),
      );
    scope.abort(); // ends the wait above, which stops the outbox
  }

  async #flush() {
    for (;;) {
      await new Promise(resolve => soon(() => resolve(undefined)));
      const texts = this.#takeSessions().concat(this.#waiting);
      const hasDropped = this.#hasDropped;
      [this.#waiting, this.#waitingCharacters, this.#hasDropped] = [[], 0, false];
      if (texts.length === 0 || this.#stop.signal.aborted) break;
      for (let start = 0; start < texts.length && !this.#stop.signal.aborted;) {
        let end = start + 1;
        let characters = texts[start].length;
        while (end < texts.length && (characters += texts[end].length) < this.#batchCharacters) end++;
        if (await this.#publish(texts.slice(start, end))) start = end;
      }
      if (hasDropped) this.#number++; // tells all servers that events are missing
    }
    this.#flushing = undefined;
  }

  /** Returns false if the messages have to be sent in smaller batches. @param {string[]} texts */
  async #publish(texts) {
    const {topic, acks, expire, report} = this.#settings;
    const {signal} = this.#stop;
    const body = `{"sender":"${this.sender}","number":${this.#number},"messages":[${texts}]}`;
    const options = {key: `${this.sender}-${this.#number}`, type: "application/json", expire, signal};
    while (!signal.aborted) {
      try {
        await this.#client.publish(topic, body, {...options, acks: this.#lacksCopies ? 1 : acks});
        break;
      } catch (/** @type {any} */ error) {
        if (error.code === "too_few_copies") {
          this.#awaitCopies();
          break;
        }
        if (error.status === 413 && texts.length > 1) {
          this.#batchCharacters = body.length / 2;
          return false;
        }
        if (!signal.aborted) report(error);
        if (error.status === 413) return true;
        await sleep(RETRY_MS, signal);
      }
    }
    this.#number++;
    return true;
  }

  /** While too few brokers are up, each batch would wait for seconds. So only an empty message asks for the copies. */
  async #awaitCopies() {
    const {topic, acks, expire, report} = this.#settings;
    const {signal} = this.#stop;
    const problem = `too few brokers are up for acks=${acks}, so events are stored on one broker until others return`;
    report(new HearsayError("too_few_copies", problem));
    this.#lacksCopies = true;
    while (this.#lacksCopies && !signal.aborted) {
      try {
        await this.#client.publish(topic, "", {acks, expire, signal});
        this.#lacksCopies = false;
      } catch {
        await sleep(RETRY_MS, signal);
      }
    }
  }
}

/**
 * Returns JSON. Binary data becomes a string that begins with a random marker, which no user's string can imitate.
 * @param {object} message
 */
export function encodeMessage(message) {
  if (!hasBinary(message)) return JSON.stringify(message);
  const marker = randomId();
  const text = JSON.stringify(message, function (key, value) {
    const data = isBinary(this[key]) ? this[key] : value; // a Buffer's toJSON() has already made `value`
    if (!isBinary(data)) return value;
    const bytes = ArrayBuffer.isView(data)
      ? Buffer.from(data.buffer, data.byteOffset, data.byteLength)
      : Buffer.from(data);
    return marker + bytes.toString("base64");
  });
  return JSON.stringify({marker, text});
}

/** @param {any} value the parsed result of encodeMessage() */
export function decodeMessage(value) {
  const {marker, text} = value;
  if (!marker) return value;
  return JSON.parse(text, (_, item) =>
    typeof item === "string" && item.startsWith(marker) ? Buffer.from(item.slice(marker.length), "base64") : item,
  );
}

/** @param {unknown} value */
function isBinary(value) {
  return ArrayBuffer.isView(value) || value instanceof ArrayBuffer;
}

/** @param {any} value @returns {boolean} */
function hasBinary(value, mayConvert = true) {
  if (typeof value !== "object" || value === null) return false;
  if (isBinary(value)) return true;
  if (mayConvert && typeof value.toJSON === "function") return hasBinary(value.toJSON(), false);
  return (Array.isArray(value) ? value : Object.values(value)).some(item => hasBinary(item));
}
