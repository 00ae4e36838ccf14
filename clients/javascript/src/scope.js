// Cancellation. In Node.js, aborting an AbortController costs more than a whole publish, and AbortSignal.any() leaks
// with a long-lived parent, so the client has a lighter signal of its own.

import {Timer} from "./time.js";

/** @typedef {AbortSignal | Scope} Signal */

const CATCH_UP_MS = 200; // the time to read the answers that have arrived while the event loop was blocked

/**
 * The listeners of each AbortSignal share one real listener, because Node.js warns about more than ten.
 * @type {WeakMap<AbortSignal, Scope>}
 */
const scopes = new WeakMap();
const ignore = () => {};

/** A signal that also aborts with its parent, or after a time. Its owner has to call abort() in the end. */
export class Scope {
  aborted = false;
  /** @type {unknown} */
  reason;
  /** @type {Set<() => void>} */
  listeners = new Set();
  #leaveParent = ignore;
  /** @type {Timer | undefined} */
  #timer;

  /** @param {Signal} [parent] */
  constructor(parent) {
    this.#leaveParent = onAbort(parent, () => this.abort(parent?.reason));
  }

  /** Aborts the scope after this time, unless it has a limit already. @param {number} ms */
  limit(ms, keepsAlive = true) {
    if (this.aborted || this.#timer?.isRunning) return this;
    const expire = () => this.abort(new Error(`no answer within ${Math.round(ms)} ms`));
    this.#timer = new Timer(blockedMs => {
      if (blockedMs) this.#timer = new Timer(expire, keepsAlive).start(Math.min(ms, CATCH_UP_MS));
      else expire();
    }, keepsAlive).start(ms);
    return this;
  }

  /** @param {unknown} [reason] */
  abort(reason) {
    if (this.aborted) return;
    this.aborted = true;
    this.reason = reason;
    this.#timer?.stop();
    this.#leaveParent();
    for (const listener of this.listeners) listener();
    this.listeners.clear();
  }
}

/**
 * Calls the listener when the signal aborts, or at once if it has. Returns a function that removes the listener.
 * @param {Signal | undefined} signal @param {() => void} listener @returns {() => void}
 */
export function onAbort(signal, listener) {
  if (signal?.aborted) listener();
  if (!signal || signal.aborted) return ignore;
  const {listeners} = signal instanceof Scope ? signal : scopeOf(signal);
  listeners.add(listener);
  return () => void listeners.delete(listener);
}

/** @param {Signal} [signal] */
export function checkSignal(signal) {
  if (signal && !(signal instanceof Scope) && typeof signal.addEventListener !== "function")
    throw new TypeError("the option signal is not an AbortSignal: pass controller.signal");
}

/** @param {AbortSignal} signal */
function scopeOf(signal) {
  const scope = scopes.get(signal) ?? new Scope();
  if (!scopes.has(signal)) signal.addEventListener("abort", () => scope.abort(signal.reason));
  scopes.set(signal, scope);
  return scope;
}

/** Resolves after the time, or earlier if the signal aborts. @param {number} ms @param {Signal} [signal] */
export function sleep(ms, signal, keepsAlive = true) {
  return new Promise(resolve => onAbort(new Scope(signal).limit(ms, keepsAlive), () => resolve(undefined)));
}
