// Starts a broker for a program's tests. This file is CommonJS, which both import and require() can load.

"use strict";

const {spawn} = require("node:child_process");
const {clearTimeout, setTimeout} = require("node:timers"); // fake timers leave these alone

const START_MS = 60_000;
const STOP_MS = 10_000;
const LOG_CHARACTERS_MAX = 4000;
const OPTIONS = ["program", "args"];

/**
 * The broker stops and removes its folder when its standard input ends, which also happens if this process is killed.
 * It has a session of its own, so that it survives a signal to the whole process group for long enough to do that.
 * @param {{program?: string, args?: string[]}} options
 */
async function startBroker(options = {}) {
  const unknown = Object.keys(options).find(name => !OPTIONS.includes(name));
  if (unknown) throw new TypeError(`startBroker() has no option "${unknown}": use ${OPTIONS.join(", ")}`);
  const {program = process.env.HEARSAY_PROGRAM || "hearsay", args = []} = options;
  const child = spawn(program, ["broker", "--free-port", "--temporary", "--host", "127.0.0.1", ...args], {
    detached: true,
  });
  const handles = /** @type {import("node:net").Socket[]} */ ([child, child.stdin, child.stdout, child.stderr]);
  let log = "";
  child.stderr.setEncoding("utf8").on("data", text => (log = (log + text).slice(-LOG_CHARACTERS_MAX)));
  child.stdin.on("error", () => {});
  /** Resolves with the reason for the broker's end. @type {Promise<string>} */
  const ended = new Promise(resolve => {
    child.on("error", error => resolve(error.message));
    child.on("close", (code, signal) => resolve(log.trim() || `it ended with ${signal ?? `exit code ${code}`}`));
  });

  async function stop() {
    for (const handle of handles) if (!handle.destroyed) handle.ref();
    child.kill();
    const timer = setTimeout(() => child.kill("SIGKILL"), STOP_MS);
    await ended;
    clearTimeout(timer);
  }

  const timer = setTimeout(stop, START_MS);
  let output = "";
  await new Promise(resolve => {
    child.stdout.on("data", text => (output += text).includes("\n") && resolve(undefined));
    ended.then(resolve);
  });
  clearTimeout(timer);
  if (!/^\d+\n$/.test(output)) {
    await stop();
    const advice =
      "Install a Hearsay newer than 0.5.0, or name its program in the option `program` or in HEARSAY_PROGRAM";
    throw new Error(`cannot start the broker "${program}": ${await ended}\nCheck the arguments. ${advice}`);
  }
  // A test that forgets stop() still ends.
  for (const handle of handles) handle.unref();
  const asyncDispose = /** @type {any} */ (Symbol).asyncDispose ?? Symbol.for("nodejs.asyncDispose");
  return {url: `http://127.0.0.1:${Number(output)}`, port: Number(output), stop, [asyncDispose]: stop};
}

module.exports = {startBroker};
