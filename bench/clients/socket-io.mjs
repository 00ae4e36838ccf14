// One measurement of bench/clients/socket-io: three Socket.IO servers, each in a process of its own and with one client.
// The first server broadcasts. A broadcast counts when all clients have it, and then makes room for the next.

// @ts-nocheck: the packages are installed only for the benchmark
import {fork} from "node:child_process";
import {once} from "node:events";
import {createServer} from "node:http";
import {setTimeout as pause} from "node:timers/promises";
import {createAdapter as createRedisAdapter} from "@socket.io/redis-streams-adapter";
import {Client} from "hearsay-client";
import {createAdapter} from "hearsay-client/socket.io";
import {Redis} from "ioredis";
import {Server} from "socket.io";
import {io as connect} from "socket.io-client";

const SERVERS = 3;
const BODY = "x".repeat(100);
const {url, inFlight, hasRecovery, seconds} = JSON.parse(process.argv[2]);

async function serve() {
  const adapter = url.startsWith("redis:") ? createRedisAdapter(new Redis(url)) : createAdapter(new Client(url));
  const http = createServer();
  const io = new Server(http, {adapter, connectionStateRecovery: hasRecovery ? {} : undefined});
  let sent = 0;
  io.on("connection", socket => {
    socket.on("probe", () => io.emit("probe"));
    socket.on("send", until => {
      while (sent < until) io.emit("event", sent++, BODY);
    });
  });
  await once(http.listen(0, "127.0.0.1"), "listening");
  process.on("disconnect", () => process.exit());
  process.send(http.address().port);
}

async function measure() {
  const servers = Array.from({length: SERVERS}, () => fork(process.argv[1], process.argv.slice(2)));
  const ports = await Promise.all(servers.map(server => once(server, "message")));
  const clients = ports.map(([port]) => connect(`http://127.0.0.1:${port}`, {transports: ["websocket"]}));
  const probing = setInterval(() => clients[0].emit("probe"), 50);
  await Promise.all(clients.map(client => new Promise(resolve => client.once("probe", resolve))));
  clearInterval(probing);

  const counts = clients.map(() => 0);
  let allowed = inFlight;
  clients.forEach((client, index) =>
    client.on("event", number => {
      if (number !== counts[index]++) throw new Error(`a client got the broadcast ${number} out of order`);
      const until = Math.min(...counts) + inFlight;
      if (until >= allowed + inFlight / 10) clients[0].emit("send", (allowed = until));
    }),
  );
  clients[0].emit("send", allowed);
  await pause(1000 * seconds);
  const [before, start] = [Math.min(...counts), performance.now()];
  await pause(1000 * seconds);
  console.log((1000 * (Math.min(...counts) - before)) / (performance.now() - start));
  process.exit();
}

await (process.send ? serve() : measure());
