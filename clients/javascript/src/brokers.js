// What a client knows about its brokers. All calls use the same broker, and the first call that sees it fail moves on.

/** @import * as api from "./api.js" */
/** @import {Exchange} from "./exchange.js" */
/** @import {Signal} from "./scope.js" */
import {HearsayError} from "./errors.js";
import {onAbort, Scope} from "./scope.js";
import {checkTimeout} from "./time.js";
import {Transport} from "./transport.js";
import {toBase64} from "./wire.js";

export const PROBE_MS = 2000; // the longest wait for /readyz

export class Brokers {
  index = 0;
  /** The brokers whose failure has been reported, and that have not answered since. @type {Set<number>} */
  failing = new Set();
  /** Some address has answered as a broker, so a proxy's 404 is an outage and not a wrong URL. */
  hasAnswered = false;
  /** The header Authorization, which concurrent calls share. @type {Promise<string | undefined> | undefined} */
  login;
  /** The open streams, which are silent for too long to notice a stall soon by themselves. @type {Set<Exchange>} */
  streams = new Set();
  #options;

  /** @param {string | URL | (string | URL)[]} urls @param {api.ClientOptions} options */
  constructor(urls, options) {
    this.urls = [urls].flat().map(url => String(url).replace(/\/+$/, ""));
    if (this.urls.length === 0 || !this.urls.every(url => /^https?:\/\/[^@?#,\s]+$/.test(url) && new URL(url)))
      throw new TypeError('give each broker as a URL such as "http://127.0.0.1:3000", and a login in the options');
    this.#options = options;
    this.workerName = options.workerName;
    this.canRenewLogin = typeof options.token === "function";
    this.timeout = options.timeout ?? 30_000;
    checkTimeout(this.timeout);
    this.transport = new Transport(this.urls, options.fetch);
  }

  /** Passes on an error that the client recovers from. It never throws. @param {Error} error */
  report(error) {
    try {
      if (this.#options.onError) this.#options.onError(error);
      else console.warn("hearsay:", error.message, error.cause ?? "");
    } catch {
      console.warn("hearsay: onError or the console has thrown on this error:", error.message);
    }
  }

  /** Prepares the transport, and returns the header Authorization. */
  async makeLogin() {
    const {token, user, password = ""} = this.#options;
    await this.transport.prepare();
    if (!token) return user ? `Basic ${toBase64(new TextEncoder().encode(`${user}:${password}`))}` : undefined;
    const text = (typeof token === "function" ? await token() : token).trim();
    if (/[^ -~]/.test(text)) throw new TypeError("the token has a character that a header cannot have");
    return `Bearer ${text}`;
  }

  /** Moves on from this broker, unless another call has done so. @param {number} index */
  leave(index, next = (index + 1) % this.urls.length) {
    if (this.index === index) this.index = next;
  }

  /**
   * Moves to a ready broker if this one is not ready, and returns true if it has moved.
   * A broker that has a full disk or is catching up still answers readers and workers, but lacks messages.
   * @param {number} index @param {Signal} [signal]
   * @param {{query?: string, unfit?: Set<number>}} options the query of /readyz, and the brokers to pass over
   */
  async leaveIfUnready(index, signal, {query, unfit} = {}) {
    if (this.urls.length === 1) return false;
    const scope = new Scope(signal).limit(2 * PROBE_MS);
    const isUnready = (await this.probe(index, scope, query)) === 503;
    const other = isUnready ? await this.findReady(index, scope, query, unfit) : undefined;
    scope.abort();
    if (other === undefined) return false;
    if (this.index !== other)
      this.report(new HearsayError("not_ready", `${this.urls[index]} is not ready; moving to ${this.urls[other]}`));
    this.index = other;
    return true;
  }

  /**
   * Asks all other brokers at once, and returns the first that is ready.
   * @param {number} index @param {Scope} scope @param {string} [query] @param {Set<number>} [unfit]
   */
  findReady(index, scope, query, unfit) {
    const others = [...this.urls.keys()].filter(other => other !== index && !unfit?.has(other));
    const probes = others.map(async other =>
      (await this.probe(other, scope, query)) === 200 ? other : Promise.reject(),
    );
    return Promise.any(probes).catch(() => undefined);
  }

  /**
   * Returns the status of /readyz, if the broker answers before the scope aborts.
   * @param {number} index @param {Scope} scope @returns {Promise<number | undefined>}
   */
  async probe(index, scope, query = "") {
    await this.transport.prepare();
    if (scope.aborted) return;
    const status = await new Promise(resolve => {
      let status = 0;
      const request = {method: "GET", path: `/readyz${query}`, headers: {}};
      const link = this.transport.open(index, request, {
        onHead: value => void (status = value),
        onText() {},
        onEnd: cause => resolve(cause ? undefined : status),
      });
      onAbort(scope, () => resolve(link.close()));
    });
    return status === 400 && query ? this.probe(index, scope) : status; // brokers up to 0.5.0 refuse for=jobs
  }
}
