// Timeouts and cancellation. AbortSignal.any() would be shorter, but in Node.js 20 it leaks with a long-lived parent.

/**
 * The open scopes of each signal share one listener, because Node.js warns about more than ten.
 * @type {WeakMap<AbortSignal, Set<Scope>>}
 */
const children = new WeakMap();

/** A controller that also aborts with its parent, or after a time. Its owner has to call abort() in the end. */
export class Scope extends AbortController {
  #siblings;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;

  /** @param {AbortSignal} [parent] */
  constructor(parent) {
    super();
    if (parent?.aborted) this.abort(parent.reason);
    else if (parent) this.#siblings = childrenOf(parent).add(this);
  }

  /** Replaces the time limit. Timers cannot exceed 24 days, so more means no limit. @param {number} ms */
  limit(ms) {
    clearTimeout(this.#timer);
    if (ms >= 2 ** 31 || this.signal.aborted) return;
    this.#timer = setTimeout(() => this.abort(new Error(`no answer within ${Math.round(ms)} ms`)), ms);
  }

  /** Waits for the promise, but rejects when the scope aborts. @template T @param {T | Promise<T>} promise */
  race(promise) {
    /** @type {Promise<never>} */
    const aborted = new Promise((_, reject) => {
      this.signal.throwIfAborted();
      this.signal.addEventListener("abort", () => reject(this.signal.reason));
    });
    return Promise.race([aborted, promise]);
  }

  /** @param {unknown} [reason] */
  abort(reason) {
    clearTimeout(this.#timer);
    this.#siblings?.delete(this);
    super.abort(reason);
  }
}

/** @param {AbortSignal} parent */
function childrenOf(parent) {
  const scopes = children.get(parent) ?? new Set();
  if (!children.has(parent)) parent.addEventListener("abort", () => scopes.forEach(s => s.abort(parent.reason)));
  children.set(parent, scopes);
  return scopes;
}

/** Resolves after the time, or earlier if the signal aborts. @param {number} ms @param {AbortSignal} [signal] */
export async function sleep(ms, signal) {
  if (signal?.aborted) return;
  const scope = new Scope(signal);
  scope.limit(ms);
  await new Promise(resolve => scope.signal.addEventListener("abort", resolve));
}
