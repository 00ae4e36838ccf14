// Sends a worker's results and extensions. Those with the same verb and parameters share a request, and while one such
// request is under way, the next one collects.

/** @import {Brokers} from "./brokers.js" */
/** @import {Scope} from "./scope.js" */
import {Attempts} from "./attempts.js";
import {HearsayError} from "./errors.js";
import {now, soon} from "./time.js";

const LEASES_MAX = 1000;
const OLDER_BROKER_MS = 60_000; // how long the settler remembers that a broker lacks the parameter `leases`
const TRANSIENT_RESULTS = ["outcome_unknown", "disk_full", "stopping"];

/**
 * @typedef {object} Item
 * @property {string} id
 * @property {string} token
 * @property {(error?: unknown) => void} onResult
 */

export class Settler {
  /** The time for which a request is repeated. */
  timeout;
  #brokers;
  #path;
  #cutoff;
  /** The items that wait, by verb and parameters. A key is present while its sender runs. @type {Map<string, Item[]>} */
  #waiting = new Map();
  /** For each broker, the time until which it counts as one of 0.5.0. @type {number[]} */
  #olderUntil = [];

  /** @param {Brokers} brokers @param {string} path of the group @param {Scope} cutoff ends all requests */
  constructor(brokers, path, cutoff) {
    this.timeout = brokers.timeout;
    this.#brokers = brokers;
    this.#path = path;
    this.#cutoff = cutoff;
  }

  /** @param {string} action a verb, and its parameters after a "&" @param {Item} item */
  add(action, item) {
    const waiting = this.#waiting.get(action);
    if (waiting) return void waiting.push(item);
    const items = [item];
    this.#waiting.set(action, items);
    soon(async () => {
      while (items.length > 0) await this.#send(action, items.splice(0, LEASES_MAX));
      this.#waiting.delete(action);
    });
  }

  /** Gives each item its result, and never throws. @param {string} action @param {Item[]} items */
  async #send(action, items) {
    const attempts = new Attempts(this.#brokers, this.#cutoff, this.timeout);
    const open = new Set(items);
    /** @param {Item} item @param {unknown} [error] */
    const finish = (item, error) => open.delete(item) && item.onResult(error);
    try {
      while (open.size > 0)
        await this.#attempt(attempts, action, [...open], finish).catch(error => attempts.recover(error));
    } catch (error) {
      for (const item of open) finish(item, error);
    }
  }

  /**
   * @param {Attempts} attempts @param {string} action @param {Item[]} items
   * @param {(item: Item, error?: unknown) => void} finish
   */
  async #attempt(attempts, action, items, finish) {
    const {index} = attempts;
    const [verb] = action.split("&", 1);
    /** @param {string} form */
    const ask = form =>
      attempts.ask({path: `${this.#path}/${verb}`, body: form + action.slice(verb.length), readiness: "?for=jobs"});
    if (items.length === 1 || now() < (this.#olderUntil[index] ?? 0)) return settleByToken(ask, items, finish);

    let results;
    try {
      results = (await ask(`leases=${items.map(({id, token}) => `${id}:${token}`).join(",")}`))?.results;
    } catch (/** @type {any} */ error) {
      if (error?.code !== "bad_parameter") throw error;
    }
    if (results?.length !== items.length) return void (this.#olderUntil[index] = now() + OLDER_BROKER_MS);
    let transient;
    for (const [at, code] of results.entries()) {
      if (code === "settled" || code === "already_done") finish(items[at]);
      else if (TRANSIENT_RESULTS.includes(code)) transient = code;
      else
        finish(items[at], new HearsayError(code, `your lease of the message ${items[at].id} has ended`, {status: 409}));
    }
    if (transient) throw new HearsayError(transient, `the broker could not settle a job (${transient})`, {status: 503});
  }
}

/**
 * Sends one request for each token, as every broker understands it.
 * @param {(form: string) => Promise<unknown>} ask @param {Item[]} items @param {(item: Item, error?: unknown) => void} finish
 */
async function settleByToken(ask, items, finish) {
  /** @type {Map<string, Item[]>} */
  const byToken = new Map();
  for (const item of items) (byToken.get(item.token) ?? byToken.set(item.token, []).get(item.token))?.push(item);

  /** @param {Item[]} same @returns {Promise<unknown>} */
  async function settle(same) {
    try {
      const {token} = same[0];
      await ask(`id=${same.map(item => item.id).join(",")}${token ? `&lease_token=${token}` : ""}`);
      for (const item of same) finish(item);
    } catch (/** @type {any} */ error) {
      if (error?.status !== 409) throw error;
      // The refusal does not say which of the leases have ended.
      return same.length === 1 ? finish(same[0], error) : settleAll(same.map(item => [item]));
    }
  }

  /** @param {Item[][]} groups */
  async function settleAll(groups) {
    for (const outcome of await Promise.allSettled(groups.map(settle)))
      if (outcome.status === "rejected") throw outcome.reason;
  }
  await settleAll([...byToken.values()]);
}
