// Carries a request with fetch(): in browsers, and wherever the program has a fetch of its own.

/** @import {Link, Receiver, Request} from "./link.js" */

/**
 * The fetch of Node.js 18 may lose its signal in a garbage collection, so close() also cancels the body.
 * @param {(url: string, init: RequestInit) => Promise<Response>} fetch
 * @param {string} url @param {Request} request @param {Receiver} receiver @returns {Link}
 */
export function openFetch(fetch, url, {method, path, headers, body, followsRedirects}, receiver) {
  const controller = new AbortController();
  const {signal} = controller;
  /** @type {ReadableStreamDefaultReader | undefined} */
  let reader;
  /** @type {(() => void) | undefined} */
  let resume;
  let isPaused = false;
  let hasEnded = false;

  async function receive() {
    const redirect = followsRedirects ? "follow" : "manual";
    const response = await fetch(url + path, {method, headers, body, signal, redirect});
    reader = response.body?.getReader();
    if (signal.aborted) return void (await reader?.cancel());
    // A browser hides the status of a redirect.
    const status = response.type === "opaqueredirect" ? 307 : response.status;
    receiver.onHead(status, response.headers?.get("Content-Type") ?? "");
    const decoder = new TextDecoder();
    while (reader && !signal.aborted) {
      const {value, done} = await reader.read();
      if (done || signal.aborted) return;
      receiver.onText(decoder.decode(value, {stream: true}));
      if (isPaused) await new Promise(resolve => (resume = () => resolve(undefined)));
    }
  }

  /** @param {unknown} [cause] */
  function end(cause) {
    hasEnded = true;
    if (!signal.aborted) receiver.onEnd(cause);
  }

  receive().then(end, cause => end(cause ?? "fetch has failed"));
  return {
    close() {
      if (hasEnded) return;
      controller.abort();
      reader?.cancel().catch(() => {});
      resume?.();
    },
    pause(value) {
      isPaused = value;
      if (!isPaused) resume?.();
    },
  };
}
