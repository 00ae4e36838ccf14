// Gives messages their keys, and puts them into the queue for their `acks`. Receipts come in order, so in a single
// queue, a message that waits for copies would hold up those that do not.

/** @import * as api from "./api.js" */
/** @import {Brokers} from "./brokers.js" */
/** @import {Causes} from "./causes.js" */
/** @import {Publication} from "./queue.js" */
/** @import {Signal} from "./scope.js" */
import {Queue, waitsForCopies} from "./queue.js";
import {checkSignal} from "./scope.js";
import {now} from "./time.js";
import {encodeDraft, randomId} from "./wire.js";

const VALID_ACKS = /^(\d|1[0-6]|majority|all)$/;

export class Publisher {
  #brokers;
  #causes;
  /** @type {Map<unknown, Queue>} */
  #queues = new Map();
  #keyPrefix = randomId();
  #keyCount = 0;

  /** @param {Brokers} brokers @param {Causes} causes */
  constructor(brokers, causes) {
    this.#brokers = brokers;
    this.#causes = causes;
  }

  /** @param {api.Draft} draft @param {Signal} [signal] @returns {Promise<api.Receipt>} */
  publish(draft, signal) {
    return new Promise((resolve, reject) => this.#add([draft], signal, entries => resolve(entries[0].receipt), reject));
  }

  /** @param {api.Draft[]} drafts @param {Signal} [signal] @returns {Promise<api.Receipt[]>} */
  publishBatch(drafts, signal) {
    return new Promise((resolve, reject) => {
      if (drafts.length === 0) return resolve([]);
      this.#add(drafts, signal, entries => resolve(entries.map(entry => entry.receipt)), reject);
    });
  }

  /**
   * Encodes the drafts at once, so the caller may change their bodies afterwards.
   * @param {api.Draft[]} drafts @param {Signal | undefined} signal
   * @param {(entries: {receipt: api.Receipt}[]) => void} resolve @param {(error: unknown) => void} reject
   */
  #add(drafts, signal, resolve, reject) {
    checkSignal(signal);
    /** @type {Publication} */
    const publication = {
      entries: [],
      missing: drafts.length,
      sent: 0,
      since: 0,
      wasRefused: false,
      error: undefined,
      resolve,
      reject,
      forgetSignal: undefined,
    };
    publication.entries = drafts.map(draft => {
      const key = draft.key ?? this.#makeKey(draft);
      return {publication, draft, line: encodeDraft(draft), key, after: undefined, receipt: undefined};
    });
    publication.since = now();
    // A batch stays in one queue, which keeps it in order.
    this.#findQueue((drafts.find(waitsForCopies) ?? drafts[0]).acks ?? 1).add(publication, signal);
  }

  /** A delayed message cannot have a key, and with one, `acks: 0` would wait for the disk. @param {api.Draft} draft */
  #makeKey({delay, acks}) {
    return delay || acks === 0 ? undefined : this.#keyPrefix + this.#keyCount++;
  }

  /** The broker refuses an invalid value, which therefore needs no queue of its own. @param {unknown} acks */
  #findQueue(acks) {
    const name = acks !== 1 && VALID_ACKS.test(String(acks)) ? String(acks) : "1";
    const queue = this.#queues.get(name) ?? new Queue(this.#brokers, this.#causes);
    this.#queues.set(name, queue);
    return queue;
  }
}
