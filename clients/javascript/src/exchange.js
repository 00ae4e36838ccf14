// One request to one broker: its login, the lines of its answer, and the decision that the broker is lost.
//
// Silence alone cannot tell a stalled broker from one that waits for its disk, and leaving a working broker may store a
// message twice, or strand the jobs of a take. So when an answer is late, the exchange asks all brokers at once whether
// they are ready, and leaves if its own is not and another is. With no such evidence, it waits for SILENCE_MS.

/** @import {Brokers} from "./brokers.js" */
/** @import {Link, Receiver} from "./link.js" */
import {PROBE_MS} from "./brokers.js";
import {describe, HearsayError, refusal} from "./errors.js";
import {Scope} from "./scope.js";
import {now, Timer} from "./time.js";

const LATE_MS = 1000;
const SILENCE_MS = 10_000;
const KEEP_ALIVE_MS = 15_000; // the broker's longest pause in a stream
const UPLOAD_BYTES_PER_MS = 20; // fetch does not report the progress of an upload, so the client assumes this rate
const LINE_CHARACTERS_MAX = 128 * 1024 * 1024; // holds the largest message, even if JSON escapes each of its bytes

/**
 * @typedef {object} Call
 * @property {string} path
 * @property {string} [method] POST if there is a body, and otherwise GET
 * @property {string} [body]
 * @property {Record<string, string>} [headers] without a Content-Type, the body is a form
 * @property {number} [waitMs] how long a healthy broker may stay silent
 * @property {string} [readiness] the query of /readyz that asks whether a broker is fit for this call
 * @property {boolean} [isStream] the answer is endless
 * @property {boolean} [staysOpen] the body continues with write()
 * @property {boolean} [isBackground] the call keeps no process alive
 * @property {boolean} [followsRedirects] if a broker answers, all later calls follow them, too
 *
 * @typedef {object} Listener
 * @property {() => void} [onAccepted]
 * @property {(lines: any[]) => void} onLines
 * @property {(error?: HearsayError) => void} onEnd is called once, unless the owner closes the exchange
 */

/** @implements {Receiver} */
export class Exchange {
  status = 0;
  /** The connection was idle before the last request or line, and the other side has closed it without an answer. */
  wasIdle = false;
  isClosed = false;
  #brokers;
  #call;
  #listener;
  #budgetMs;
  /** @type {Link | undefined} */
  #link;
  #isProblem = false;
  #unfinished = "";
  #timer;
  #isExpecting = true;
  #isFreshlyUsed = false;
  #heardAt = now();
  #waitMs;
  #uploadMs;
  /** @type {Scope | undefined} */
  #probes;

  /**
   * @param {Brokers} brokers @param {number} index @param {Call} call @param {Listener} listener
   * @param {number} budgetMs the time that the caller has left; a short one makes the exchange less patient
   */
  constructor(brokers, index, call, listener, budgetMs) {
    this.index = index;
    this.#brokers = brokers;
    this.#call = call;
    this.#listener = listener;
    this.#budgetMs = budgetMs;
    this.#waitMs = call.waitMs ?? 0;
    this.#uploadMs = (call.body?.length ?? 0) / UPLOAD_BYTES_PER_MS;
    this.#timer = new Timer(blockedMs => this.#checkSilence(blockedMs), !call.isBackground);
    this.#timer.start(this.#waitMs + this.#lateMs);
    if (call.isStream) brokers.streams.add(this);
    this.login = brokers.login ??= brokers.makeLogin();
    this.login.then(
      login => this.#send(login),
      cause => this.#fail(`the token function failed: ${describe(cause)}`, cause),
    );
  }

  /** @param {string} [login] */
  #send(login) {
    if (this.isClosed) return;
    const {path, body, method = body === undefined ? "GET" : "POST", isStream, staysOpen, isBackground} = this.#call;
    const {transport} = this.#brokers;
    /** Hearsay-Login-Form keeps a browser from opening its password dialog. @type {Record<string, string>} */
    const headers = {Accept: isStream ? "application/x-ndjson" : "application/json", "Hearsay-Login-Form": "1"};
    if (login) headers.Authorization = login;
    if (body !== undefined) headers["Content-Type"] = "application/x-www-form-urlencoded";
    Object.assign(headers, this.#call.headers);
    try {
      const request = {
        method,
        path,
        headers,
        body,
        staysOpen,
        isBackground,
        followsRedirects: this.#call.followsRedirects,
      };
      this.#link = transport.open(this.index, request, this, isStream);
    } catch (cause) {
      this.onEnd(cause);
    }
  }

  /** Continues an open request, or ends it with an empty text. @param {string} text */
  write(text) {
    this.#isFreshlyUsed ||= !this.#isExpecting;
    this.#uploadMs = (this.#isExpecting ? this.#uploadMs : 0) + text.length / UPLOAD_BYTES_PER_MS;
    this.expect(true);
    this.#link?.write?.(text);
  }

  /** Silence counts only while an answer is expected. @param {boolean} isExpecting */
  expect(isExpecting) {
    if (isExpecting && !this.#isExpecting) this.#heardAt = now();
    if (isExpecting && !this.#timer.isRunning && !this.isClosed) this.#timer.start(this.#waitMs + this.#lateMs);
    this.#isExpecting = isExpecting;
  }

  /** A slow consumer is not the broker's fault. @param {boolean} isPaused */
  pause(isPaused) {
    if (isPaused === this.#isExpecting) this.#link?.pause(isPaused);
    this.expect(!isPaused);
  }

  close() {
    this.isClosed = true;
    this.#timer.stop();
    this.#probes?.abort();
    this.#link?.close();
    this.#brokers.streams.delete(this);
  }

  /** Makes the next exchange ask for a new token, unless another exchange has done so. */
  dropLogin() {
    if (this.#brokers.login === this.login) this.#brokers.login = undefined;
  }

  /** Ends the exchange because its callers have given up. The token function may be what hangs. */
  abandon() {
    if (!this.#link) this.dropLogin();
    this.close();
  }

  /** @param {number} status @param {string} contentType */
  onHead(status, contentType) {
    this.status = status;
    this.#heardAt = now();
    this.#isProblem = status >= 300;
    if (!this.#isProblem) this.#listener.onAccepted?.();
    else if (!contentType.startsWith("application/problem+json")) this.#refuse({});
  }

  /** @param {string} text */
  onText(text) {
    this.#isFreshlyUsed = false;
    this.#heardAt = now();
    if (this.#call.isStream) this.#waitMs = KEEP_ALIVE_MS;
    const texts = this.#isProblem ? [text] : text.split("\n");
    texts[0] = this.#unfinished + texts[0];
    this.#unfinished = texts.pop() ?? "";
    if (this.#unfinished.length > LINE_CHARACTERS_MAX) return this.#fail("a line of the answer is too long");
    const lines = [];
    try {
      for (const line of texts) if (line) lines.push(parseObject(line));
    } catch (cause) {
      return this.#fail(`the answer is not from a broker: ${describe(cause)}`, cause);
    }
    if (lines.length === 0) return;
    this.#noteAnswer();
    this.#listener.onLines(lines);
  }

  /** @param {any} [cause] */
  onEnd(cause, wasIdle = false) {
    this.wasIdle = wasIdle || this.#isFreshlyUsed;
    if (cause) return this.#fail(describe(cause.cause ?? cause), cause);
    if (this.#isProblem) {
      try {
        return this.#refuse(parseObject(this.#unfinished));
      } catch {
        return this.#fail("the broker's refusal is incomplete");
      }
    }
    if (this.#unfinished) this.onText("\n");
    if (this.status === 204) this.#noteAnswer();
    if (this.#call.followsRedirects && !this.#brokers.hasAnswered) return this.#fail("the redirect leads to no broker");
    this.#end();
  }

  #noteBroker() {
    this.#brokers.hasAnswered = true;
    if (this.#call.followsRedirects) this.#brokers.transport.followsRedirects = true;
  }

  #noteAnswer() {
    this.#noteBroker();
    this.#brokers.failing.delete(this.index);
  }

  /** @param {{code?: unknown, detail?: any, removed?: unknown}} problem */
  #refuse({code, detail, removed}) {
    const {status} = this;
    if (typeof code !== "string") {
      const detail = `status ${status} from a proxy or another server; check that the URL is the broker's final address`;
      return this.#end(refusal({status, code: "http_error", detail}));
    }
    this.#noteBroker();
    this.#end(refusal({status, code, detail, removed}));
  }

  /** @param {string} text @param {unknown} [cause] */
  #fail(text, cause) {
    if (!this.#link && !this.isClosed) this.dropLogin();
    this.#end(new HearsayError("unavailable", text, {cause}));
  }

  /** @param {HearsayError} [error] */
  #end(error) {
    if (this.isClosed) return;
    this.close();
    this.#listener.onEnd(error);
  }

  get #lateMs() {
    return Math.min(LATE_MS, this.#budgetMs / 6);
  }

  /** The timer is not moved for each line, so it often finds nothing to do. @param {number} blockedMs */
  #checkSilence(blockedMs) {
    if (!this.#isExpecting) return;
    this.#heardAt = Math.min(now(), this.#heardAt + blockedMs);
    const silentMs = now() - this.#heardAt;
    const overdueMs = silentMs - this.#waitMs;
    if (overdueMs >= SILENCE_MS + this.#uploadMs) return this.#fail(`no answer within ${Math.round(silentMs)} ms`);
    if (overdueMs >= this.#lateMs && this.#brokers.urls.length > 1 && !this.#probes) this.#leaveIfStalled(overdueMs);
    this.#timer.start(this.#lateMs - Math.min(0, overdueMs));
  }

  /** @param {number} overdueMs */
  async #leaveIfStalled(overdueMs) {
    const brokers = this.#brokers;
    const {readiness} = this.#call;
    const heardAt = this.#heardAt;
    const probes = (this.#probes = new Scope().limit(Math.min(PROBE_MS, this.#budgetMs / 3)));
    const finding = brokers.findReady(this.index, probes, readiness);
    const status = await brokers.probe(this.index, probes, readiness);
    // A publish waits for its copies for half of the budget. After that, a ready broker has had its chance.
    const isLastChance = overdueMs - this.#uploadMs > 0.55 * this.#budgetMs;
    const other = status !== 200 || isLastChance ? await finding : undefined;
    probes.abort();
    this.#probes = undefined;
    if (other === undefined || this.isClosed || this.#heardAt !== heardAt) return;
    brokers.leave(this.index, other);
    const stalled = status ? [] : [...brokers.streams].filter(stream => stream.index === this.index);
    for (const exchange of [this, ...stalled]) exchange.#fail(`no answer within ${Math.round(now() - heardAt)} ms`);
  }
}

/** @param {string} text */
function parseObject(text) {
  const value = JSON.parse(text);
  if (typeof value !== "object" || value === null) throw new Error("a line is not an object");
  return value;
}
