// Failover: which errors lead to another attempt, at which broker, and after what pause.

/** @import {Brokers} from "./brokers.js" */
/** @import {Call, Listener} from "./exchange.js" */
/** @import {Signal} from "./scope.js" */
import {HearsayError, isFromStranger, isRedirect, isTransient, unavailable} from "./errors.js";
import {Exchange} from "./exchange.js";
import {onAbort, sleep} from "./scope.js";
import {now, Timer} from "./time.js";

const PAUSE_MS_MIN = 50;
const PAUSE_MS_MAX = 2000;
// A proxy's own 200 has none of these keys.
const ANSWER_KEYS = [
  "messages",
  "group",
  "groups",
  "settled",
  "removed",
  "cancelled",
  "jobs",
  "topic",
  "retried",
  "discarded",
];

/** The attempts at one operation, which sends its call and calls recover() in turn until it succeeds. */
export class Attempts {
  /** The latest attempt. @type {Exchange | undefined} */
  exchange;
  /** The number of failures since the operation last made progress. */
  failures = 0;
  pauseMsMax = PAUSE_MS_MAX;
  /** The pauses keep the process alive. */
  keepsAlive = true;
  /**
   * The broker to ask while the operation searches for its group. The search must not move the whole client, because a
   * worker that finds itself at another broker would create a removed group again.
   * @type {number | undefined}
   */
  #detour;
  /** The operation goes on even if no broker in reach has its group. */
  waitsForGroup = false;
  /** The operation has tried each address without that, in vain. */
  followsRedirects = false;
  #refusedLogins = 0;
  #hasReconnected = false;
  /** The error to end with if no other address does better. @type {HearsayError | undefined} */
  #verdict;

  /** @param {Brokers} brokers @param {Signal} [signal] */
  constructor(brokers, signal, timeout = Infinity) {
    this.brokers = brokers;
    this.signal = signal;
    this.timeout = timeout;
    this.deadline = now() + timeout;
  }

  /** The broker of the next attempt. */
  get index() {
    return this.#detour ?? this.brokers.index;
  }

  /** Forgets the failures, because the operation has made progress. */
  reset() {
    this.failures = this.#refusedLogins = 0;
    this.followsRedirects = false;
    this.#hasReconnected = false;
    this.#verdict = this.#detour = undefined;
    if (this.timeout < Infinity) this.deadline = now() + this.timeout;
  }

  /** @param {Call} call @param {Listener} listener */
  open(call, listener, budgetMs = this.deadline - now()) {
    if (this.followsRedirects) call = {...call, followsRedirects: true};
    return (this.exchange = new Exchange(this.brokers, this.index, call, listener, budgetMs));
  }

  /**
   * Sends the call once to the current broker, and returns the JSON of its answer, if there is any.
   * @param {Call} call @returns {Promise<any>}
   */
  ask(call, signal = this.signal) {
    return new Promise((resolve, reject) => {
      if (signal?.aborted) return reject(signal.reason);
      /** @type {object | undefined} */
      let answer;
      const budgetMs = this.deadline - now();
      /** @param {(value: unknown) => void} settle @param {unknown} value */
      const end = (settle, value) => {
        forget();
        timer?.stop();
        settle(value);
      };
      const giveUp = (/** @type {unknown} */ reason) => {
        exchange.abandon();
        end(reject, reason);
      };
      const exchange = this.open(call, {
        onLines: lines => void (answer ??= lines[0]),
        onEnd: error => {
          if (exchange.status !== 204 && !ANSWER_KEYS.some(key => answer && key in answer))
            error ??= new HearsayError("unavailable", "the answer is not from a broker");
          end(error ? reject : resolve, error ?? answer);
        },
      });
      const forget = onAbort(signal, () => giveUp(signal?.reason));
      const onTimeout = (/** @type {number} */ blockedMs) => {
        if (blockedMs) timer?.start(Math.min(blockedMs, budgetMs));
        else giveUp(new HearsayError("unavailable", `no answer within ${Math.round(budgetMs)} ms`));
      };
      const timer = budgetMs < Infinity ? new Timer(onTimeout).start(budgetMs) : undefined;
    });
  }

  /** Repeats the call until a broker answers. @param {Call} call */
  async call(call) {
    for (;;) {
      try {
        return await this.ask(call);
      } catch (error) {
        await this.recover(error);
      }
    }
  }

  /** Prepares the next attempt, or throws if there should be none. @param {unknown} error */
  async recover(error, exchange = this.exchange) {
    const {brokers, signal} = this;
    const {urls, failing} = brokers;
    if (signal?.aborted) throw signal.reason;
    if (!(error instanceof HearsayError) || !exchange) throw error;
    if (exchange.wasIdle && !this.#hasReconnected) return void (this.#hasReconnected = true);

    const needsToken = error.status === 401 && brokers.canRenewLogin;
    if (needsToken) {
      // One broker may still lack the issuer's keys, so each broker gets to see a new token.
      exchange.dropLogin();
      if (++this.#refusedLogins === 1) return;
      if (this.#refusedLogins > urls.length) throw error;
    } else if (error.code === "no_group") {
      if (!this.waitsForGroup) this.#verdict = error; // a group may not have reached this broker yet
    } else if (isFromStranger(error)) {
      if (!brokers.hasAnswered) this.#verdict ??= error;
    } else if (!isTransient(error)) {
      throw error;
    }
    if (!needsToken) this.#refusedLogins = 0;
    if (error.code === "no_group" || this.#detour !== undefined) this.#detour = (exchange.index + 1) % urls.length;
    else brokers.leave(exchange.index);
    if (brokers.hasAnswered && this.#verdict?.code === "http_error") this.#verdict = undefined;
    if (++this.failures >= urls.length && this.#verdict) {
      // No address is a broker itself, but a redirect may lead to one, as from http to https.
      if (!isRedirect(this.#verdict) || this.followsRedirects) throw this.#verdict;
      this.followsRedirects = true;
      return void (this.failures = 0);
    }

    const problem = `${urls[exchange.index]}: ${error.message}`;
    const rounds = Math.floor((this.failures - 1) / urls.length);
    const pauseMs = Math.max(PAUSE_MS_MIN, Math.min(PAUSE_MS_MIN * 2 ** rounds, this.pauseMsMax));
    const jitteredMs = pauseMs * (0.5 + Math.random() / 2);
    if (now() + jitteredMs + PAUSE_MS_MIN >= this.deadline) throw this.#verdict ?? unavailable(problem, error);
    if (!failing.has(exchange.index) && (error.code !== "no_group" || this.waitsForGroup)) {
      failing.add(exchange.index);
      brokers.report(new HearsayError(error.code, `${problem}; retrying`, {status: error.status}));
    }
    await sleep(jitteredMs, signal, this.keepsAlive);
  }
}
