// Takes the jobs of a work group, runs their handlers, and drains when it is stopped.
//
// A worker has `concurrency` slots. A job holds one from its take until its result is settled, and the one taker asks
// for as many jobs as there are free slots. An aborted take would strand the jobs of its answer, so takes are short, and
// a stop awaits the last one and gives its jobs back.

/** @import * as api from "./api.js" */
/** @import {Brokers} from "./brokers.js" */
import {Attempts} from "./attempts.js";
import {loadBuiltin} from "./builtin.js";
import {describe, describeWithType, FinalFailure, GroupRemoved, RetryLater} from "./errors.js";
import {declareGroup, encodeGroup} from "./groups.js";
import {Job, Lease} from "./job.js";
import {Keeper} from "./keeper.js";
import {onAbort, Scope, sleep} from "./scope.js";
import {Settler} from "./settler.js";
import {checkTimeout, now, soon, Timer} from "./time.js";
import {encodeDuration, encodeForm} from "./wire.js";

const TAKE_WAIT_S = 2;
const TAKE_LIMIT_MAX = 1000;
const DRAIN_MS = 2800; // how long a stopped worker waits for its brokers after its last handler
const GIVE_BACK_MS = 1200; // the same after stopTimeout; longer than the take of a worker with a short stopTimeout
const SLOW_MS = 1000; // a result that takes this long may have met a slow disk
const STARTING_MS = 10; // handlers that block for longer take turns with the extensions and results
const GIVE_BACK = "later&delay=0s";
const FOR_JOBS = "?for=jobs";

/** Returns HOST:PID, or nothing in a browser, and where the program may not ask for the host's name. */
async function nameProcess() {
  const {process} = /** @type {any} */ (globalThis);
  if (!process?.versions?.node) return undefined;
  try {
    return `${(await loadBuiltin("node:os")).hostname()}:${process.pid}`;
  } catch {
    return undefined;
  }
}

export class Worker {
  /** With this function, a job that exceeds its time counts as done. @type {((line: any, error: Error) => unknown) | undefined} */
  answerTimeout;
  #brokers;
  #path;
  #handler;
  #options;
  #settler;
  #keeper;
  /** Aborts at a stop, or with the error that ends the worker. */
  #stopping = new Scope();
  /** Aborts when the drain is over, and ends all requests. */
  #cutoff = new Scope();
  /** Aborts when the worker no longer waits for its last take. */
  #takeCutoff = new Scope(this.#cutoff);
  #stopTimer = new Timer(() => this.#giveAllBack());
  #busySlots = 0;
  #wasSlow = false;
  /** Wakes run() when a slot has become free. @type {((value?: unknown) => void) | undefined} */
  #wake;

  /** @param {Brokers} brokers @param {string} group @param {(job: api.Job) => unknown} handler @param {api.WorkOptions} options */
  constructor(brokers, group, handler, options) {
    if (typeof handler !== "function") throw new TypeError("pass the handler as the second argument");
    this.#brokers = brokers;
    this.#path = `/groups/${encodeURIComponent(group)}`;
    this.#handler = handler;
    this.#options = options;
    this.#settler = new Settler(brokers, this.#path, this.#cutoff);
    this.#keeper = new Keeper(brokers, this.#path, this.#settler, this.#cutoff);
  }

  /** Runs until the signal aborts or a broker refuses, and then drains. */
  async run() {
    const {concurrency = 1, signal, jobTimeout, stopTimeout} = this.#options;
    if (!(concurrency >= 1)) throw new RangeError(`concurrency is ${concurrency}, but has to be at least 1`);
    if (jobTimeout !== undefined) checkTimeout(jobTimeout, "jobTimeout");
    if (stopTimeout !== undefined && stopTimeout !== 0) checkTimeout(stopTimeout, "stopTimeout");
    const forget = onAbort(signal, () => this.#stop(signal?.reason));
    await this.#takeJobs(Math.floor(concurrency)).catch(error => this.#stop(error));
    while (this.#busySlots > 0) await new Promise(resolve => (this.#wake = resolve));
    await this.#keeper.learning;
    forget();
    this.#stopTimer.stop();
    this.#keeper.stop();
    this.#cutoff.abort();
    if (!signal?.aborted) throw this.#stopping.reason;
  }

  /** @param {number} slots */
  async #takeJobs(slots) {
    const brokers = this.#brokers;
    const stopping = this.#stopping;
    const form = encodeGroup(this.#options);
    const waitS = (this.#options.stopTimeout ?? Infinity) < TAKE_WAIT_S * 1000 ? 1 : TAKE_WAIT_S;
    const attempts = new Attempts(brokers, stopping);
    /** The broker that last had the group, and whether no request has failed since. */
    let known = {index: -1, isCurrent: false};
    const declare = async () => {
      const declaring = new Attempts(brokers, stopping);
      await declareGroup(declaring, this.#path, form);
      known = {index: declaring.exchange?.index ?? -1, isCurrent: true};
      attempts.reset();
    };
    if (form) await declare();
    const worker = brokers.workerName ?? (await nameProcess());
    const fixedFields = encodeForm({wait: waitS, worker: worker || undefined});

    while (!stopping.aborted) {
      if (this.#busySlots >= slots) {
        await new Promise(resolve => (this.#wake = resolve));
        continue;
      }
      const {index} = attempts;
      const body = `${fixedFields}&limit=${Math.min(slots - this.#busySlots, TAKE_LIMIT_MAX)}`;
      let answer;
      try {
        answer = await attempts.ask(
          {path: `${this.#path}/take`, body, waitMs: waitS * 1000, readiness: FOR_JOBS},
          this.#takeCutoff,
        );
      } catch (/** @type {any} */ error) {
        if (error instanceof GroupRemoved) throw error;
        const lacksGroup = error?.code === "no_group";
        const canDeclare = lacksGroup && Boolean(this.#options.topic);
        // A broker that had the group has removed it. A worker that cannot declare it waits for that broker's word.
        if (lacksGroup && index === known.index && (known.isCurrent || !canDeclare)) throw error;
        known.isCurrent = false;
        attempts.waitsForGroup = known.index >= 0;
        await (canDeclare ? declare() : attempts.recover(error));
        continue;
      }
      if (attempts.index !== brokers.index) brokers.index = index; // the search for the group has ended here
      known = {index, isCurrent: true};
      attempts.reset();
      await this.#startJobs(answer?.messages ?? []);
      if (!answer || this.#wasSlow) await brokers.leaveIfUnready(brokers.index, stopping, {query: FOR_JOBS});
      this.#wasSlow = false;
    }
  }

  /** @param {any[]} lines */
  async #startJobs(lines) {
    let yieldedAt = now();
    const leases = lines.map(line => new Lease(line, yieldedAt));
    this.#busySlots += leases.length;
    for (const lease of leases) this.#keeper.add(lease);
    for (const lease of leases) {
      if (lease !== leases[0] && now() - yieldedAt > STARTING_MS) {
        await sleep(1);
        await new Promise(resolve => soon(() => resolve(undefined)));
        yieldedAt = now();
      }
      if (this.#keeper.hasLapsed(lease)) lease.abort();
      if (this.#stopping.aborted || lease.isAborted) this.#settle(lease, GIVE_BACK);
      else this.#runJob(lease);
    }
  }

  /** @param {Lease} lease */
  async #runJob(lease) {
    const {jobTimeout} = this.#options;
    lease.state = "running";
    if (jobTimeout !== undefined) lease.timeLimit = new Timer(() => this.#onJobTimeout(lease)).start(jobTimeout);
    try {
      const job = new Job(lease, this.#stopping);
      await this.#handler(/** @type {Job & api.Job} */ (job));
      this.#settle(lease, "done");
    } catch (cause) {
      if (lease.state === "running") this.#settle(lease, this.#judge(lease, cause));
    }
  }

  /** Nothing can end a handler, so it loses its slot and its result. @param {Lease} lease */
  #onJobTimeout(lease) {
    const error = new Error(`the job has run for longer than its jobTimeout of ${this.#options.jobTimeout} ms`);
    error.name = "TimeoutError";
    lease.abort(error);
    const failure = this.#fail(lease, error);
    this.#settle(lease, this.answerTimeout ? "done" : failure);
    this.answerTimeout?.(lease.line, error);
  }

  /** Returns how to settle a job whose handler has thrown. @param {Lease} lease @param {unknown} cause */
  #judge(lease, cause) {
    try {
      if (cause instanceof FinalFailure) return `${this.#fail(lease, cause)}&final=1`;
      if (cause instanceof RetryLater)
        return cause.delay === undefined ? "later" : `later&${encodeForm({delay: encodeDuration(cause.delay)})}`;
    } catch {
      // A revoked Proxy throws even when it is examined. It is an ordinary failure.
    }
    if (!lease.isAborted) return this.#fail(lease, cause);
    if (!lease.isCauseOf(cause))
      this.#brokers.report(new Error(`job ${lease.line.id} has failed, and goes back`, {cause}));
    return GIVE_BACK;
  }

  /** @param {Lease} lease @param {unknown} cause */
  #fail({line}, cause) {
    this.#brokers.report(new Error(`job ${line.id} has failed in attempt ${line.attempt}`, {cause}));
    return `fail&${encodeForm({reason: describeWithType(cause)})}`;
  }

  /** Even after the loss of its lease, a job's result may still count. @param {Lease} lease @param {string} action */
  #settle(lease, action) {
    if (lease.state === "over") return;
    const {id, lease_token: token} = lease.line;
    const sentAt = now();
    this.#keeper.remove(lease);
    lease.state = "over";
    lease.timeLimit?.stop();
    lease.abort();
    this.#limitDrain();
    const onResult = (/** @type {any} */ error) => {
      if (error?.code === "bad_parameter" && action.startsWith("later&") && action !== GIVE_BACK) {
        action = this.#fail(lease, new RangeError(`the delay of RetryLater is invalid: ${error.message}`));
        return this.#settler.add(action, {id, token, onResult});
      }
      if (error) this.#brokers.report(new Error(`job ${id} may run again: ${describe(error)}`));
      if (error) this.#keeper.doubt();
      this.#wasSlow ||= now() - sentAt >= SLOW_MS;
      this.#busySlots--;
      this.#wake?.();
    };
    this.#settler.add(action, {id, token, onResult});
  }

  /** @param {unknown} reason */
  #stop(reason) {
    if (this.#stopping.aborted) return;
    const {stopTimeout} = this.#options;
    this.#stopping.abort(reason);
    if (stopTimeout !== undefined) this.#stopTimer.start(stopTimeout);
    for (const lease of this.#keeper.leases) lease.abort(reason);
    this.#limitDrain();
    this.#wake?.();
  }

  /** With a stopTimeout, the results may use the rest of that time to reach a broker. */
  #limitDrain() {
    if (!this.#stopping.aborted || this.#keeper.leases.size > 0) return;
    this.#takeCutoff.limit(DRAIN_MS);
    if (this.#options.stopTimeout !== undefined) return;
    this.#settler.timeout = Math.min(this.#settler.timeout, DRAIN_MS);
    this.#cutoff.limit(DRAIN_MS);
  }

  #giveAllBack() {
    this.#cutoff.limit(GIVE_BACK_MS);
    for (const lease of this.#keeper.leases) this.#settle(lease, GIVE_BACK);
  }
}
