// The loads of bench/clients/run for our client for JavaScript and for nats.js.
// The program runs in a folder that has both packages, so that Node.js resolves them as it does for a user.
import {randomUUID} from "node:crypto";

const [system, row, url] = process.argv.slice(2);
const [durationMs, limit] = [1000 * Number(process.argv[5]), Number(process.argv[6])];
const BODY = "x".repeat(100);
const callers = {publish: 1, callers: 100}[row];
const concurrency = {jobs: 50, "jobs-cheapest": 50, job: 1}[row];

/** Warms up for the duration or a third of the limit, and then measures for the duration or until the limit. */
class Meter {
  /** @type {unknown[]} */
  bodies = [];
  isDone = false;
  /** @type {number[][]} */
  #marks = [];
  #nextCount = limit / 3;
  #nextMs = performance.now() + durationMs;

  /** Notes one operation. Returns true for the one that ends the measurement. @param {unknown} body */
  count(body) {
    const count = this.bodies.push(body);
    if (this.isDone || (count < this.#nextCount && performance.now() < this.#nextMs)) return false;
    [this.#nextCount, this.#nextMs] = [limit, performance.now() + durationMs];
    const {user, system} = process.cpuUsage();
    this.isDone = this.#marks.push([count, performance.now() / 1000, (user + system) / 1e6]) > 1;
    return this.isDone;
  }

  report() {
    const [count, seconds, processor_s] = this.#marks[1].map((after, index) => after - this.#marks[0][index]);
    const totals = {total: this.bodies.length, distinct: new Set(this.bodies).size};
    return JSON.stringify({count, seconds, processor_s, ...totals});
  }
}

/** @param {string} name */
const load = name => import(name);
const nextQuestion = () => String(meter.bodies.length).padStart(100, "0");

/** @param {() => Promise<unknown>} call @param {number} length */
async function repeat(call, length) {
  const loop = async () => {
    while (!meter.isDone) meter.count(await call());
  };
  await Promise.all(Array.from({length}, loop));
}

/** @param {typeof import("../../clients/javascript/src/api.js")} hearsay */
async function loadHearsay({Client}) {
  const client = new Client(url);
  const stop = new AbortController();
  if (callers) {
    await repeat(async () => (await client.publish("bench", BODY)).id, callers);
  } else if (concurrency) {
    await client.work("bench", job => meter.count(job.text) && stop.abort(), {concurrency, signal: stop.signal});
  } else if (row === "request") {
    client.serve("bench", request => request.text);
    await repeat(async () => (await client.request("bench", nextQuestion())).text, 1);
  } else {
    for await (const message of client.follow("bench", {cursor: "earliest"})) if (meter.count(message.text)) break;
  }
}

/** Like our worker, this one learns whether each result has arrived. @param {any} consumer */
async function workNats(consumer) {
  if (row === "job") {
    while (!meter.isDone) {
      const job = await consumer.next();
      meter.count(job.string());
      await job.ackAck();
    }
    return;
  }
  // The consumer's max_ack_pending limits the jobs that run at once.
  const running = new Set();
  for await (const job of await consumer.consume()) {
    meter.count(job.string());
    if (row === "jobs-cheapest") {
      job.ack();
    } else {
      const result = job.ackAck().then(() => running.delete(result));
      running.add(result);
    }
    if (meter.isDone) break;
  }
  await Promise.all(running);
}

/** @param {any} transport @param {any} streams */
async function loadNats(transport, streams) {
  const connection = await transport.connect({servers: url});
  const client = streams.jetstream(connection);
  if (callers) {
    await repeat(async () => (await client.publish("bench", BODY, {msgID: randomUUID()})).seq, callers);
  } else if (concurrency) {
    await workNats(await client.consumers.get("bench", "bench"));
  } else if (row === "request") {
    /** @param {unknown} _ @param {any} request */
    const callback = (_, request) => request.respond(request.string());
    connection.subscribe("echo", {queue: "servers", callback});
    await repeat(async () => (await connection.request("echo", nextQuestion(), {timeout: 30_000})).string(), 1);
  } else {
    const ordered = await client.consumers.get("bench");
    for await (const message of await ordered.consume({max_messages: 1000})) if (meter.count(message.string())) break;
  }
  await connection.flush();
}

const names = system === "hearsay" ? ["hearsay-client"] : ["@nats-io/transport-node", "@nats-io/jetstream"];
const [first, second] = await Promise.all(names.map(load));
const meter = new Meter();
await (system === "hearsay" ? loadHearsay(first) : loadNats(first, second));
process.stdout.write(`${meter.report()}\n`, () => process.exit());
