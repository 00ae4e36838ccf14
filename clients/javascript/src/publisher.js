// Publishes messages as lines of POST /topics, and repeats the lines that have no receipt.

/** @import * as api from "./api.js" */
/** @import {Brokers} from "./brokers.js" */
import {Attempts} from "./brokers.js";
import {HearsayError, isTransient, refusal} from "./errors.js";
import {encodeDraft, encodeDuration, randomId} from "./wire.js";

// A browser reads no receipts while it sends, so a much larger request could block both sides.
const REQUEST_LINES_MAX = 1000;
const REQUEST_CHARACTERS = 256 * 1024;
const COPIES_WAIT_MS_MAX = 5000;

/** @typedef {{draft: api.Draft, key?: string, receipt?: api.Receipt}} Entry */

export class Publisher {
  #brokers;
  #keyPrefix = randomId();
  #keyCount = 0;
  /** The cursor of the last receipt keeps the next message in order at another broker. @type {string | undefined} */
  #after;

  /** @param {Brokers} brokers */
  constructor(brokers) {
    this.#brokers = brokers;
  }

  /** @param {Iterable<api.Draft>} drafts @param {AbortSignal} [signal] */
  async publish(drafts, signal) {
    /** @type {Entry[]} */
    const entries = Array.from(drafts, draft => ({draft, key: draft.key ?? this.#makeKey(draft)}));
    const attempts = new Attempts(this.#brokers, signal, this.#brokers.timeout);
    try {
      for (let at = 0; at < entries.length; at += REQUEST_LINES_MAX) {
        let open = entries.slice(at, at + REQUEST_LINES_MAX);
        while (open.length > 0) {
          await this.#send(open, attempts).catch(error => attempts.recover(error));
          open = open.filter(entry => !entry.receipt);
        }
      }
    } catch (error) {
      if (error instanceof HearsayError) {
        this.#after = undefined; // the broker may have refused this very cursor
        error.unconfirmed = entries.filter(entry => !entry.receipt).map(({draft, key}) => ({...draft, key}));
      } else if (signal?.aborted) {
        attempts.leaveBroker(); // the caller's timeout may end each attempt before the client notices a stall
      }
      throw error;
    }
    return entries.map(entry => /** @type {api.Receipt} */ (entry.receipt));
  }

  /** A delayed message cannot have a key, and with one, `acks: 0` would wait for the disk. @param {api.Draft} draft */
  #makeKey({delay, acks}) {
    return delay || acks === 0 ? undefined : this.#keyPrefix + this.#keyCount++;
  }

  /** Sends as many entries as fit into one request. @param {Entry[]} entries @param {Attempts} attempts */
  async #send(entries, attempts) {
    let body = "";
    let sent = 0;
    for (; sent < entries.length && body.length < REQUEST_CHARACTERS; sent++) {
      const {draft, key} = entries[sent];
      body += encodeDraft(draft, key, sent === 0 && key ? this.#after : undefined);
    }
    const errors = [];
    let answered = 0;
    // The broker has to report missing copies before the client gives up.
    const wait = encodeDuration(Math.max(1, Math.min(COPIES_WAIT_MS_MAX, (attempts.deadline - performance.now()) / 2)));
    for await (const answers of attempts.send({path: `/topics?timeout=${wait}`, body, type: "application/x-ndjson"})) {
      for (const answer of answers.slice(0, sent - answered)) {
        const error = this.#record(entries[answered++], answer);
        if (error) errors.push(error);
      }
    }
    if (answered < sent) errors.push(new HearsayError("unavailable", "the answer ended before the last receipt"));
    if (errors.length > 0) throw errors.find(error => !isTransient(error)) ?? errors[0];
    attempts.reset();
    // If the broker has waited in vain for the previous message, later publishes should not wait for it again.
    this.#after = entries[0].receipt?.causal === false ? undefined : (entries[sent - 1].receipt?.cursor ?? this.#after);
  }

  /** Applies an answer to its entry, and returns any error. @param {Entry} entry @param {any} answer */
  #record(entry, answer) {
    if (answer.code === "not_stored" && entry.key && !entry.draft.key) {
      entry.key = undefined; // the topic is live, so the message has to be sent without a key
    } else if (answer.code) {
      return refusal({...answer, detail: `cannot publish to "${entry.draft.topic}": ${answer.detail}`});
    } else if (answer.status === 202) {
      const text = `only ${answer.copies} of the brokers confirmed ${answer.id}: repeat it with its key, or lower acks`;
      return new HearsayError("too_few_copies", text, {status: 202});
    } else if (!answer.cursor) {
      return new HearsayError("unavailable", "the answer is not a receipt");
    } else {
      entry.receipt = answer;
    }
  }
}
