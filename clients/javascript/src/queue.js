// A queue of messages that wait for their receipts.
//
// A *publication* is one call of publish() or publishBatch(), and an *entry* is one of its messages. Entries are sent in
// the order of their calls, as lines of POST /topics, and the broker answers them in that order. All entries that await
// an answer are on one request, the *carrier*, because two requests could overtake each other. While the carrier is an
// open request, further entries join it; otherwise they wait, and share the next request.
//
// A publication that is refused, aborted or out of time is over, and its unsent entries are skipped. Its other entries
// keep their places, so that the answers still match. After a failure, the unconfirmed entries return to the front.

/** @import * as api from "./api.js" */
/** @import {Brokers} from "./brokers.js" */
/** @import {After, Causes} from "./causes.js" */
/** @import {Exchange, Listener} from "./exchange.js" */
/** @import {Signal} from "./scope.js" */
import {Attempts} from "./attempts.js";
import {HearsayError, isTransient, refusal, unavailable} from "./errors.js";
import {OpenRequest} from "./open-request.js";
import {onAbort} from "./scope.js";
import {now, soon, Timer} from "./time.js";
import {encodeDuration} from "./wire.js";

// A browser reads no receipts while it sends, so a much larger request could block both sides.
const SENT_LINES_MAX = 1000;
const SENT_CHARACTERS = 256 * 1024;
const SURELY_SMALL_CHARACTERS = 8 * 1024;
const SMALLER_MS = 60_000; // how long requests stay smaller after a proxy has refused one for its size
const COPIES_WAIT_MS_MAX = 5000;
const NDJSON = {Accept: "application/x-ndjson", "Content-Type": "application/x-ndjson"};

/**
 * @typedef {object} Entry
 * @property {Publication} publication
 * @property {api.Draft} draft
 * @property {string} line from encodeDraft()
 * @property {string | undefined} key
 * @property {After | undefined} after what the line was sent with
 * @property {boolean} [isRetried] the line was refused with a cursor
 * @property {api.Receipt | undefined} receipt
 *
 * @typedef {object} Publication
 * @property {Entry[]} entries
 * @property {number} missing how many entries lack a receipt
 * @property {number} sent how many entries await an answer
 * @property {number} since the time of the call, or of its last receipt
 * @property {boolean} wasRefused a broker has refused an entry for the time being
 * @property {HearsayError | undefined} error ends the publication once its sent entries are answered
 * @property {(receipts: any) => void} resolve
 * @property {(error: unknown) => void} reject
 * @property {(() => void) | undefined} forgetSignal
 */

/** @param {api.Draft} draft */
export function waitsForCopies({acks}) {
  return acks !== undefined && acks !== 0 && acks !== 1;
}

export class Queue {
  #brokers;
  #causes;
  #attempts;
  #openRequest;
  #call;
  #copiesWaitMs;
  /** Those that are not over, oldest first. @type {Set<Publication>} */
  #publications = new Set();
  /** The entries from #waitingStart on are unsent. @type {Entry[]} */
  #waiting = [];
  #waitingStart = 0;
  /** @type {Entry[]} */
  #sent = [];
  #sentCharacters = 0;
  #smaller = {characters: SENT_CHARACTERS, until: 0};
  /** The entries that the carrier has refused for the time being. @type {Entry[]} */
  #refused = [];
  /** @type {Exchange | undefined} */
  #carrier;
  /**
   * "closing": the carrier gets no more lines, and is left once it has answered. "recovering": the pause after a failure.
   * @type {"sending" | "closing" | "recovering"}
   */
  #state = "sending";
  /** The last failure since a receipt arrived. @type {HearsayError | undefined} */
  #failure;
  /** The carrier has waited in vain for earlier messages, which its receipts' cursors now cover. */
  #lacksCauses = false;
  #isFlushDue = false;
  #receiptAt = 0;
  /** Runs until the first deadline or earlier, and keeps the process alive while there are publications. */
  #timer = new Timer(blockedMs => this.#expire(blockedMs));

  /** @param {Brokers} brokers @param {Causes} causes */
  constructor(brokers, causes) {
    this.#brokers = brokers;
    this.#causes = causes;
    this.#attempts = new Attempts(brokers);
    this.#attempts.keepsAlive = false;
    this.#attempts.pauseMsMax = Math.min(this.#attempts.pauseMsMax, brokers.timeout / 4);
    this.#openRequest = new OpenRequest(brokers, exchange => this.#isCarrying(exchange));
    // The broker has to report missing copies before the client gives up.
    this.#copiesWaitMs = Math.max(1, Math.min(COPIES_WAIT_MS_MAX, brokers.timeout / 2));
    const path = `/topics?timeout=${encodeDuration(this.#copiesWaitMs)}`;
    this.#call = {path, headers: NDJSON, readiness: "?for=publishes", isBackground: true};
  }

  /** @param {Publication} publication @param {Signal} [signal] */
  add(publication, signal) {
    if (this.#publications.size === 0) this.#timer.keepAlive(true);
    if (!this.#timer.isRunning) this.#timer.start(this.#brokers.timeout);
    this.#publications.add(publication);
    for (const entry of publication.entries) this.#waiting.push(entry);
    if (signal) publication.forgetSignal = onAbort(signal, () => this.#giveUp(publication, signal.reason));
    this.#flushSoon();
  }

  #flushSoon() {
    if (this.#isFlushDue || this.#waitingStart === this.#waiting.length) return;
    this.#isFlushDue = true;
    soon(() => {
      this.#isFlushDue = false;
      this.#flush();
    });
  }

  #flush() {
    const first = this.#peek();
    if (!first || this.#state !== "sending") return;
    const open = this.#openRequest.usable;
    const isContinuing = open !== undefined && open === this.#carrier;
    if (this.#sent.length > 0 && !isContinuing) return;
    const after = this.#causes.collect(this.#brokers.index, first.key !== undefined, isContinuing ? this : undefined);
    const body = this.#takeLines(after);
    if (!body) return;

    if (open || now() >= this.#smaller.until) this.#openRequest.prepare(this.#call, exchange => this.#listen(exchange));
    if (open) {
      this.#carrier = open;
      if (this.#openRequest.write(body)) this.#state = "closing";
    } else {
      const listener = this.#listen(() => exchange);
      /** @type {Exchange} */
      const exchange = this.#attempts.open({...this.#call, body}, listener, this.#brokers.timeout);
      this.#carrier = exchange;
    }
  }

  /** Returns the first unsent entry that is still wanted. */
  #peek() {
    for (; this.#waitingStart < this.#waiting.length; this.#waitingStart++) {
      const entry = this.#waiting[this.#waitingStart];
      if (this.#isWanted(entry)) return entry;
    }
    this.#waiting.length = this.#waitingStart = 0;
  }

  /** @param {Entry} entry */
  #isWanted({publication}) {
    return !publication.error && this.#publications.has(publication);
  }

  /** Moves as many entries as fit to #sent, and returns their lines. @param {After} [after] */
  #takeLines(after) {
    const charactersMax = now() < this.#smaller.until ? this.#smaller.characters : SENT_CHARACTERS;
    let body = "";
    for (let entry; (entry = this.#peek()) && this.#sent.length < SENT_LINES_MAX; after = undefined) {
      // A large message travels alone, so that a proxy that refuses its request fails no other caller.
      if (this.#sent.length > 0 && this.#sentCharacters + entry.line.length > charactersMax) break;
      body += entry.line;
      if (entry.key !== undefined) body += `,"key":${JSON.stringify(entry.key)}`;
      if (after) body += `,"after":${JSON.stringify(after.cursor)}`;
      const waitMs = waitsForCopies(entry.draft) ? (this.#deadlineOf(entry.publication) - now()) / 2 : Infinity;
      if (waitMs < 0.9 * this.#copiesWaitMs) body += `,"timeout":"${encodeDuration(Math.max(1, waitMs))}"`;
      body += "}\n";
      entry.after = after;
      entry.publication.sent++;
      this.#sent.push(entry);
      this.#sentCharacters += entry.line.length;
      this.#waitingStart++;
    }
    if (this.#waitingStart > this.#waiting.length / 2) {
      this.#waiting = this.#waiting.slice(this.#waitingStart);
      this.#waitingStart = 0;
    }
    return body;
  }

  /** @param {Exchange} exchange */
  #isCarrying(exchange) {
    return exchange === this.#carrier && this.#sent.length > 0;
  }

  /** A request that ends while it carries nothing is no failure. @param {() => Exchange} find @returns {Listener} */
  #listen(find) {
    return {
      onLines: lines => (this.#isCarrying(find()) ? this.#onAnswers(find(), lines) : find().close()),
      onEnd: error => {
        if (!this.#isCarrying(find())) return;
        this.#recover(find(), error ?? new HearsayError("unavailable", "the answer ended before the last receipt"));
      },
    };
  }

  /** @param {Exchange} carrier @param {any[]} answers */
  #onAnswers(carrier, answers) {
    const time = now();
    this.#sent.splice(0, answers.length).forEach((entry, index) => {
      const {publication} = entry;
      const answer = answers[index];
      this.#sentCharacters -= entry.line.length;
      publication.sent--;
      if (answer.code || answer.status === 202 || !answer.cursor) {
        this.#onRefusal(carrier, entry, answer);
      } else {
        entry.receipt = answer;
        publication.missing--;
        publication.since = this.#receiptAt = time;
        if (entry.after) this.#causes.forget(entry.after);
        if (answer.causal === false) this.#onLackingCauses(carrier);
        if (!this.#lacksCauses) this.#causes.written.set(this, answer.cursor);
      }
      if (publication.missing === 0) this.#end(publication);
      else if (publication.error && publication.sent === 0) this.#end(publication, publication.error);
    });
    if (this.#receiptAt === time) this.#attempts.reset();
    if (this.#sent.length > 0) return this.#flushSoon();
    if (this.#refused.length > 0) return void this.#recover(carrier, this.#failure);
    if (carrier === this.#openRequest.usable) carrier.expect(false);
    if (this.#state === "closing") this.#openRequest.end();
    this.#resume();
    this.#failure = undefined;
  }

  /** Later publishes should not wait again for the messages that the broker lacks. @param {Exchange} carrier */
  #onLackingCauses(carrier) {
    this.#causes.muteReaders(carrier.index);
    this.#causes.written.delete(this);
    this.#lacksCauses = true;
    this.#state = "closing";
  }

  /** @param {Exchange} carrier @param {Entry} entry @param {any} answer */
  #onRefusal(carrier, entry, answer) {
    const {draft, publication} = entry;
    if (answer.code === "not_stored" && entry.key && !draft.key) {
      entry.key = undefined; // the topic is live, so the message has to be sent without a key
      return void this.#waiting.push(entry);
    }
    if (answer.code === "bad_line" && entry.after && !entry.isRetried) {
      entry.isRetried = true;
      this.#causes.forget(entry.after); // the broker may have refused the cursor instead of the message
      return void this.#waiting.push(entry);
    }
    if (!answer.code && answer.status === 202) {
      const text = `only ${answer.copies} of the brokers confirmed ${answer.id}: repeat it with its key, or lower acks`;
      publication.error ??= new HearsayError("too_few_copies", text, {status: 202});
      this.#brokers.leave(carrier.index);
      this.#state = "closing";
      return;
    }
    const error = answer.code
      ? refusal({...answer, detail: `cannot publish to "${draft.topic}": ${answer.detail}`})
      : new HearsayError("unavailable", "the answer is not a receipt");
    if (!isTransient(error) && !(error.status === 401 && this.#brokers.canRenewLogin)) {
      publication.error ??= error;
      return;
    }
    publication.wasRefused = true;
    this.#refused.push(entry);
    this.#failure = error;
    this.#state = "closing";
  }

  /** Leaves the carrier, and returns its unconfirmed entries to the front of the queue. */
  #takeBack() {
    const entries = [...this.#refused, ...this.#sent];
    for (const {publication} of this.#sent) publication.sent--;
    for (const {publication} of entries) if (publication.error) this.#end(publication, publication.error);
    this.#waiting = [...entries, ...this.#waiting.slice(this.#waitingStart)].filter(entry => this.#isWanted(entry));
    this.#refused = [];
    this.#sent = [];
    this.#waitingStart = this.#sentCharacters = 0;
    this.#carrier?.abandon();
    this.#openRequest.end();
    return entries;
  }

  /** @param {Exchange} carrier @param {HearsayError | undefined} error */
  async #recover(carrier, error) {
    const isTooLarge = error?.status === 413 && this.#sent.length > 1;
    // A browser hides a refusal that lacks the headers for CORS, and nginx may close the connection before it is read.
    const mayBeTooLarge =
      carrier.status === 0 && this.#sent.length > 1 && this.#sentCharacters > SURELY_SMALL_CHARACTERS;
    if (isTooLarge || (mayBeTooLarge && this.#attempts.failures >= this.#brokers.urls.length))
      this.#smaller = {characters: this.#sentCharacters / 2, until: now() + SMALLER_MS};
    const entries = this.#takeBack();
    if (isTooLarge) return this.#resume(); // each message may fit by itself
    this.#failure = error;
    this.#state = "recovering";
    try {
      await this.#attempts.recover(error, carrier);
    } catch (/** @type {any} */ fatal) {
      // Each caller gets an error of its own, which lists its own messages.
      for (const {publication} of entries)
        if (this.#publications.has(publication))
          this.#end(publication, new HearsayError(fatal.code, fatal.message, fatal));
      this.#attempts.reset();
    }
    this.#resume();
  }

  #resume() {
    this.#state = "sending";
    this.#lacksCauses = false;
    this.#flushSoon();
  }

  /** Waiting behind messages that get their receipts does not use up the timeout. @param {Publication} publication */
  #deadlineOf({since, wasRefused}) {
    return Math.max(since, wasRefused ? 0 : this.#receiptAt) + this.#brokers.timeout;
  }

  /** @param {number} blockedMs */
  #expire(blockedMs) {
    if (blockedMs) return void this.#timer.start(Math.min(blockedMs, this.#brokers.timeout));
    const {urls, index, timeout} = this.#brokers;
    const url = urls[this.#carrier?.index ?? index];
    for (const publication of this.#publications) {
      const leftMs = this.#deadlineOf(publication) - now();
      if (leftMs > 0) return void this.#timer.start(leftMs);
      const problem = `${url}: ${this.#failure?.message ?? `no answer within ${timeout} ms`}`;
      this.#giveUp(publication, publication.error ?? unavailable(problem, this.#failure));
    }
  }

  /** @param {Publication} publication @param {unknown} reason */
  #giveUp(publication, reason) {
    this.#end(publication, reason ?? new Error("the publish was aborted"));
    if (publication.sent === 0 || !this.#carrier) return;
    // The caller's own timeout may end each attempt before the client notices a stall.
    this.#brokers.leave(this.#carrier.index);
    if (this.#sent.some(entry => this.#publications.has(entry.publication))) return;
    this.#takeBack();
    this.#resume();
  }

  /** @param {Publication} publication @param {unknown} [error] */
  #end(publication, error) {
    if (!this.#publications.delete(publication)) return;
    if (this.#publications.size === 0) this.#timer.keepAlive(false);
    publication.forgetSignal?.();
    if (!error) return publication.resolve(publication.entries);
    if (error instanceof HearsayError)
      error.unconfirmed = publication.entries.filter(entry => !entry.receipt).map(({draft, key}) => ({...draft, key}));
    publication.reject(error);
  }
}
