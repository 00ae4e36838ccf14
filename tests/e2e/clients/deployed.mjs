// The counterpart of deployed.py. usage: deployed.mjs node BROKER OPTIONS STOPS
import {once} from "node:events";
import {setTimeout as sleep} from "node:timers/promises";
import {Client} from "hearsay-client";

const [form, url, settings, stops] = process.argv.slice(2);
const {concurrency, job_timeout: jobSeconds, stop_timeout: stopSeconds} = JSON.parse(settings);
const options = {
  concurrency,
  jobTimeout: jobSeconds && jobSeconds * 1000,
  stopTimeout: stopSeconds && stopSeconds * 1000,
};

async function perform(job) {
  if (job.text === "outlasts the stop") {
    await once(job.signal, "abort");
    await sleep(1500);
    console.log("finished");
  } else if (job.text === "hangs") {
    await new Promise(() => {});
  } else if (job.text === "has a bug") {
    job.missing();
  } else if (/^\d+$/.test(job.text)) {
    await sleep(Number(job.text) % 3);
  }
}

for (let run = 0; run <= Number(stops); run++) {
  const stop = new AbortController();
  let jobsUntilStop = run < Number(stops) ? 1 + ((run * 37) % 120) : Infinity;
  const handle = job => {
    console.log(job.text);
    if (--jobsUntilStop === 0) process.kill(process.pid, "SIGTERM");
    return perform(job);
  };
  process.once("SIGTERM", () => stop.abort());
  await new Client(url).work(form, handle, {...options, signal: stop.signal});
  console.log("stopped");
}
