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

  /** Returns true if a handler has thrown this error because of the signal. @param {any} error */
  isCauseOf(error) {
    try {
      return error === this.signal.reason || error?.name === "AbortError";
    } catch {
      return false;
    }
  }
}

const STATE = Symbol("state"); // unlike a private field, it can be read through a Proxy

/**
 * Describes a property that is computed until the program assigns to it.
 * @param {string} name @param {(state: {lease: Lease, stopping: Scope}) => unknown} read
 * @returns {PropertyDescriptor & ThisType<any>}
 */
function describeComputed(name, read) {
  return {
    enumerable: true,
    configurable: true,
    get() {
      return read(this[STATE]);
    },
    set(value) {
      Object.defineProperty(this, name, {value, writable: true, enumerable: true});
    },
  };
}

const SIGNAL = describeComputed("signal", ({lease}) => lease.signal);

/** @implements {Omit<api.Job, "signal">} */
export class Job extends Message {
  /** @param {Lease} lease @param {Scope} stopping */
  constructor(lease, stopping) {
    super(lease.line);
    this.attempt = lease.line.attempt;
    Object.defineProperty(this, STATE, {value: {lease, stopping}});
    Object.defineProperty(this, "signal", SIGNAL); // an own property, so that a copy such as `{...job}` has it, too
  }
}

Object.defineProperty(Job.prototype, "stopping", {
  ...describeComputed("stopping", ({stopping}) => stopping.aborted),
  enumerable: false,
});
