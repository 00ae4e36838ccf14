/** @import * as api from "./api.js" */

/** @implements {api.HearsayError} */
export class HearsayError extends Error {
  name = "HearsayError";
  /** @type {api.Draft[]} */
  unconfirmed = [];

  /** @param {string} code @param {string} message @param {{status?: number, cause?: unknown}} details */
  constructor(code, message, details = {}) {
    super(message, details);
    this.code = code;
    this.status = details.status;
  }
}

/** The code no_group from a broker that knows of the removal. Brokers up to 0.5.0 do not say so. */
export class GroupRemoved extends HearsayError {}

export class FinalFailure extends Error {
  name = "FinalFailure";
}

/** @implements {api.RetryLater} */
export class RetryLater extends Error {
  name = "RetryLater";

  /** @param {api.Duration} [delay] */
  constructor(delay) {
    super("the job is to run later");
    this.delay = delay;
  }
}

/** @param {{status: number, code: string, detail: string, removed?: unknown}} problem an error as the broker sends it */
export function refusal({status, code, detail, removed}) {
  const advice = status === 401 ? ". Check the client's options user and password, or token" : "";
  return new (removed ? GroupRemoved : HearsayError)(code, detail + advice, {status});
}

/** Returns true if another broker or a later attempt may succeed. @param {HearsayError} error */
export function isTransient({status, code}) {
  return code === "unavailable" || [408, 429, 500, 502, 503, 504, 507].includes(status ?? 0);
}

/** Returns true for what a proxy answers while it has no route to its broker. @param {HearsayError} error */
export function isFromStranger(error) {
  return isRedirect(error) || (error.code === "http_error" && error.status === 404);
}

/** @param {HearsayError} error */
export function isRedirect({status = 0, code}) {
  return code === "http_error" && status >= 300 && status < 400;
}

/** @param {string} problem @param {unknown} [cause] */
export function unavailable(problem, cause) {
  const advice = "Check that a broker runs there, that its certificate is trusted, and for a page, its option cors";
  return new HearsayError("unavailable", `no broker is available (${problem}). ${advice}`, {cause});
}

/** Returns a short text for anything that can be thrown. @param {any} error */
export function describe(error) {
  try {
    return toOneLine(String(error?.message || error?.code || error));
  } catch {
    return "a value that has no text";
  }
}

/** Returns a text such as "TypeError: x is not a function". @param {any} error */
export function describeWithType(error) {
  const text = describe(error);
  try {
    // A subclass inherits the name "Error", unless it sets its own.
    const hasOwnName = error.message !== undefined && error.name && error.name !== "Error";
    const type = String(hasOwnName ? error.name : error.constructor.name || "Error");
    return toOneLine(error.message === "" && !error.code ? type : `${type}: ${text}`);
  } catch {
    return text;
  }
}

/** @param {string} text */
function toOneLine(text) {
  return text.slice(0, 500).replace(/[\p{Cc}\p{Cs}]/gu, " ");
}

/**
 * A program may load the package twice, with import and with require(). This makes `instanceof` accept the errors of
 * both copies, so that a FinalFailure from one is final in the other.
 * @param {Function} type @param {string} name
 */
function shareClass(type, name) {
  const mark = Symbol.for(`hearsay-client.${name}`);
  Object.defineProperty(type.prototype, mark, {value: true});
  Object.defineProperty(type, Symbol.hasInstance, {
    /** @param {any} value */
    value(value) {
      return this === type ? value?.[mark] === true : Function.prototype[Symbol.hasInstance].call(this, value);
    },
  });
}

for (const [name, type] of Object.entries({HearsayError, FinalFailure, RetryLater})) shareClass(type, name);
