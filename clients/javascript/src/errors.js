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

/** @param {{status: number, code: string, detail: string}} problem an error as the broker sends it */
export function refusal({status, code, detail}) {
  const advice = status === 401 ? ". Check the client's options user and password, or token" : "";
  return new HearsayError(code, detail + advice, {status});
}

/** Returns true if another broker or a later attempt may succeed. @param {HearsayError} error */
export function isTransient({status, code}) {
  return code === "unavailable" || [408, 429, 500, 502, 503, 504, 507].includes(status ?? 0);
}

/** Returns a short text for anything that can be thrown. @param {any} error */
export function describe(error) {
  const text = String(error?.message || error?.code || error);
  return text.slice(0, 500).replace(/[\p{Cc}\p{Cs}]/gu, " ");
}
