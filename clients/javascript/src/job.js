// A job as its handler sees it, and the worker's record of it.

/** @import * as api from "./api.js" */
/** @import {Scope} from "./scope.js" */
/** @import {Timer} from "./time.js" */
import {Message} from "./wire.js";

export class Lease {
  /** @type {"taken" | "running" | "over"} */
  state = "taken";
  isExtending = false;
  /** The handler is no longer wanted: the worker stops, the lease is lost, or the job is over. */
  isAborted = false;
  /** @type {Timer | undefined} */
  timeLimit;
  /** @type {unknown} */
  #reason;
  /** Few handlers ask for their signal, and it would cost more than the rest of a job. @type {AbortController | undefined} */
  #controller;

  /** @param {any} line @param {number} takenAt */
  constructor(line, takenAt) {
    this.line = line;
    this.renewedAt = takenAt;
  }

  get signal() {
    this.#controller ??= new AbortController();
    if (this.isAborted) this.#controller.abort(this.#reason);
    return this.#controller.signal;
  }

  /** @param {unknown} [reason] */
  abort(reason) {
    if (this.isAborted) return;
    this.isAborted = true;
    this.#reason = reason;
    this.#controller?.abort(reason);
  }
}

/** @implements {Omit<api.Job, "signal">} */
export class Job extends Message {
  #lease;
  #stopping;

  /** An own property, so that a copy such as `{...job}` has the signal, too. @type {PropertyDescriptor & ThisType<Job>} */
  static #signal = {
    enumerable: true,
    configurable: true,
    get() {
      return this.#lease.signal;
    },
    set(value) {
      Object.defineProperty(this, "signal", {value, writable: true});
    },
  };

  /** @param {Lease} lease @param {Scope} stopping */
  constructor(lease, stopping) {
    super(lease.line);
    this.#lease = lease;
    this.#stopping = stopping;
    this.attempt = lease.line.attempt;
    Object.defineProperty(this, "signal", Job.#signal);
  }

  get stopping() {
    return this.#stopping.aborted;
  }
}
