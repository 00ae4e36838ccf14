// Calls the client for JavaScript as support/remote_clients.py says, in Node.js or in a browser.
import * as hearsay from "hearsay-client";

const [form, server] = globalThis.process?.argv.slice(2) ?? ["chromium", location.hash.slice(1)];
const clients = new Map();
const camelCase = name => name.replace(/_(.)/g, (_, letter) => letter.toUpperCase());

function encode(_, value) {
  if (value instanceof Uint8Array) return {hex: Array.from(value, byte => byte.toString(16).padStart(2, "0")).join("")};
  if (value?.values && value.changed) return [Object.fromEntries(value.values), value.changed];
  if (value?.stream) return [value.stream, value.from, value.to, value.cursor];
  return value?.json ? {...value, body: value.bytes, key_hash: value.keyHash} : value;
}

function decode(name, value) {
  if (name === "timeout" && typeof value === "number") return value * 1000;
  if (value?.hex) return Uint8Array.from(value.hex.match(/../g), digits => parseInt(digits, 16));
  return value?.callback ? (...args) => post(value.callback, ...args) : value;
}

async function post(path, ...args) {
  const response = await fetch(`${server}/${path}`, {method: "POST", body: JSON.stringify(args, encode)});
  const {value, error, message} = JSON.parse(await response.text(), decode);
  if (error) throw new (hearsay[error] ?? Error)(message);
  return value;
}

async function perform({client: id, verb, args, options, emit}) {
  options = Object.fromEntries(Object.entries(options).map(([name, value]) => [camelCase(name), value]));
  if (verb === "open") return void clients.set(id, [new hearsay.Client(...args, options), new AbortController()]);
  const [client, stop] = clients.get(id);
  if (verb === "close") return stop.abort();
  const {cancelAfter, ...rest} = options;
  const signal = cancelAfter ? AbortSignal.timeout(cancelAfter * 1000) : stop.signal;
  const result = client[camelCase(verb)](...args, {...rest, signal});
  if (result instanceof Promise) return result;
  const items = [];
  const ends = verb === "read" || verb === "jobs";
  for await (const item of result) await (ends ? items.push(item) : emit(item));
  if (ends) return items;
}

for (;;) {
  const command = await post(form);
  if (!command) continue;
  perform(command).then(command.finish, error =>
    command.fail(error.name, error.message, error.code, error.unconfirmed),
  );
}
