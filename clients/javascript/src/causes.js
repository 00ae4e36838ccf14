// What a client's next message has to come after: its last publish, and the last message that it has read.
//
// Any request may reach another broker, after a failover or behind a proxy. That broker waits up to a second for the
// messages that a cursor in `after` covers. A receipt's cursor covers the `after` of its publish, so each cursor has to
// be passed on only until a receipt confirms it.

import {now} from "./time.js";

const MUTE_MS = 30_000;

export class Causes {
  /** The cursor of the last receipt. @type {string | undefined} */
  #receipt;
  /** The request that brought it, whose further lines are in order anyway. @type {object | undefined} */
  #request;
  /** The cursor of the message that was read last, until a receipt covers it. @type {string | undefined} */
  read;
  /** @type {object | undefined} */
  #reader;
  #lamport = 0;
  /** The broker that has waited in vain for a reader's cursor, and the end of the time for which it is spared that. */
  #muted = {index: -1, until: 0};

  /**
   * A line has room for one cursor. Among several readers, that of the latest message is kept, so that a reader of old
   * messages does not displace one that is up to date.
   * @param {object} reader @param {string | undefined} cursor @param {number} lamport
   */
  noteRead(reader, cursor, lamport) {
    if (this.read && reader !== this.#reader && lamport < this.#lamport) return;
    this.read = cursor;
    this.#reader = reader;
    this.#lamport = lamport;
  }

  /** @param {object} request @param {string | undefined} cursor */
  noteReceipt(request, cursor) {
    this.#receipt = cursor;
    this.#request = request;
  }

  /** Notes that a broker has confirmed a line with this `after`. @param {string} after @param {number} index */
  notePassed(after, index, isCausal = true) {
    if (after !== this.read) return;
    this.read = undefined;
    // A reader's cursor goes on covering the messages of a lost broker, and each publish would wait for them again.
    if (!isCausal) this.#muted = {index, until: now() + MUTE_MS};
  }

  /**
   * Returns the cursors for the next line of a request to this broker.
   * @param {object | undefined} request @param {number} index @param {boolean} hasKey
   */
  list(request, index, hasKey) {
    const cursors = [];
    if (this.#receipt && hasKey && request !== this.#request) cursors.push(this.#receipt);
    if (this.read && (index !== this.#muted.index || now() > this.#muted.until)) cursors.push(this.read);
    return cursors;
  }

  /** Forgets both cursors, because a broker may have refused one of them. */
  clear() {
    this.#receipt = this.read = undefined;
  }
}
