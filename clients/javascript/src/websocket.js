// Carries a stream over a WebSocket. A browser opens only six HTTP/1.1 connections to a broker for all its tabs, so a
// few streams would leave none for a publish; WebSockets do not count towards that limit.

/** @import {Link, Receiver, Request} from "./link.js" */
import {Timer} from "./time.js";

const HANDSHAKE_MS = 7000; // Chromium delays a handshake by up to 5 s after others have failed
const BUFFER_CHARACTERS = 4 * 1024 * 1024;

/** The URLs of the brokers whose last WebSocket has worked. @type {Set<string>} */
const working = new Set();

/**
 * A WebSocket has no back-pressure. If too much arrives during a pause, the link ends, and the reader resumes later
 * from its cursor.
 * @param {string} url @param {Request} request @param {Receiver} receiver
 * @param {(receiver: Receiver) => Link} fallBack is called if the WebSocket cannot be opened
 * @returns {Link}
 */
export function openWebSocket(url, {path, body, headers}, receiver, fallBack) {
  /** @type {any} */
  let socket;
  try {
    socket = new /** @type {any} */ (globalThis).WebSocket(`${url.replace("http", "ws")}/stream`, "hearsay.v1");
  } catch {
    return fallBack(receiver);
  }
  /** @type {Link | undefined} */
  let fallback;
  let hasHead = false;
  let room = Infinity;

  function close() {
    handshake.stop();
    socket.onopen = socket.onmessage = socket.onclose = socket.onerror = null;
    socket.close();
  }

  function giveUp() {
    close();
    // A WebSocket also fails just before a broker returns. If the plain request then succeeds, it would keep one of the
    // six connections for ever, so a WebSocket that has worked gets a second try.
    fallback = fallBack({
      onHead: (status, type) =>
        status === 200 && working.delete(url) ? receiver.onEnd() : receiver.onHead(status, type),
      onText: text => receiver.onText(text),
      onEnd: cause => receiver.onEnd(cause),
    });
  }

  const handshake = new Timer(giveUp).start(HANDSHAKE_MS);
  // If a Content-Security-Policy forbids the WebSocket, Chromium reports only an error.
  socket.onclose = socket.onerror = () => (hasHead ? receiver.onEnd() : giveUp());
  socket.onopen = () => {
    handshake.stop();

    socket.send(JSON.stringify({authorization: headers.Authorization}));
    socket.send(JSON.stringify({get: body ? `/topics?${body}` : path}));
  };
  socket.onmessage = (/** @type {{data: unknown}} */ {data}) => {
    const text = String(data);
    const status = hasHead ? 200 : readStatus(text);
    if (!hasHead) receiver.onHead(status, status === 200 ? "application/x-ndjson" : "application/problem+json");
    hasHead = true;
    working.add(url);
    room -= text.length;
    receiver.onText(text);
    if (room < 0 && socket.onmessage) receiver.onEnd();
  };
  return {
    close: () => (fallback ? fallback.close() : close()),
    pause(isPaused) {
      room = isPaused ? Math.min(room, BUFFER_CHARACTERS) : Infinity;
      fallback?.pause(isPaused);
    },
  };
}

/** A refusal is a first frame with a status and a code. @param {string} frame */
function readStatus(frame) {
  try {
    const {status, code} = JSON.parse(frame.split("\n", 1)[0]);
    return code && typeof status === "number" ? status : 200;
  } catch {
    return 200; // the receiver fails on the same line
  }
}
