// The clock and the timers. They are the platform's own, so a test with fake timers neither stops the client nor
// makes its calls time out.

import {findBuiltin} from "./builtin.js";

const {setTimeout, clearTimeout, setImmediate} = findBuiltin("node:timers") ?? globalThis;
const {performance} = findBuiltin("node:perf_hooks") ?? globalThis;
const TIMER_MS_MAX = 2 ** 31 - 1;
const BLOCKED_MS_MIN = 250;

/** Returns the monotonic time in milliseconds. @type {() => number} */
export const now = performance.now.bind(performance);

/** Calls the function once the program has handled the events at hand, whose work can then share a request. */
export function soon(/** @type {() => void} */ callback) {
  if (setImmediate) setImmediate(callback);
  else Promise.resolve().then(callback);
}

export class Timer {
  #callback;
  #keepsAlive;
  /** @type {any} */
  #handle;
  /** When the timer is due; Infinity while it is stopped. */
  dueAt = Infinity;

  /**
   * @param {(blockedMs: number) => void} callback learns for how long a blocked event loop has delayed it. Answers
   * that have arrived in that time are still unread, so the delay says nothing about a broker.
   */
  constructor(callback, keepsAlive = true) {
    this.#callback = callback;
    this.#keepsAlive = keepsAlive;
  }

  /** Replaces any earlier time. @param {number} ms */
  start(ms) {
    clearTimeout(this.#handle);
    this.dueAt = now() + ms;
    const fire = () => (ms > TIMER_MS_MAX ? this.start(ms - TIMER_MS_MAX) : this.#fire());
    this.#handle = setTimeout(fire, Math.min(Math.max(1, Math.ceil(ms)), TIMER_MS_MAX));
    if (!this.#keepsAlive) this.#handle.unref?.();
    return this;
  }

  #fire() {
    const lateMs = now() - this.dueAt;
    this.stop();
    this.#callback(lateMs < BLOCKED_MS_MIN ? 0 : lateMs);
  }

  stop() {
    clearTimeout(this.#handle);
    this.#handle = undefined;
    this.dueAt = Infinity;
  }

  get isRunning() {
    return this.#handle !== undefined;
  }

  /** Chooses whether the timer keeps a Node.js process from ending. @param {boolean} keepsAlive */
  keepAlive(keepsAlive) {
    this.#keepsAlive = keepsAlive;
    if (keepsAlive) this.#handle?.ref?.();
    else this.#handle?.unref?.();
  }
}

/** @param {number} ms */
export function checkTimeout(ms, name = "timeout") {
  if (typeof ms !== "number" || !(ms > 0))
    throw new RangeError(`${name} is ${ms}: give a positive number of milliseconds`);
}
