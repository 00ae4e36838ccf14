// Publishes batches for bench/clients/run, and prints their count and rate. usage: publish.mjs URL BATCH SECONDS
import {createRequire} from "node:module";
import {Client} from "../../clients/javascript/src/index.js";

const [url, batch, seconds] = process.argv.slice(2);
const bodies = Array(Number(batch)).fill("x".repeat(100));

async function connect() {
  if (url.startsWith("http:")) {
    const client = new Client(url);
    return () => client.publishBatch(bodies.map(body => ({topic: "bench", body})));
  }
  const nats = createRequire(new URL("../../build/nats/", import.meta.url))("nats");
  const stream = (await nats.connect({servers: url, noAsyncTraces: true})).jetstream();
  const encoded = bodies.map(body => Buffer.from(body));
  return () => Promise.all(encoded.map(body => stream.publish("bench", body)));
}

const publish = await connect();
let total = 0;
let rate = 0;
for (const durationMs of [1000, Number(seconds) * 1000]) {
  const start = performance.now();
  let count = 0;
  while (performance.now() - start < durationMs) count += (await publish()).length;
  rate = (1000 * count) / (performance.now() - start);
  total += count;
}
process.stdout.write(`${total} ${rate}\n`, () => process.exit());
