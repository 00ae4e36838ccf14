// One browser for many tests.  A line on standard input is JSON, and is answered with a line:
// an object, the options of a new context, whose empty page replaces the one before;
// or a string, the body of an async function with `page`, `context`, `complaints` of the page, and `axe`, the
// violations in what is shown.
import {createInterface} from "node:readline";
import {readFileSync} from "node:fs";
import {chromium} from "playwright-core";

const [, , executablePath] = process.argv;
const quiet = ["--disable-quic", "--disable-background-networking", "--disable-component-update", "--disable-sync",
  "--host-resolver-rules=MAP raspberrypi.local 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost", "--enable-precise-memory-info"];
const browser = await chromium.launch({executablePath, args: quiet});
let context, page, complaints;

async function open(options) {
  await context?.close();
  context = await browser.newContext({viewport: {width: 1280, height: 900}, ...options});
  context.setDefaultTimeout(20000);
  page = await context.newPage();
  const mine = complaints = [];
  page.on("pageerror", error => mine.push(String(error)));
  page.on("console", said => /Content Security|Trusted/i.test(said.text()) && mine.push(said.text()));
}

const source = readFileSync(new URL("node_modules/axe-core/axe.min.js", import.meta.url), "utf8");
async function axe() {
  const client = await context.newCDPSession(page); // the page's policy admits no other script
  await client.send("Runtime.evaluate", {expression: source});
  const found = await client.send("Runtime.evaluate", {
    expression: "axe.run().then(r => r.violations.map(v => v.id + ': ' + v.nodes.map(n => n.target + ' ' + n.failureSummary).join('; ')))",
    awaitPromise: true, returnByValue: true,
  });
  await client.detach();
  return found.result.value ?? [JSON.stringify(found)];
}

const Run = Object.getPrototypeOf(async () => {}).constructor;
for await (const line of createInterface({input: process.stdin})) {
  const asked = JSON.parse(line);
  let said;
  try {
    const run = typeof asked === "string" ? new Run("page", "context", "axe", "complaints", asked) : () => open(asked);
    said = {value: await run(page, context, axe, complaints) ?? null};
  } catch (error) {
    said = {error: String(error.stack ?? error)};
  }
  console.log(JSON.stringify(said));
}
await browser.close();
