// Requests and replies are ordinary messages with the response topic and correlation data of MQTT 5, so the other side
// can be an MQTT client. Servers are the workers of a group: they share the requests, and a request waits for a server.

/** @import * as api from "./api.js" */
/** @import {Brokers} from "./brokers.js" */
/** @import {Causes} from "./causes.js" */
/** @import {Publisher} from "./publisher.js" */
import {describe, FinalFailure, HearsayError} from "./errors.js";
import {subscribe} from "./reader.js";
import {onAbort, Scope} from "./scope.js";
import {checkTimeout, Timer} from "./time.js";
import {Message, randomId} from "./wire.js";
import {Worker} from "./worker.js";

const LINGER_MS = 100; // an idle inbox stays open for the next request, but fetch() would keep a program from ending

/** One subscription for all replies. The time limits of the requests keep the process alive, so the inbox does not. */
class Inbox {
  scope = new Scope();
  /** @type {Map<string, {resolve: (reply: Message) => void, reject: (error: unknown) => void}>} */
  waiting = new Map();
  linger = new Timer(() => this.waiting.size === 0 && this.scope.abort(), false);

  /** @param {Brokers} brokers @param {Causes} causes @param {string} topic */
  constructor(brokers, causes, topic) {
    /** @type {Promise<void>} */
    this.opened = new Promise(resolve => this.#read(brokers, causes, topic, resolve));
  }

  /** @param {Brokers} brokers @param {Causes} causes @param {string} topic @param {() => void} onOpen */
  async #read(brokers, causes, topic, onOpen) {
    try {
      for await (const lines of subscribe(brokers, topic, {signal: this.scope, isBackground: true})) {
        onOpen();
        for (const line of lines) {
          const request = this.waiting.get(line.meta?.["correlation-data"]);
          if (request) causes.noteRead(this, line.cursor);
          request?.resolve(new Message(line));
        }
      }
    } catch (error) {
      this.scope.abort();
      if (error instanceof HearsayError) error.message = `cannot read "${topic}": ${error.message}`;
      for (const {reject} of this.waiting.values()) reject(error);
    }
  }
}

export class Requests {
  #brokers;
  #causes;
  #publisher;
  #replyTopic;
  #idPrefix = randomId();
  #idCount = 0;
  /** @type {Inbox | undefined} */
  #inbox;

  /** @param {Brokers} brokers @param {Causes} causes @param {Publisher} publisher */
  constructor(brokers, causes, publisher, replies = "replies") {
    this.#brokers = brokers;
    this.#causes = causes;
    this.#publisher = publisher;
    this.#replyTopic = `${replies}/${randomId()}`;
  }

  /** @type {api.Client["request"]} */
  async request(topic, body, {timeout = this.#brokers.timeout, type, meta, signal} = {}) {
    checkTimeout(timeout);
    const id = this.#idPrefix + this.#idCount++;
    const expire = timeout < Infinity ? `${Math.ceil(timeout / 1000)}s` : undefined;
    meta = {...meta, "response-topic": this.#replyTopic, "correlation-data": id};
    if (!this.#inbox || this.#inbox.scope.aborted)
      this.#inbox = new Inbox(this.#brokers, this.#causes, this.#replyTopic);
    const inbox = this.#inbox;
    const scope = new Scope(signal).limit(timeout);
    try {
      /** @type {Message} */
      const reply = await new Promise((resolve, reject) => {
        inbox.waiting.set(id, {resolve, reject});
        onAbort(scope, () => reject(scope.reason));
        inbox.opened.then(() => this.#publisher.publish({topic, body, type, meta, expire}, scope)).catch(reject);
      });
      scope.listeners.clear(); // a reply may overtake its request's receipt, and aborting that publish would leave the broker
      if (!("error" in reply.meta)) return reply;
      throw new HearsayError("request_failed", `the server of "${topic}" has failed: ${reply.text}`);
    } catch (error) {
      if (signal?.aborted || !scope.aborted) throw error;
      const advice = `Check that a program serves this topic, and may publish to ${this.#replyTopic}`;
      throw new HearsayError("no_reply", `no reply from "${topic}" within ${timeout} ms. ${advice}`);
    } finally {
      scope.abort();
      inbox.waiting.delete(id);
      if (inbox.waiting.size === 0) inbox.linger.start(LINGER_MS);
    }
  }

  /** @type {api.Client["serve"]} */
  async serve(filter, handler, {group = groupOf(filter), concurrency, jobTimeout, stopTimeout, signal} = {}) {
    const options = {topic: filter, start: "1m", lease: "5s", concurrency, jobTimeout, stopTimeout, signal};
    const worker = new Worker(this.#brokers, group, request => this.#reply(request, handler), options);
    worker.answerTimeout = (request, error) => this.#replyWithError(request, error);
    await worker.run();
  }

  /** @param {api.Job} request @param {(request: api.Job) => unknown} handler */
  async #reply(request, handler) {
    const {"response-topic": topic, "correlation-data": id} = request.meta;
    if (!topic) throw new FinalFailure("the message has no response-topic: send it with request()");
    /** @type {Record<string, string>} */
    const meta = id ? {"correlation-data": id} : {};
    let body;
    try {
      body = (await handler(request)) ?? null;
    } catch (cause) {
      if (request.signal.aborted) throw request.signal.reason;
      this.#brokers.report(new Error(`request ${request.id} has failed`, {cause}));
      body = describe(cause);
      meta.error = "1";
    }
    await this.#publisher.publish({topic, body, meta, expire: "1m"}).catch(async error => {
      if (error.code === "unavailable") throw error;
      await this.#replyWithError(request, error);
      // Another attempt would repeat the handler's effects, only to be refused again.
      throw new FinalFailure(describe(error));
    });
  }

  /** @param {Pick<api.Job, "meta">} request @param {unknown} error */
  async #replyWithError({meta: {"response-topic": topic, "correlation-data": id}}, error) {
    const meta = {...(id && {"correlation-data": id}), error: "1"};
    await this.#publisher
      .publish({topic, body: describe(error), meta, expire: "1m"})
      .catch(cause => this.#brokers.report(cause));
  }
}

/** The client for Python derives the same name. @param {string} filter */
function groupOf(filter) {
  return `serve.${filter.replaceAll("/", ".").replace(/[^\w.-]/gu, "_")}`.slice(0, 64);
}
