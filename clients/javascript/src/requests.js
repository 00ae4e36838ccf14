// Requests and replies are ordinary messages with the response topic and correlation data of MQTT 5, so the other side
// can be an MQTT client. Servers are the workers of a group: they share the requests, and a request waits for a server.

/** @import * as api from "./api.js" */
/** @import {Brokers} from "./brokers.js" */
/** @import {Publisher} from "./publisher.js" */
import {checkTimeout} from "./brokers.js";
import {describe, FinalFailure, HearsayError} from "./errors.js";
import {subscribe} from "./reader.js";
import {Scope} from "./scope.js";
import {Message, randomId} from "./wire.js";
import {Worker} from "./worker.js";

const LINGER_MS = 100; // an idle inbox stays open for the next request, but must not keep a program from ending

/** One subscription for all replies, because a browser opens only six connections to a broker. */
class Inbox {
  scope = new Scope();
  /** @type {Map<string, {resolve: (reply: Message) => void, reject: (error: unknown) => void}>} */
  waiting = new Map();

  /** @param {Brokers} brokers @param {string} topic */
  constructor(brokers, topic) {
    /** @type {Promise<void>} */
    this.opened = new Promise(resolve => this.#read(brokers, topic, resolve));
  }

  /** @param {Brokers} brokers @param {string} topic @param {() => void} onOpen */
  async #read(brokers, topic, onOpen) {
    try {
      for await (const line of subscribe(brokers, topic, {signal: this.scope.signal})) {
        onOpen();
        this.waiting.get(line.meta?.["correlation-data"])?.resolve(new Message(line));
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
  #publisher;
  #replyTopic;
  /** @type {Inbox | undefined} */
  #inbox;

  /** @param {Brokers} brokers @param {Publisher} publisher */
  constructor(brokers, publisher, replies = "replies") {
    this.#brokers = brokers;
    this.#publisher = publisher;
    this.#replyTopic = `${replies}/${randomId()}`;
  }

  /** @type {api.Client["request"]} */
  async request(topic, body, {timeout = this.#brokers.timeout, type, meta, signal} = {}) {
    checkTimeout(timeout);
    const id = randomId();
    const expire = timeout < Infinity ? `${Math.ceil(timeout / 1000)}s` : undefined;
    meta = {...meta, "response-topic": this.#replyTopic, "correlation-data": id};
    const scope = new Scope(signal);
    scope.limit(timeout);
    try {
      const reply = await this.#exchange(id, {topic, body, type, meta, expire}, scope);
      if (!("error" in reply.meta)) return reply;
      throw new HearsayError("request_failed", `the server of "${topic}" has failed: ${reply.text}`);
    } catch (error) {
      if (signal?.aborted || !scope.signal.aborted) throw error;
      const advice = `Check that a program serves this topic, and may publish to ${this.#replyTopic}`;
      throw new HearsayError("no_reply", `no reply from "${topic}" within ${timeout} ms. ${advice}`);
    } finally {
      scope.abort();
    }
  }

  /** @param {string} id @param {api.Draft} draft @param {Scope} scope @returns {Promise<Message>} */
  #exchange(id, draft, scope) {
    if (!this.#inbox || this.#inbox.scope.signal.aborted) this.#inbox = new Inbox(this.#brokers, this.#replyTopic);
    const inbox = this.#inbox;
    inbox.scope.limit(Infinity);
    const reply = new Promise((resolve, reject) => {
      inbox.waiting.set(id, {resolve, reject});
      inbox.opened.then(() => this.#publisher.publish([draft], scope.signal)).catch(reject);
    });
    return scope.race(reply).finally(() => {
      inbox.waiting.delete(id);
      if (inbox.waiting.size === 0) inbox.scope.limit(LINGER_MS);
    });
  }

  /** @type {api.Client["serve"]} */
  async serve(filter, handler, {group = groupOf(filter), concurrency, signal} = {}) {
    const worker = new Worker(this.#brokers, group, request => this.#reply(request, handler));
    await worker.run({topic: filter, start: "1m", lease: "5s", concurrency, signal});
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
      request.signal.throwIfAborted();
      this.#brokers.report(new Error(`request ${request.id} has failed`, {cause}));
      body = describe(cause);
      meta.error = "1";
    }
    await this.#publisher.publish([{topic, body, meta, expire: "1m"}]).catch(async error => {
      if (error.code === "unavailable") throw error;
      const failure = {topic, body: describe(error), meta: {...meta, error: "1"}, expire: "1m"};
      await this.#publisher.publish([failure]).catch(this.#brokers.report);
      // Another attempt would repeat the handler's effects, only to be refused again.
      throw new FinalFailure(describe(error));
    });
  }
}

/** The client for Python derives the same name. @param {string} filter */
function groupOf(filter) {
  return `serve.${filter.replaceAll("/", ".").replace(/[^\w.-]/gu, "_")}`.slice(0, 64);
}
