// Carries requests over the sockets of Node.js. For each request, fetch() and node:http need several times the
// processor time of everything else that a call does, and fetch() cannot read an answer while its request is open.

/** @import {Link, Receiver, Request} from "./link.js" */
import {loadBuiltin} from "./builtin.js";
import {ResponseParser} from "./response.js";
import {now, Timer} from "./time.js";

export const IDLE_MS = 4000; // less than the time after which common proxies close an idle connection
const IDLE_CONNECTIONS_MAX = 16;
const NOT_ASCII = /[\x80-\xff]/;

/** The modules of Node.js, and the buffer into which all sockets read. @type {any} */
let node;

/** Has to finish before the first request. @param {boolean} needsTls */
export async function loadSockets(needsTls) {
  const names = ["node:net", "node:buffer", "node:string_decoder", ...(needsTls ? ["node:tls"] : [])];
  const [net, {Buffer}, {StringDecoder}, tls] = await Promise.all(names.map(loadBuiltin));
  node ??= {net, Buffer, StringDecoder, input: Buffer.allocUnsafe(64 * 1024)};
  node.tls ??= tls;
}

/** The connections to one broker. Idle ones keep no process alive. */
export class Pool {
  /** The most recently used connection is the last. @type {Connection[]} */
  idle = [];
  #sweeper = new Timer(() => this.#sweep(), false);

  /** @param {string} url */
  constructor(url) {
    this.url = new URL(url);
    this.prefix = this.url.pathname.replace(/\/$/, "");
    this.commonHeaders = `Host: ${this.url.host}\r\nUser-Agent: hearsay-client\r\n`;
  }

  /** @param {Request} request @param {Receiver} receiver @returns {Link} */
  open(request, receiver) {
    this.#sweep(); // timers do not run while a process is frozen, as on a serverless platform
    return (this.idle.pop() ?? new Connection(this)).send(request, receiver);
  }

  /** @param {Connection} connection */
  keep(connection) {
    connection.idleSince = now();
    if (this.idle.push(connection) > IDLE_CONNECTIONS_MAX) this.idle[0].destroy();
    if (!this.#sweeper.isRunning) this.#sweeper.start(IDLE_MS / 2);
  }

  #sweep() {
    while (this.idle.length > 0 && now() - this.idle[0].idleSince >= IDLE_MS / 2) this.idle[0].destroy();
    if (this.idle.length > 0 && !this.#sweeper.isRunning) this.#sweeper.start(IDLE_MS / 2);
  }
}

/** A connection carries one request at a time. */
class Connection {
  idleSince = 0;
  #pool;
  #socket;
  #decoder = new node.StringDecoder();
  #parser = new ResponseParser();
  /** @type {Receiver | undefined} */
  #receiver;
  #isSending = false;

  /** @param {Pool} pool */
  constructor(pool) {
    const {protocol, hostname, port} = pool.url;
    const isSecure = protocol === "https:";
    const host = hostname.replace(/^\[|\]$/g, "");
    this.#pool = pool;
    this.#socket = (isSecure ? node.tls : node.net).connect({
      host,
      port: Number(port || (isSecure ? 443 : 80)),
      servername: node.net.isIP(host) ? undefined : host,
      onread: {buffer: node.input, callback: (/** @type {number} */ count) => this.#receive(count)},
    });
    this.#socket.setNoDelay(true);
    this.#socket.on("error", (/** @type {Error} */ cause) => this.#fail(cause));
    this.#socket.on("end", () => this.#onEnd());
    this.#socket.on("close", () => this.#onEnd());
  }

  /** @param {Request} request @param {Receiver} receiver @returns {Link} */
  send({method, path, headers, body, staysOpen = false, isBackground}, receiver) {
    let text = `${method} ${this.#pool.prefix}${path} HTTP/1.1\r\n${this.#pool.commonHeaders}`;
    for (const name in headers) text += `${name}: ${headers[name]}\r\n`;
    if (body === undefined) text += "\r\n";
    else if (staysOpen) text += `Transfer-Encoding: chunked\r\n\r\n${frameChunk(body)}`;
    else text += `Content-Length: ${node.Buffer.byteLength(body)}\r\n\r\n${body}`;
    this.#receiver = receiver;
    this.#parser = new ResponseParser();
    this.#isSending = staysOpen;
    if (isBackground) this.#socket.unref();
    else this.#socket.ref();
    this.#socket.write(text);
    // The link may outlive its request, and must not touch the next one.
    return {
      close: () => {
        if (this.#receiver === receiver) this.destroy();
      },
      pause: isPaused => {
        if (this.#receiver === receiver) this.#socket[isPaused ? "pause" : "resume"]();
      },
      write: text => {
        if (this.#receiver !== receiver) return;
        this.#isSending = text !== "";
        this.#socket.write(frameChunk(text));
      },
    };
  }

  /** @param {number} count of the bytes in the shared buffer */
  #receive(count) {
    const receiver = this.#receiver;
    const parser = this.#parser;
    if (!receiver) return this.destroy();
    const hadHead = parser.status !== 0;
    let body;
    try {
      body = parser.feed(node.input.toString("latin1", 0, count));
    } catch (cause) {
      return this.#fail(cause);
    }
    if (NOT_ASCII.test(body)) body = this.#decoder.write(node.Buffer.from(body, "latin1"));
    if (!hadHead && parser.status !== 0) receiver.onHead(parser.status, parser.contentType);
    if (body && this.#receiver === receiver) receiver.onText(body);
    if (parser.state === "done" && this.#receiver === receiver) this.#finish(receiver);
  }

  /** @param {Receiver} receiver */
  #finish(receiver) {
    this.#receiver = undefined;
    this.#decoder.end();
    if (this.#parser.isReusable && !this.#isSending && this.#socket.writableLength === 0) {
      if (this.#socket.isPaused()) this.#socket.resume();
      this.#socket.unref();
      this.#pool.keep(this);
    } else {
      this.destroy();
    }
    receiver.onEnd();
  }

  #onEnd() {
    const endsAnswer = !this.#receiver || this.#parser.state === "rest";
    this.#fail(endsAnswer ? undefined : new Error("the other side has closed the connection"));
  }

  /** @param {unknown} cause */
  #fail(cause) {
    const receiver = this.#receiver;
    const wasIdle = this.idleSince > 0 && this.#parser.status === 0;
    this.destroy();
    // The other idle connections are older, so the next attempt needs a new one.
    if (wasIdle) for (const other of [...this.#pool.idle]) other.destroy();
    receiver?.onEnd(cause, wasIdle);
  }

  destroy() {
    const index = this.#pool.idle.indexOf(this);
    if (index >= 0) this.#pool.idle.splice(index, 1);
    this.#receiver = undefined;
    this.#socket.destroy();
  }
}

/** @param {string} text */
function frameChunk(text) {
  return `${node.Buffer.byteLength(text).toString(16)}\r\n${text}\r\n`;
}
