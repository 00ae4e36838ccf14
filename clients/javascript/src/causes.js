// What a client's next message has to come after: all that the client has published and read.
//
// Any request may reach another broker, after a failover or behind a proxy. That broker waits up to a second for the
// messages that the cursor in `after` covers. A receipt's cursor covers the `after` of its publish, so each cursor has
// to be passed on only until a receipt confirms it.

import {mergeCursors} from "./cursor.js";
import {now} from "./time.js";

const READERS_MAX = 16;
const MUTE_MS = 30_000;

/** @typedef {{cursor: string, parts: [source: object, cursor: string][]}} After */

export class Causes {
  /** The cursor of each queue's last receipt. @type {Map<object, string>} */
  written = new Map();
  /** The cursor of each reader's last message. @type {Map<object, string>} */
  #read = new Map();
  /** The broker that has waited in vain for a reader's cursor, and the end of the time for which it is spared that. */
  #muted = {index: -1, until: 0};

  /** @param {object} reader @param {string | undefined} cursor */
  noteRead(reader, cursor) {
    if (cursor) this.#read.set(reader, cursor);
    if (this.#read.size > READERS_MAX) this.#read = new Map([[{}, mergeCursors([...this.#read.values()])]]);
  }

  /**
   * Returns what the next line to this broker has to come after.
   * @param {number} index @param {boolean} hasKey a message without a key does not wait for earlier publishes
   * @param {object} [coveredQueue] the queue whose last receipt came over the same request
   * @returns {After | undefined}
   */
  collect(index, hasKey, coveredQueue) {
    const parts = [];
    for (const part of this.written) if (hasKey && part[0] !== coveredQueue) parts.push(part);
    if (this.#read.size > 0 && (index !== this.#muted.index || now() > this.#muted.until)) parts.push(...this.#read);
    return parts.length > 0 ? {cursor: mergeCursors(parts.map(part => part[1])), parts} : undefined;
  }

  /** Forgets the cursors that a broker has confirmed or refused, unless they have moved on. @param {After} after */
  forget({parts}) {
    for (const [source, cursor] of parts)
      for (const cursors of [this.written, this.#read]) if (cursors.get(source) === cursor) cursors.delete(source);
  }

  /**
   * A reader's cursors go on covering the messages of a lost broker, and each publish would wait for them again.
   * @param {number} index
   */
  muteReaders(index) {
    this.#muted = {index, until: now() + MUTE_MS};
  }
}
