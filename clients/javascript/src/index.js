// A client for the Hearsay message broker. api.d.ts describes each call and option.

/** @import * as api from "./api.js" */
import {Brokers} from "./brokers.js";
import {Publisher} from "./publisher.js";
import {follow, watch} from "./reader.js";
import {Requests} from "./requests.js";
import {Worker} from "./worker.js";

export {FinalFailure, HearsayError, RetryLater} from "./errors.js";

const PUBLISH_OPTIONS = ["key", "acks", "retain", "type", "meta", "expire", "delay"];

/** @implements {api.Client} */
export class Client {
  #brokers;
  #publisher;
  #requests;

  /** @param {string | URL | (string | URL)[]} brokers @param {api.ClientOptions} options */
  constructor(brokers = "http://127.0.0.1:3000", options = {}) {
    this.#brokers = new Brokers(brokers, options);
    this.#publisher = new Publisher(this.#brokers);
    this.#requests = new Requests(this.#brokers, this.#publisher, options.replies);
  }

  /** @type {api.Client["publish"]} */
  async publish(topic, body, {signal, ...options} = {}) {
    // A misspelt `acks` or `key` would go unnoticed until a message is lost or repeated.
    const unknown = Object.keys(options).find(name => !PUBLISH_OPTIONS.includes(name));
    if (unknown) throw new TypeError(`publish() has no option "${unknown}": use ${PUBLISH_OPTIONS.join(", ")}`);
    const [receipt] = await this.#publisher.publish([{...options, topic, body}], signal);
    return receipt;
  }

  /** @type {api.Client["publishBatch"]} */
  publishBatch(drafts, {signal} = {}) {
    return this.#publisher.publish(drafts, signal);
  }

  /** @type {api.Client["follow"]} */
  follow(filter, options = {}) {
    return follow(this.#brokers, filter, options);
  }

  /** @type {api.Client["watch"]} */
  watch(filter, {signal} = {}) {
    return watch(this.#brokers, filter, signal);
  }

  /** @type {api.Client["work"]} */
  work(group, handler, options = {}) {
    return new Worker(this.#brokers, group, handler).run(options);
  }

  /** @type {api.Client["request"]} */
  request(topic, body, options) {
    return this.#requests.request(topic, body, options);
  }

  /** @type {api.Client["serve"]} */
  serve(filter, handler, options) {
    return this.#requests.serve(filter, handler, options);
  }
}
