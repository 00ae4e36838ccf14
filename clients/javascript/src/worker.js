// Takes the jobs of a work group, extends their leases while they run, and reports their results.

/** @import * as api from "./api.js" */
/** @import {Brokers} from "./brokers.js" */
import {describe, FinalFailure, HearsayError, RetryLater} from "./errors.js";
import {Scope, sleep} from "./scope.js";
import {encodeDuration, encodeForm, Message} from "./wire.js";

const SLOW_MS = 1000; // a result that takes this long may have met a slow disk
const TAKE_WAIT_S = 10;
const LEASE_MS_MIN = 100;

/** @typedef {{id: string, lease_token: string}} Lease */

export class Worker {
  #brokers;
  #path;
  #handler;
  /** The group's lease, once a job has run long enough to need it. @type {number | undefined} */
  #leaseMs;

  /** @param {Brokers} brokers @param {string} group @param {(job: api.Job) => unknown} handler */
  constructor(brokers, group, handler) {
    if (typeof handler !== "function") throw new TypeError("pass the handler as the second argument");
    this.#brokers = brokers;
    this.#path = `/groups/${encodeURIComponent(group)}`;
    this.#handler = handler;
  }

  /** Runs until the signal aborts or a broker refuses, and waits for the last jobs. @param {api.WorkOptions} options */
  async run({concurrency = 1, signal, topic, start, lease, retry, attempts, orderedBy}) {
    if (!(concurrency >= 1)) throw new RangeError(`concurrency is ${concurrency}, but has to be at least 1`);
    [start, lease, retry] = [start, lease, retry].map(encodeDuration);
    const body = encodeForm({topic, start, lease, retry, attempts, ordered_by: orderedBy});
    const scope = new Scope(signal);
    const stop = scope.abort.bind(scope);
    if (body) await this.#declareGroup(body, scope.signal).catch(stop);
    await Promise.all(Array.from({length: concurrency}, () => this.#takeJobs(scope.signal).catch(stop)));
    if (!signal?.aborted) throw scope.signal.reason;
  }

  /** @param {string} body @param {AbortSignal} stopping */
  async #declareGroup(body, stopping) {
    const topic = (await this.#brokers.call({path: this.#path, body}, stopping))?.only_topic;
    const advice = "remove it first, or choose another name";
    if (topic)
      throw new HearsayError("other_topic", `this group has only the topic ${topic}: ${advice}`, {status: 409});
  }

  /** @param {AbortSignal} stopping */
  async #takeJobs(stopping) {
    const take = {path: `${this.#path}/take`, body: `wait=${TAKE_WAIT_S}`, waitMs: TAKE_WAIT_S * 1000};
    while (!stopping.aborted) {
      const answer = await this.#brokers.call(take, stopping);
      if (!answer) await this.#leaveUnfitBroker(stopping);
      for (const line of answer?.messages ?? []) await this.#runJob(line, stopping);
    }
  }

  /** @param {AbortSignal} stopping */
  async #leaveUnfitBroker(stopping) {
    await this.#brokers.leaveIfUnready(this.#brokers.index, stopping, undefined, "?for=jobs");
  }

  /** @param {any} line @param {AbortSignal} stopping */
  async #runJob(line, stopping) {
    const lease = {id: line.id, lease_token: line.lease_token};
    const wanted = new Scope(stopping);
    const running = new Scope();
    this.#keepLease(lease, running.signal).catch(error => {
      if (!running.signal.aborted) this.#leaseMs = undefined; // somebody may have shortened the lease
      wanted.abort(error);
    });
    const job = Object.assign(new Message(line), {attempt: line.attempt, signal: wanted.signal});
    const {verb, ...details} = await this.#handle(job).finally(() => running.abort());
    wanted.abort();
    const settlingBegan = performance.now();
    try {
      // Even after the loss of the lease, "done" may still count.
      const call = {path: `${this.#path}/${verb}`, body: encodeForm({...lease, ...details})};
      await this.#brokers.call(call, undefined, this.#brokers.timeout);
    } catch (error) {
      this.#leaseMs = undefined;
      this.#brokers.report(new Error(`job ${job.id} may run again: ${describe(error)}`));
    }
    if (performance.now() - settlingBegan >= SLOW_MS && !stopping.aborted) await this.#leaveUnfitBroker(stopping);
  }

  /** Runs the handler, and returns how to settle the job. @param {api.Job} job */
  async #handle(job) {
    try {
      await this.#handler(job);
      return {verb: "done"};
    } catch (cause) {
      if (cause instanceof RetryLater) return {verb: "later", delay: encodeDuration(cause.delay)};
      const isFinal = cause instanceof FinalFailure;
      if (job.signal.aborted && !isFinal) return {verb: "later", delay: "0s"};
      this.#brokers.report(new Error(`job ${job.id} has failed in attempt ${job.attempt}`, {cause}));
      return {verb: "fail", reason: describe(cause), final: Number(isFinal)};
    }
  }

  /** Extends the lease until `ended` aborts or the lease is lost. @param {Lease} lease @param {AbortSignal} ended */
  async #keepLease(lease, ended) {
    const extend = {path: `${this.#path}/extend`, body: encodeForm(lease)};
    for (;;) {
      await sleep((this.#leaseMs ?? LEASE_MS_MIN) / 3, ended);
      if (ended.aborted) return;
      await this.#brokers.call(extend, ended);
      this.#leaseMs ??= (await this.#brokers.call({path: this.#path}, ended)).lease_ms;
    }
  }
}
