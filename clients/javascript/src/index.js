// A client for the Hearsay message broker. api.d.cts describes each call and option.

/** @import * as api from "./api.js" */
import {Attempts} from "./attempts.js";
import {Brokers} from "./brokers.js";
import {Causes} from "./causes.js";
import {FinalFailure, HearsayError, RetryLater} from "./errors.js";
import {declareGroup, encodeGroup, pathOfGroup} from "./groups.js";
import {JobCalls} from "./job-calls.js";
import {checkPublishOptions, refuseIds, warnOfUnknown} from "./options.js";
import {Publisher} from "./publisher.js";
import {follow, read, readRetained, watch} from "./reader.js";
import {Requests} from "./requests.js";
import {decodeGroup} from "./wire.js";
import {Worker} from "./worker.js";

export {FinalFailure, HearsayError, RetryLater};

/** @implements {api.Client} */
export class Client {
  #brokers;
  #causes = new Causes();
  #publisher;
  #requests;

  /** @param {string | URL | (string | URL)[]} brokers @param {api.ClientOptions} options */
  constructor(brokers = "http://127.0.0.1:3000", options = {}) {
    warnOfUnknown("new Client()", options);
    this.#brokers = new Brokers(brokers, options);
    this.#publisher = new Publisher(this.#brokers, this.#causes);
    this.#requests = new Requests(this.#brokers, this.#causes, this.#publisher, options.replies);
  }

  /** @type {api.Client["publish"]} */
  async publish(topic, body, options) {
    if (options === undefined) return await this.#publisher.publish({topic, body});
    const {signal, ...rest} = options;
    checkPublishOptions(rest);
    return await this.#publisher.publish({topic, body, ...rest}, signal);
  }

  /** @type {api.Client["publishBatch"]} */
  async publishBatch(drafts, options) {
    const list = Array.from(drafts);
    warnOfUnknown("publishBatch()", options);
    for (const draft of list) warnOfUnknown("a draft", draft);
    return this.#publisher.publishBatch(list, options?.signal);
  }

  /** @type {api.Client["cancelDelayed"]} */
  async cancelDelayed(id, options) {
    if (typeof id !== "string" || !/^[\w-]+$/.test(id))
      throw new TypeError(`cannot cancel ${JSON.stringify(id)}: pass the id of the delayed message's receipt`);
    await this.#begin("cancelDelayed()", options).call({method: "DELETE", path: `/delayed/${id}`});
  }

  /** @type {api.Client["follow"]} */
  follow(filter, options = {}) {
    warnOfUnknown("follow()", options);
    return follow(this.#brokers, this.#causes, filter, options);
  }

  /** @type {api.Client["read"]} */
  read(filter, options = {}) {
    warnOfUnknown("read()", options);
    return read(this.#brokers, this.#causes, filter, options);
  }

  /** @type {api.Client["retained"]} */
  retained(topic, options) {
    warnOfUnknown("retained()", options);
    return readRetained(this.#brokers, this.#causes, topic, options?.signal);
  }

  /** @type {api.Client["message"]} */
  async message(id, options) {
    return this.#jobCalls("message()", options).readMessage(id);
  }

  /** @type {api.Client["watch"]} */
  watch(filter, options) {
    warnOfUnknown("watch()", options);
    return watch(this.#brokers, filter, options?.signal);
  }

  /** @type {api.Client["work"]} */
  work(group, handler, options = {}) {
    warnOfUnknown("work()", options);
    return new Worker(this.#brokers, group, handler, options).run();
  }

  /** @type {api.Client["request"]} */
  request(topic, body, options) {
    warnOfUnknown("request()", options);
    return this.#requests.request(topic, body, options);
  }

  /** @type {api.Client["serve"]} */
  serve(filter, handler, options) {
    warnOfUnknown("serve()", options);
    return this.#requests.serve(filter, handler, options);
  }

  /** @type {api.Client["createGroup"]} */
  async createGroup(name, options = {}) {
    await declareGroup(this.#begin("createGroup()", options), pathOfGroup(name), encodeGroup(options));
    return this.group(name, {signal: options.signal});
  }

  /** @type {api.Client["group"]} */
  async group(name, options) {
    return decodeGroup(await this.#begin("group()", options).call({path: pathOfGroup(name)}));
  }

  /** @type {api.Client["groups"]} */
  async groups(options) {
    return (await this.#begin("groups()", options).call({path: "/groups"})).groups.map(decodeGroup);
  }

  /** @type {api.Client["pauseGroup"]} */
  async pauseGroup(name, options) {
    await this.#begin("pauseGroup()", options).call({path: `${pathOfGroup(name)}/pause`, body: ""});
  }

  /** @type {api.Client["resumeGroup"]} */
  async resumeGroup(name, options) {
    await this.#begin("resumeGroup()", options).call({path: `${pathOfGroup(name)}/resume`, body: ""});
  }

  /** @type {api.Client["removeGroup"]} */
  async removeGroup(name, options) {
    await this.#begin("removeGroup()", options).call({method: "DELETE", path: pathOfGroup(name)});
  }

  /** @type {api.Client["jobs"]} */
  jobs(group, options = {}) {
    return this.#jobCalls("jobs()", options).list(group, options);
  }

  /** @type {api.Client["job"]} */
  async job(group, id, options) {
    return this.#jobCalls("job()", options).readJob(group, id);
  }

  /** @type {api.Client["cancelJobs"]} */
  async cancelJobs(group, ids, options) {
    return this.#jobCalls("cancelJobs()", options).change(group, "cancel", ids);
  }

  /** @type {api.Client["retryJobs"]} */
  async retryJobs(group, ids, options) {
    return this.#jobCalls("retryJobs()", options).change(group, "retry", ids);
  }

  /** @type {api.Client["discardJobs"]} */
  async discardJobs(group, ids, options) {
    return this.#jobCalls("discardJobs()", options).change(group, "discard", ids);
  }

  /** @type {api.Client["retryDead"]} */
  async retryDead(group, options) {
    refuseIds("retryDead()", "retryJobs()", options);
    return (await this.#jobCalls("retryDead()", options).changeAllDead(group, "retry-dead")).retried;
  }

  /** @type {api.Client["discardDead"]} */
  async discardDead(group, options) {
    refuseIds("discardDead()", "discardJobs()", options);
    return (await this.#jobCalls("discardDead()", options).changeAllDead(group, "discard-dead")).discarded;
  }

  /** @param {string} call @param {api.Abortable} [options] */
  #jobCalls(call, options) {
    warnOfUnknown(call, options);
    return new JobCalls(this.#brokers, options?.signal);
  }

  /** Begins a call that the client repeats within its timeout. @param {string} call @param {api.Abortable} [options] */
  #begin(call, options) {
    warnOfUnknown(call, options);
    return new Attempts(this.#brokers, options?.signal, this.#brokers.timeout);
  }
}
