// Reads an endless answer, and connects again whenever it ends.

/** @import {Brokers} from "./brokers.js" */
/** @import {Call} from "./exchange.js" */
/** @import {Signal} from "./scope.js" */
import {Attempts} from "./attempts.js";
import {HearsayError} from "./errors.js";
import {onAbort, sleep} from "./scope.js";
import {now} from "./time.js";

const RECONNECT_MS = 50;
const LAG_MS = 2000;
const LAG_CHECK_MS = 5000;

/**
 * Yields the lines that have arrived together, until the signal aborts.
 * @param {Brokers} brokers @param {() => Call} connect is called for each connection @param {Signal} [signal]
 */
export async function* stream(brokers, connect, signal) {
  const attempts = new Attempts(brokers, signal);
  /** The brokers that answer a watch with a page. @type {Set<number>} */
  const unfit = new Set();
  let checkAt = now() + LAG_CHECK_MS;
  while (!signal?.aborted) {
    const {index} = brokers;
    try {
      for await (const lines of receive(attempts, {...connect(), isStream: true}, signal)) {
        if (lines[0].messages) {
          const status = unfit.add(index).size < brokers.urls.length ? 503 : undefined;
          throw new HearsayError("older_broker", "this broker is too old for watch(): upgrade it", {status});
        }
        // A broker that is ill sends no messages, and one with a slow disk sends them late.
        let hasDoubts = lines.some(line => !line.topic && !line.gap);
        if (!hasDoubts && now() >= checkAt) {
          checkAt = now() + LAG_CHECK_MS;
          hasDoubts = Date.now() - Date.parse(lines[lines.length - 1].time) > LAG_MS;
        }
        if (hasDoubts && (await brokers.leaveIfUnready(index, signal, {unfit, query: "?for=jobs"}))) break;
        unfit.delete(index);
        attempts.reset();
        yield lines;
      }
      await sleep(RECONNECT_MS, signal);
    } catch (error) {
      if (!signal?.aborted) await attempts.recover(error);
    }
  }
}

/** Yields the lines of one connection. @param {Attempts} attempts @param {Call} call @param {Signal} [signal] */
async function* receive(attempts, call, signal) {
  /** @type {any[][]} */
  const pieces = [];
  /** @type {unknown} */
  let failure;
  /** Is set while the consumer waits. @type {((value?: unknown) => void) | undefined} */
  let wake;
  const exchange = attempts.open(call, {
    onLines(lines) {
      pieces.push(lines);
      if (!wake) exchange.pause(true);
      wake?.();
      wake = undefined;
    },
    onEnd(error) {
      failure = error;
      wake?.();
    },
  });
  const forget = onAbort(signal, () => {
    exchange.close();
    wake?.();
  });
  try {
    while (!signal?.aborted && (pieces.length > 0 || !exchange.isClosed)) {
      const lines = pieces.shift();
      if (pieces.length === 0) exchange.pause(false);
      if (lines) yield lines;
      else await new Promise(resolve => (wake = resolve));
    }
    if (failure) throw failure;
  } finally {
    forget();
    exchange.close();
  }
}
