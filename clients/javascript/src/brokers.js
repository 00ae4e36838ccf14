// HTTP with failover. All calls of a client use the same broker, and the first call that sees it fail moves on.
// The fetch of Node.js 18 may lose its signal in a garbage collection, so each wait also watches that signal itself.

/** @import * as api from "./api.js" */
import {describe, HearsayError, isTransient, refusal} from "./errors.js";
import {Scope, sleep} from "./scope.js";
import {toBase64} from "./wire.js";

const SILENCE_MS = 10_000; // a broker whose answer is this late counts as lost
const UPLOAD_BYTES_PER_MS = 20; // fetch does not report the progress of an upload, so the client assumes this rate
const PROBE_MS = 2000; // the longest wait for /readyz
const PAUSE_MS_MIN = 50;
const PAUSE_MS_MAX = 2000;

/**
 * @typedef {object} Call
 * @property {string} path
 * @property {string} [body] makes the call a POST
 * @property {string} [type] of the body; a form by default
 * @property {number} [waitMs] how long a healthy broker may stay silent
 */

/** @param {number} timeout */
export function checkTimeout(timeout) {
  if (typeof timeout !== "number" || !(timeout > 0))
    throw new RangeError(`timeout is ${timeout}: give a positive number of milliseconds`);
}

export class Brokers {
  index = 0;
  /** The brokers whose failure has been reported, and that have not answered since. @type {Set<string>} */
  failing = new Set();
  /** The header Authorization, which concurrent calls share. @type {Promise<string | undefined> | undefined} */
  login;
  #options;

  /** @param {string | URL | (string | URL)[]} urls @param {api.ClientOptions} options */
  constructor(urls, options) {
    this.urls = [urls].flat().map(url => String(url).replace(/\/+$/, ""));
    if (this.urls.length === 0 || !this.urls.every(url => /^https?:\/\/[^@?#,\s]+$/.test(url) && new URL(url)))
      throw new TypeError('give each broker as a URL such as "http://127.0.0.1:3000", and a login in the options');
    this.#options = options;
    this.canRenewLogin = typeof options.token === "function";
    this.timeout = options.timeout ?? 30_000;
    checkTimeout(this.timeout);
    this.fetch = options.fetch ?? fetch;
    this.report = options.onError ?? (error => console.warn("hearsay:", error.message, error.cause ?? ""));
  }

  async makeLogin() {
    const {token, user, password = ""} = this.#options;
    if (token) return `Bearer ${(typeof token === "function" ? await token() : token).trim()}`;
    if (user) return `Basic ${toBase64(new TextEncoder().encode(`${user}:${password}`))}`;
  }

  /**
   * Repeats a call until a broker answers, and returns the JSON of that answer, if there is any.
   * @param {Call} call @param {AbortSignal} [signal]
   */
  async call(call, signal, timeout = Infinity) {
    const attempts = new Attempts(this, signal, timeout);
    for (;;) {
      try {
        let answer;
        for await (const lines of attempts.send(call)) [answer] = lines;
        return answer;
      } catch (error) {
        await attempts.recover(error);
      }
    }
  }

  /**
   * Yields the lines of an endless answer, and reconnects until the signal aborts.
   * @param {() => Call} connect is called for each connection @param {AbortSignal} [signal]
   */
  async *stream(connect, signal) {
    const attempts = new Attempts(this, signal);
    /** The brokers that answer a watch with a page. @type {Set<number>} */
    const older = new Set();
    while (!signal?.aborted) {
      const {index} = this;
      try {
        for await (const lines of attempts.send({...connect(), waitMs: 15_000})) {
          if (lines[0].messages) {
            const status = older.add(index).size < this.urls.length ? 503 : undefined;
            throw new HearsayError("older_broker", "this broker is too old for watch(): upgrade it", {status});
          }
          if (lines.some(line => !line.topic && !line.gap) && (await this.leaveIfUnready(index, signal, older))) break;
          older.delete(index);
          attempts.reset();
          for (const line of lines) if (!signal?.aborted) yield line;
        }
        await sleep(PAUSE_MS_MIN, signal);
      } catch (error) {
        if (!signal?.aborted) await attempts.recover(error);
      }
    }
  }

  /**
   * Moves to a ready broker if this one is not ready, and returns true if it has moved.
   * A broker that has a full disk or is catching up still answers readers and workers, but lacks messages.
   * @param {number} index @param {AbortSignal} [signal] @param {Set<number>} [unfit]
   * @param {string} [query] that of /readyz
   */
  async leaveIfUnready(index, signal, unfit, query) {
    const others = [...this.urls.keys()].filter(other => other !== index && !unfit?.has(other));
    if (others.length === 0 || (await this.#probe(index, signal, query)) !== 503) return false;
    for (const other of others) {
      if ((await this.#probe(other, signal, query)) !== 200) continue;
      if (this.index !== other)
        this.report(new HearsayError("not_ready", `${this.urls[index]} is not ready; moving to ${this.urls[other]}`));
      this.index = other;
      return true;
    }
    return false;
  }

  /**
   * Returns the status of /readyz, if the broker answers.
   * @param {number} index @param {AbortSignal} [signal] @returns {Promise<number | undefined>}
   */
  async #probe(index, signal, query = "") {
    const {fetch, urls} = this;
    const scope = new Scope(signal);
    scope.limit(PROBE_MS);
    try {
      const response = await scope.race(fetch(`${urls[index]}/readyz${query}`, {signal: scope.signal}));
      await scope.race(response.text()); // keeps the connection usable
      const isOlder = response.status === 400 && query; // brokers up to 0.5.0 refuse for=jobs
      return isOlder ? await this.#probe(index, signal) : response.status;
    } catch {
      return undefined;
    } finally {
      scope.abort();
    }
  }
}

/** The attempts at one operation, which calls send() and recover() in turn until it succeeds. */
export class Attempts {
  #index = 0;
  /** @type {Brokers["login"]} */
  #login;
  #failures = 0;
  #refusedLogins = 0;

  /** @param {Brokers} brokers @param {AbortSignal} [signal] */
  constructor(brokers, signal, timeout = Infinity) {
    this.brokers = brokers;
    this.signal = signal;
    this.timeout = timeout;
    this.deadline = performance.now() + timeout;
  }

  /** Forgets the failures, because the operation has made progress. */
  reset() {
    this.#failures = this.#refusedLogins = 0;
    this.deadline = performance.now() + this.timeout;
  }

  /**
   * Sends the call to the current broker, and yields the parsed lines of each piece of its answer.
   * @param {Call} call @returns {AsyncGenerator<any[]>}
   */
  async *send({path, body, type = "application/x-www-form-urlencoded", waitMs = 0}) {
    const {fetch, urls, index, failing} = this.brokers;
    const scope = new Scope(this.signal);
    const uploadMs = (body?.length ?? 0) / UPLOAD_BYTES_PER_MS;
    const silenceMs = Math.min(SILENCE_MS + waitMs + uploadMs, this.deadline - performance.now());
    this.#index = index;
    try {
      scope.limit(silenceMs);
      const headers = await this.#makeHeaders(scope);
      if (body) headers["Content-Type"] = type;
      const method = body ? "POST" : "GET";
      const response = await scope.race(fetch(urls[index] + path, {method, headers, body, signal: scope.signal}));
      if (!response.ok) throw await scope.race(readRefusal(response));
      failing.delete(urls[index]);
      if (response.body) yield* readLines(response.body, scope, silenceMs);
    } catch (/** @type {any} */ cause) {
      if (cause instanceof HearsayError) throw cause;
      throw new HearsayError("unavailable", describe(cause?.cause ?? cause), {cause});
    } finally {
      scope.abort();
    }
  }

  /** @param {Scope} scope @returns {Promise<Record<string, string>>} */
  async #makeHeaders(scope) {
    try {
      this.#login = this.brokers.login ??= this.brokers.makeLogin();
      const login = await scope.race(this.#login);
      // Hearsay-Login-Form keeps a browser from opening its password dialog.
      return {Accept: "application/x-ndjson", "Hearsay-Login-Form": "1", ...(login && {Authorization: login})};
    } catch (cause) {
      this.#dropLogin();
      throw new HearsayError("unavailable", `the token function failed: ${describe(cause)}`, {cause});
    }
  }

  #dropLogin() {
    if (this.brokers.login === this.#login) this.brokers.login = undefined;
  }

  /** Moves the client on from the broker of the last attempt, unless another call has done so. */
  leaveBroker() {
    if (this.brokers.index === this.#index) this.brokers.index = (this.#index + 1) % this.brokers.urls.length;
  }

  /** Prepares the next attempt, or throws if there should be none. @param {unknown} error */
  async recover(error) {
    const {urls, failing, canRenewLogin, report} = this.brokers;
    const url = urls[this.#index];
    this.signal?.throwIfAborted();
    if (!(error instanceof HearsayError)) throw error;
    if (error.status === 401 && canRenewLogin) {
      // One broker may still lack the issuer's keys, so each broker gets to see a new token.
      this.#dropLogin();
      if (++this.#refusedLogins === 1) return;
      if (this.#refusedLogins > urls.length) throw error;
    } else if (isTransient(error)) {
      this.#refusedLogins = 0;
    } else {
      throw error;
    }
    this.leaveBroker();

    const problem = `${url}: ${error.message}`;
    const rounds = Math.floor(this.#failures++ / urls.length);
    const pauseMs = Math.min(PAUSE_MS_MIN * 2 ** rounds, PAUSE_MS_MAX) * (0.5 + Math.random() / 2);
    if (performance.now() + pauseMs + PAUSE_MS_MIN >= this.deadline) {
      const advice = "Check that a broker runs there, that its certificate is trusted, and for a page, its option cors";
      throw new HearsayError("unavailable", `no broker is available (${problem}). ${advice}`, {cause: error});
    }
    if (!failing.has(url)) report(new HearsayError(error.code, `${problem}; retrying`, {status: error.status}));
    failing.add(url);
    await sleep(pauseMs, this.signal);
  }
}

/** @param {Response} response */
async function readRefusal(response) {
  const {status, headers} = response;
  if (headers.get("Content-Type")?.startsWith("application/problem+json"))
    return refusal(JSON.parse(await response.text()));
  return refusal({status, code: "http_error", detail: `status ${status} from a proxy or another server`});
}

/** @param {ReadableStream} body @param {Scope} scope @param {number} silenceMs */
async function* readLines(body, scope, silenceMs) {
  const reader = body.getReader();
  const decoder = new TextDecoder();
  let unfinished = "";
  scope.signal.throwIfAborted();
  scope.signal.addEventListener("abort", () => void reader.cancel().catch(() => {}));
  for (;;) {
    scope.limit(silenceMs);
    const {value, done} = await reader.read();
    scope.signal.throwIfAborted(); // a cancelled body looks like a complete one
    scope.limit(Infinity); // a slow consumer is not the broker's fault
    const lines = (done ? "\n" : decoder.decode(value, {stream: true})).split("\n");
    lines[0] = unfinished + lines[0];
    unfinished = lines.pop() ?? "";
    const parsed = lines.filter(Boolean).map(line => JSON.parse(line));
    if (parsed.length > 0) yield parsed;
    if (done) return;
  }
}
