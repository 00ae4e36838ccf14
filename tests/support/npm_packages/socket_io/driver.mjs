// Runs Socket.IO servers and clients for a test. Each line of standard input is the body of an async function, as JSON,
// and is answered with a line. The bodies see the names in `helpers`, and keep their own values in globals.

import assert from "node:assert/strict";
import {once} from "node:events";
import {createServer} from "node:http";
import {createInterface} from "node:readline";
import {setTimeout as pause} from "node:timers/promises";
import {Client} from "hearsay-client";
import {createAdapter} from "hearsay-client/socket.io";
import {Server} from "socket.io";
import {Manager} from "socket.io-client";

const urls = process.argv.slice(2);
const WAIT_MS = 30_000;

async function until(condition) {
  for (const deadline = Date.now() + WAIT_MS; !(await condition()); await pause(5))
    if (Date.now() > deadline) throw new Error(`still false: ${condition}`);
}

/** Starts a server at which a socket joins the `rooms` of its login, and is then sent "ready". */
async function serve({brokers = urls, login, adapter, port = 0, ...options} = {}) {
  const errors = [];
  const client = new Client(brokers, {onError() {}, ...login});
  const http = createServer();
  const onError = error => errors.push(error.code ?? `${error.message}: ${error.cause}`);
  const io = new Server(http, {adapter: createAdapter(client, {onError, ...adapter}), ...options});
  const welcome = socket => {
    if (socket.recovered) return;
    socket.join(socket.handshake.auth.rooms ?? []);
    socket.data.name = socket.handshake.auth.name;
    socket.emit("ready");
  };
  io.on("connection", welcome);
  io.of(/^\/./s).on("connection", welcome);
  await once(http.listen(port, "127.0.0.1"), "listening");
  return Object.assign(io, {errors, port: http.address().port});
}

/** Starts servers, and waits until each knows all the others. */
async function serveAll(count, options = () => ({})) {
  const servers = await Promise.all(Array.from({length: count}, (_, index) => serve(options(index))));
  for (const io of servers) await until(async () => (await io.sockets.adapter.serverCount()) === count);
  return servers;
}

/** Connects a socket that collects the first argument of each event "e" in `got`, and never reconnects by itself. */
async function connect({port}, {nsp = "/", ...auth} = {}) {
  // Hundreds of sockets share this process with their servers, so a busy machine would exceed the default timeout.
  const options = {transports: ["websocket"], reconnection: false, timeout: false};
  const manager = new Manager(`http://127.0.0.1:${port}`, options);
  const socket = Object.assign(manager.socket(nsp, {auth}), {got: []});
  socket.on("e", value => socket.got.push(value));
  socket.on("ask", (value, reply) => reply([auth.name, value]));
  await new Promise(resolve => socket.once("ready", resolve));
  return socket;
}

/** Ends the connection as a network fault does, and waits until the server has noticed. */
async function drop(socket, io) {
  const {id} = socket;
  socket.io.engine.close();
  await until(() => !socket.connected && !io?._nsps.get(socket.nsp)?.sockets.has(id));
}

/** Returns true if the socket has recovered. */
async function reconnect(socket, {port}) {
  socket.io.uri = `http://127.0.0.1:${port}`;
  socket.io.opts.port = port;
  await new Promise((resolve, reject) => socket.once("connect", resolve).once("connect_error", reject).connect());
  return socket.recovered;
}

/** Waits until the sockets have all that the server has sent so far, and returns and clears their events. */
async function collect(io, ...sockets) {
  const arrivals = sockets.map(socket => new Promise(resolve => socket.once("mark", resolve)));
  for (const socket of sockets) io.of(socket.nsp).to(socket.id).emit("mark");
  await Promise.all(arrivals);
  return sockets.map(socket => socket.got.splice(0));
}

/** Waits until the server has received all that it has sent. */
const settle = io => io.fetchSockets();
const range = (from, to) => Array.from({length: to - from}, (_, index) => from + index);
const recovery = {connectionStateRecovery: {}};
const helpers = {assert, equal: assert.deepEqual, urls, Client, createAdapter, until, serve, serveAll, connect};
Object.assign(helpers, {drop, reconnect, collect, settle, range, recovery});

const AsyncFunction = (async () => {}).constructor;
for await (const line of createInterface({input: process.stdin})) {
  const answer = await new AsyncFunction(...Object.keys(helpers), JSON.parse(line))(...Object.values(helpers)).then(
    (value = null) => ({value}),
    error => ({error: error?.stack ?? String(error)}),
  );
  console.log(JSON.stringify(answer));
}
