// Chooses how a request travels. A program that has arranged something for fetch(), such as a mock, a proxy or a client
// certificate, gets fetch(). Otherwise Node.js uses sockets, and a browser's streams use WebSockets.

/** @import * as api from "./api.js" */
/** @import {Link, Receiver, Request} from "./link.js" */
import {findBuiltin} from "./builtin.js";
import {openFetch} from "./fetch.js";
import {loadSockets, Pool} from "./socket.js";
import {openWebSocket} from "./websocket.js";

const OLD_DISPATCHER = Symbol.for("undici.globalDispatcher.1");
const NEW_DISPATCHER = Symbol.for("undici.globalDispatcher.2");
const LOOPBACK = /^(localhost|127\.\d+\.\d+\.\d+|\[::1\])$/;
/** @type {any} */
const globals = globalThis;

export class Transport {
  /** The brokers can only be reached through redirects, which fetch() follows. */
  followsRedirects = false;
  #urls;
  #fetch;
  /** One for each broker, if the client may use sockets. @type {Pool[] | undefined} */
  #pools;
  #hasWebSockets;
  /** @type {Promise<void> | undefined} */
  #loading;
  /** The dispatcher that was examined last. @type {any} */
  #dispatcher;
  #isDispatcherPlain = true;

  /** @param {string[]} urls @param {api.ClientOptions["fetch"]} ownFetch */
  constructor(urls, ownFetch) {
    const isNode = Boolean(globals.process?.versions?.node ?? findBuiltin("node:net"));
    this.#urls = urls;
    this.#fetch = ownFetch ?? globals.fetch;
    if (isNode && !ownFetch && isUntouched(this.#fetch)) this.#pools = urls.map(url => new Pool(url));
    this.#hasWebSockets = !isNode && !ownFetch && Boolean(globals.WebSocket);
  }

  /** Has to finish before the first request. */
  prepare() {
    return this.#pools && (this.#loading ??= loadSockets(this.#urls.some(url => url.startsWith("https:"))));
  }

  /** A program may set the dispatcher of fetch() at any time. @param {number} index */
  usesSockets(index) {
    if (!this.#pools || this.followsRedirects) return false;
    // Newer versions of undici keep a wrapper of their dispatcher in the old place, until an older version replaces it.
    const old = globals[OLD_DISPATCHER];
    const dispatcher = !old || old.constructor?.name === "Dispatcher1Wrapper" ? globals[NEW_DISPATCHER] : old;
    if (dispatcher !== this.#dispatcher) this.#isDispatcherPlain = !dispatcher || isPlainAgent(dispatcher);
    this.#dispatcher = dispatcher;
    if (this.#isDispatcherPlain) return true;
    // The proxy that http_proxy names would get the password of a local broker, and could not reach it.
    return dispatcher.constructor?.name === "EnvHttpProxyAgent" && LOOPBACK.test(this.#pools[index].url.hostname);
  }

  /** @param {number} index @param {Request} request @param {Receiver} receiver @returns {Link} */
  open(index, request, receiver, isStream = false) {
    const url = this.#urls[index];
    if (this.followsRedirects || request.followsRedirects)
      return openFetch(this.#fetch, url, {...request, followsRedirects: true}, receiver);
    const useFetch = (/** @type {Receiver} */ target) => openFetch(this.#fetch, url, request, target);
    if (this.#pools && this.usesSockets(index)) return this.#pools[index].open(request, receiver);
    return isStream && this.#hasWebSockets ? openWebSocket(url, request, receiver, useFetch) : useFetch(receiver);
  }
}

/** Returns true for the fetch of Node.js itself, and if there is none, as in Jest's jsdom. @param {unknown} fetch */
function isUntouched(fetch) {
  return (
    typeof fetch !== "function" || /lazyUndici|internal\/deps\/undici/.test(Function.prototype.toString.call(fetch))
  );
}

/** Returns true for an Agent without options, which is what Node.js installs when it loads fetch. @param {any} agent */
function isPlainAgent(agent) {
  const key = Object.getOwnPropertySymbols(agent).find(symbol => symbol.description === "options");
  if (!key || agent.constructor?.name !== "Agent" || agent.dispatch !== agent.constructor.prototype.dispatch)
    return false;
  return Object.values(agent[key]).every(value => value === undefined || value === Infinity);
}
