// Extends the leases of the jobs that a worker holds, three times in each period of the group's lease.

/** @import {Brokers} from "./brokers.js" */
/** @import {Lease} from "./job.js" */
/** @import {Scope} from "./scope.js" */
/** @import {Settler} from "./settler.js" */
import {Attempts} from "./attempts.js";
import {HearsayError} from "./errors.js";
import {now, Timer} from "./time.js";

const LEASE_MS_MIN = 100;

export class Keeper {
  /** The jobs that are not over. @type {Set<Lease>} */
  leases = new Set();
  /** Resolves when the keeper knows the group's lease, or has failed to learn it. @type {Promise<void> | undefined} */
  learning;
  #brokers;
  #path;
  #settler;
  #cutoff;
  /** The group's lease, once a job has run long enough to need it. @type {number | undefined} */
  #leaseMs;
  /** It also keeps the process alive while a handler waits for something that does not. */
  #timer = new Timer(() => this.#extendAll());
  #dueAt = Infinity;

  /** @param {Brokers} brokers @param {string} path @param {Settler} settler @param {Scope} cutoff */
  constructor(brokers, path, settler, cutoff) {
    this.#brokers = brokers;
    this.#path = path;
    this.#settler = settler;
    this.#cutoff = cutoff;
  }

  /** @param {Lease} lease */
  add(lease) {
    this.leases.add(lease);
    if (!this.#timer.isRunning) this.#schedule();
  }

  /** @param {Lease} lease */
  remove(lease) {
    this.#checkBlocking(lease);
    this.leases.delete(lease);
  }

  /** Returns true if the job may have gone to another worker. @param {Lease} lease */
  hasLapsed(lease) {
    return now() - lease.renewedAt > (this.#leaseMs ?? Infinity);
  }

  /** Makes the keeper ask for the group's lease again, since somebody may have shortened it. */
  doubt() {
    if (this.#leaseMs === undefined) return;
    this.#leaseMs = this.learning = undefined;
    if (this.#timer.isRunning) this.#schedule();
  }

  stop() {
    this.#timer.stop();
  }

  #schedule() {
    if (!this.#cutoff.aborted) this.#dueAt = this.#timer.start((this.#leaseMs ?? LEASE_MS_MIN) / 3).dueAt;
  }

  #extendAll() {
    if (this.leases.size === 0) return;
    const sentAt = now();
    this.#learn();
    for (const lease of this.leases) {
      this.#checkBlocking(lease);
      if (lease.isExtending) continue;
      lease.isExtending = true;
      const onResult = (/** @type {any} */ error) => this.#onExtended(lease, sentAt, error);
      this.#settler.add("extend", {id: lease.line.id, token: lease.line.lease_token, onResult});
    }
    this.#schedule();
  }

  /** @param {Lease} lease @param {number} sentAt @param {any} error */
  #onExtended(lease, sentAt, error) {
    if (!error) lease.renewedAt = sentAt;
    // While no broker answers, the lease may still hold. A lost lease stays `isExtending`, and is not asked for again.
    if (!error || error.code === "unavailable" || error.code === "no_group") lease.isExtending = false;
    if (!error || error.code === "unavailable" || lease.state === "over") return;
    lease.abort(error);
    this.doubt();
  }

  #learn() {
    return (this.learning ??= new Attempts(this.#brokers, this.#cutoff, this.#brokers.timeout)
      .call({path: this.#path})
      .then(
        group => {
          this.#leaseMs = Math.max(LEASE_MS_MIN, Number(group?.lease_ms) || 0);
        },
        () => void (this.learning = undefined),
      ));
  }

  /** An overdue timer shows that the event loop was blocked, and that no extension could be sent. @param {Lease} lease */
  #checkBlocking(lease) {
    const time = now();
    const unextendedMs = time - lease.renewedAt;
    const isSuspect = unextendedMs > (this.#leaseMs ?? LEASE_MS_MIN) && time - this.#dueAt > unextendedMs / 3;
    if (!isSuspect || lease.state === "taken") return;
    this.#dueAt = Infinity; // one warning is enough for all jobs
    this.#learn().then(() => {
      if (this.#leaseMs === undefined || unextendedMs <= this.#leaseMs) return;
      const text =
        `the event loop was blocked, so the lease of job ${lease.line.id} was not extended for ${Math.round(unextendedMs)} ms. ` +
        `It lasts ${this.#leaseMs} ms, so the job may run twice. ` +
        "Give the group a longer lease, or move the blocking work to a worker thread (node:worker_threads)";
      this.#brokers.report(new HearsayError("blocked", text));
    });
  }
}
