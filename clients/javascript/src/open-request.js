// A POST /topics that stays open, so that a publish costs one line instead of a request.
//
// Some proxies pass nothing on until a request has ended. So the request begins with an empty line, and carries messages
// only if the head of its answer arrives promptly. It keeps no process alive, and ends when it has been idle for a while.

/** @import {Brokers} from "./brokers.js" */
/** @import {Call, Listener} from "./exchange.js" */
import {Exchange} from "./exchange.js";
import {IDLE_MS} from "./socket.js";
import {now, Timer} from "./time.js";

const PROMPT_MS = 150; // by default, HAProxy holds each piece of an open request for 200 ms
const RETRY_MS = 60_000;
const CHARACTERS_MAX = 512 * 1024; // by default, nginx cuts a request off at 1 MiB

export class OpenRequest {
  #brokers;
  /** @type {Exchange | undefined} */
  #exchange;
  #idleTimer = new Timer(() => this.#endIfIdle(), false);
  #usedAt = 0;
  #characters = 0;
  /** For each broker, the time before which no request is opened. @type {number[]} */
  #retryAt = [];
  #isInUse;

  /** @param {Brokers} brokers @param {(exchange: Exchange) => boolean} isInUse tells whether receipts are due */
  constructor(brokers, isInUse) {
    this.#brokers = brokers;
    this.#isInUse = isInUse;
  }

  /** Returns the request if it can carry messages to the current broker. */
  get usable() {
    const exchange = this.#exchange;
    const {index, transport} = this.#brokers;
    const isUsable = exchange?.status === 200 && !exchange.isClosed && exchange.index === index;
    return isUsable && transport.usesSockets(index) ? exchange : undefined;
  }

  /**
   * Notes that messages are being sent. A program that publishes rarely gets no open request.
   * @param {Call} call @param {(exchange: () => Exchange) => Listener} listen
   */
  prepare(call, listen) {
    const brokers = this.#brokers;
    const {index} = brokers;
    const previousAt = this.#usedAt;
    this.#usedAt = now();
    if (this.#exchange?.index === index && !this.#exchange.isClosed) return;
    this.end();
    const isBusy = previousAt > 0 && this.#usedAt - previousAt < IDLE_MS;
    const isWorking = brokers.hasAnswered && !brokers.failing.has(index);
    if (!isBusy || !isWorking || this.#usedAt < (this.#retryAt[index] ?? 0) || !brokers.transport.usesSockets(index))
      return;

    // Only a receipt proves that the way to the broker passes lines on.
    this.#retryAt[index] = this.#usedAt + RETRY_MS;
    const promptUntil = this.#usedAt + PROMPT_MS;
    const {onLines, onEnd} = listen(() => exchange);
    /** @type {Exchange} */
    const exchange = new Exchange(
      brokers,
      index,
      {...call, body: "\n", staysOpen: true, isBackground: true},
      {
        onAccepted: () => {
          if (now() > promptUntil) exchange.close();
        },
        onLines: lines => {
          this.#retryAt[index] = 0;
          onLines(lines);
        },
        onEnd: error => {
          // The cause may be a proxy's limit, which would cut off the next open request, too.
          if (this.#isInUse(exchange) && !exchange.wasIdle) this.#retryAt[index] = now() + RETRY_MS;
          onEnd(error);
        },
      },
      brokers.timeout,
    );
    exchange.expect(false);
    this.#exchange = exchange;
    this.#characters = 0;
    this.#idleTimer.start(IDLE_MS);
  }

  /** Sends lines, and returns true if the request should end after their receipts. @param {string} text */
  write(text) {
    this.#exchange?.write(text);
    return (this.#characters += text.length) > CHARACTERS_MAX;
  }

  #endIfIdle() {
    const isBusy = now() - this.#usedAt < IDLE_MS || (this.#exchange && this.#isInUse(this.#exchange));
    if (isBusy && this.#exchange?.status) this.#idleTimer.start(IDLE_MS);
    else this.end();
  }

  /** Ends the request, which must have no receipts due. */
  end() {
    const exchange = this.#exchange;
    this.#exchange = undefined;
    this.#idleTimer.stop();
    if (exchange?.status !== 200 || exchange.isClosed) return exchange?.close();
    this.#retryAt[exchange.index] = 0;
    exchange.write("");
  }
}
