// Lists, looks up and changes single jobs, and reads a message by its id.

/** @import * as api from "./api.js" */
/** @import {Brokers} from "./brokers.js" */
/** @import {Call} from "./exchange.js" */
import {Attempts} from "./attempts.js";
import {HearsayError} from "./errors.js";
import {pathOfGroup} from "./groups.js";
import {encodeForm, Message} from "./wire.js";

const PAGE_JOBS = 200;
const IDS_MAX = 1000;
const CHANGE_WAIT_MS = 3000; // a broker waits this long for the others to learn of a change
const LOOKUP_MS = 30; // a busy broker on a small machine may need this long to find one job

/** @param {string} [text] */
const decodeTime = text => (text ? new Date(text) : undefined);

/** @implements {api.JobInfo} */
class JobInfo extends Message {
  /** @param {any} line a job as the broker sends it */
  constructor(line) {
    super(line);
    this.state = line.state;
    this.attempt = line.attempt;
    this.worker = line.worker;
    this.broker = line.broker;
    this.leasedAt = decodeTime(line.leased_at);
    this.leaseEnds = decodeTime(line.lease_ends);
    this.nextAttempt = decodeTime(line.next_attempt);
    this.reason = line.reason;
    this.failedAt = decodeTime(line.failed_at);
    this.letterId = line.letter_id;
    this.retryOf = line.retry_of;
    this.wholeBytes = line.whole_bytes;
    this.partial = Boolean(line.partial);
  }

  /** @override */
  json() {
    if (!this.wholeBytes) return super.json();
    const problem = `the body of the job ${this.id} has only the start of its ${this.wholeBytes} bytes`;
    throw new SyntaxError(`${problem}: message(job.letterId ?? job.id) returns all of it`);
  }
}

/** An id becomes part of a path or of a list, where other characters would change the request. @param {unknown} id */
function checkId(id) {
  if (typeof id === "string" && /^[0-9A-Za-z-]+$/.test(id)) return id;
  throw new TypeError(`${JSON.stringify(id)} is not the id of a message: pass one such as "5f0c6a1b2d3e4f50-17"`);
}

/** @param {unknown} cause */
function olderBroker(cause) {
  const problem = "the broker runs release 0.5.0 or earlier, which lacks this call";
  return new HearsayError("older_broker", `${problem}: upgrade it`, {status: 404, cause});
}

class JobAttempts extends Attempts {
  /** The group's limits are the same at every broker. @override @param {any} error */
  async recover(error) {
    if (error?.code === "too_many") throw error;
    return super.recover(error);
  }
}

export class JobCalls {
  #brokers;
  #signal;

  /** @param {Brokers} brokers @param {AbortSignal} [signal] */
  constructor(brokers, signal) {
    this.#brokers = brokers;
    this.#signal = signal;
  }

  /**
   * Any broker can continue the list, so each page is a call of its own.
   * @param {string} group @param {api.JobsOptions} options @returns {AsyncGenerator<api.JobInfo, void>}
   */
  async *list(group, {state, contains}) {
    /** @type {string | undefined} */
    let page;
    do {
      let answer;
      try {
        answer = await this.#readBelowGroup(group, `/jobs?${encodeForm({state, contains, limit: PAGE_JOBS, page})}`);
      } catch (error) {
        if (this.#signal?.aborted) return;
        throw error;
      }
      for (const line of answer.jobs) {
        if (this.#signal?.aborted) return;
        yield new JobInfo({...line, partial: answer.partial});
      }
      page = answer.next;
    } while (page);
  }

  /** @param {string} group @param {string} id */
  async readJob(group, id) {
    return new JobInfo(await this.#readBelowGroup(group, `/jobs/${checkId(id)}`));
  }

  /** @param {string} id */
  async readMessage(id) {
    return new Message(await this.#send({path: `/messages/${checkId(id)}`}));
  }

  /** @param {string} group @param {"cancel" | "retry" | "discard"} verb @param {string | Iterable<string>} ids */
  async change(group, verb, ids) {
    const path = `${pathOfGroup(group)}/${verb}`;
    const checked = typeof ids === "object" ? Array.from(ids, checkId) : [checkId(ids)];
    /** @type {api.JobChange[]} */
    const changes = [];
    for (let first = 0; first < checked.length; first += IDS_MAX) {
      const chosen = checked.slice(first, first + IDS_MAX);
      const waitMs = CHANGE_WAIT_MS + LOOKUP_MS * chosen.length;
      const {jobs} = await this.#send({path, body: `id=${chosen.join(",")}`, waitMs});
      for (const job of jobs) changes.push({id: job.id, was: job.was, changed: job.changed, newId: job.new_id});
    }
    return changes;
  }

  /**
   * A broker that is busy with many letters keeps the call, since a second broker would retry some of them twice.
   * @param {string} group @param {"retry-dead" | "discard-dead"} verb
   */
  changeAllDead(group, verb) {
    return this.#send({path: `${pathOfGroup(group)}/${verb}`, body: "", waitMs: this.#brokers.timeout});
  }

  /** @param {Call} call */
  async #send(call) {
    try {
      return await new JobAttempts(this.#brokers, this.#signal, this.#brokers.timeout).call(call);
    } catch (/** @type {any} */ error) {
      throw error?.code === "not_found" ? olderBroker(error) : error;
    }
  }

  /**
   * Brokers up to 0.5.0 take "NAME/jobs" for the name of a group, and answer no_group although NAME exists.
   * @param {string} group @param {string} rest
   */
  async #readBelowGroup(group, rest) {
    const path = pathOfGroup(group);
    // The group may have been created right after the first attempt.
    for (let isGroupKnown = false; ; isGroupKnown = true) {
      try {
        return await this.#send({path: path + rest});
      } catch (/** @type {any} */ error) {
        if (error?.code !== "no_group") throw error;
        if (isGroupKnown) throw olderBroker(error);
      }
      await this.#send({path});
    }
  }
}
