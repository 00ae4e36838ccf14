"""The adapter for Socket.IO, with real servers and clients. npm_packages/socket_io/driver.mjs has the scripts' helpers."""

import contextlib
import json
import select
import shutil
import subprocess
from pathlib import Path

import pytest

from support import npm, users
from support.browser import Browser
from support.certificates import make_cert
from support.client_packages import environment
from support.cluster import ROOT, free_ports, wait_for
from support.reader import Reader
from support.speed import HUNG_S

TOPIC = "%24socket.io/default"


class Node:
    """A process that runs scripts, and ends by itself when its input is closed and nothing else is open."""

    def __init__(self, process):
        self.process = process

    def __call__(self, script):
        print(json.dumps(script), file=self.process.stdin, flush=True)
        assert select.select([self.process.stdout], [], [], HUNG_S)[0], f"this does not end: {script}"
        line = self.process.stdout.readline()
        assert line, f"the process has ended during: {script}"
        answer = json.loads(line)
        assert "error" not in answer, answer["error"]
        return answer["value"]

    def kill(self):
        self.process.kill()
        self.process.wait()

    def wait_for_end(self):
        self.process.stdin.close()
        assert self.process.wait(20) == 0


@pytest.fixture(scope="module")
def folder(packages, tmp_path_factory):
    """Has the driver and all packages. Ours is copied, because Node.js would not find the peer from a link's target."""
    folder, source = tmp_path_factory.mktemp("socket-io"), Path(npm.install("socket_io"))
    shutil.copytree(packages / "node_modules/hearsay-client", folder / "node_modules/hearsay-client")
    for package in (source / "node_modules").glob("[a-z]*"):
        (folder / "node_modules" / package.name).symlink_to(package)
    shutil.copy(source / "driver.mjs", folder)
    return folder


@pytest.fixture
def start(folder, cluster):
    with contextlib.ExitStack() as stack:

        def start_node(*brokers, **variables):
            command = ["node", "driver.mjs", *(b if isinstance(b, str) else b.url() for b in brokers)]
            pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
            process = subprocess.Popen(command, cwd=folder, env=environment(folder) | variables, **pipes)
            stack.callback(stack.enter_context(process).kill)
            return Node(process)

        yield start_node


@pytest.fixture
def node(start, broker):
    return start(broker)


@pytest.fixture
def brokers(cluster):
    cluster.make(3)
    cluster.wait_linked()
    return cluster.brokers


@pytest.mark.ci
@pytest.mark.parametrize("options", ["{}", "recovery"])
def test_three_servers_act_as_one(options, start, brokers):
    # Broken if a call of Socket.IO misses a socket of another server, or the servers leave something open at their end.
    node = start(*brokers)
    node(
        f"[a, b, c] = servers = await serveAll(3, index => ({{brokers: urls[index], ...{options}}}));"
        """
        ann = await connect(a, {name: "ann", rooms: ["red"]});
        bob = await connect(b, {name: "bob", rooms: ["red", "blue"]});
        cy = await connect(c, {name: "cy"});
        all = [ann, bob, cy];

        a.emit("e", 1);
        a.to("red").emit("e", 2);
        a.to("red").except("blue").emit("e", 3);
        a.sockets.sockets.get(ann.id).broadcast.emit("e", 4);
        equal(await collect(a, ...all), [[1, 2, 3], [1, 2, 4], [1, 4]]);
        b.local.emit("e", "local");
        equal(await collect(b, ...all), [[], ["local"], []]);
        await until(() => (a.volatile.emit("e", "volatile"), all.every(socket => socket.got.length)));
        await collect(a, ...all);

        const bytes = Buffer.from([0, 255, 128]), view = new Uint8Array([9, 0, 255, 128]).subarray(1);
        a.emit("e", {list: [bytes, view, Uint8Array.from(bytes).buffer], marker: "x", text: "\\ud800"});
        for (const got of await collect(a, ...all)) equal(got, [{list: [bytes, bytes, bytes], marker: "x", text: "\\ud800"}]);
        equal((await a.timeout(20000).emitWithAck("ask", bytes)).sort(), [["ann", bytes], ["bob", bytes], ["cy", bytes]]);
        equal(await a.local.timeout(20000).emitWithAck("ask", 1), [["ann", 1]]);
        equal(await a.sockets.sockets.get(ann.id).emitWithAck("ask", 2), ["ann", 2]);
        await assert.rejects(a.timeout(50).emitWithAck("unanswered"), /timed out/);

        const names = async operator => (await operator.fetchSockets()).map(socket => socket.data.name).sort();
        equal([await names(c), await names(c.in("red")), await names(c.local)], [["ann", "bob", "cy"], ["ann", "bob"], ["cy"]]);
        const [remote] = await c.in("blue").fetchSockets();
        equal(await remote.timeout(20000).emitWithAck("ask", 3), ["bob", 3]);
        servers.forEach((io, index) => io.on("who", (value, reply) => reply([index, value])));
        equal((await a.serverSideEmitWithAck("who", bytes)).sort(), [[1, bytes], [2, bytes]]);
        equal(await new Promise(resolve => (b.on("note", resolve), a.serverSideEmit("note", "hello"))), "hello");

        // Commands and events take effect in the order of their calls, also at the caller's own server.
        a.socketsJoin("green");
        a.to("green").emit("e", 5);
        a.in("red").socketsLeave("green");
        a.to("green").emit("e", 6);
        equal(await names(a.in("green")), ["cy"]);
        a.emit("e", "bye");
        a.in("red").disconnectSockets();
        await until(() => !ann.connected && !bob.connected);
        equal([ann.got, bob.got, ...(await collect(a, cy))], [[5, "bye"], [5, "bye"], [5, 6, "bye"]]);

        await b.close();
        await until(async () => (await a.sockets.adapter.serverCount()) === 2);
        await Promise.all([a.close(), c.close()]);
        equal(servers.flatMap(io => io.errors), []);
        """
    )
    node.wait_for_end()


@pytest.mark.ci
def test_any_name_stays_one_name_and_leaves_nothing_behind(start, cluster):
    # Broken if a name acts as a filter or becomes a topic, or the adapter's messages reach `#` or the statistics.
    [broker] = cluster.make(1, args=["--statistics", "1y"])
    start(broker)(
        """
        const [a, b] = await serveAll(2, () => ({...recovery, cleanupEmptyChildNamespaces: true}));
        const other = await serve({adapter: {app: "other"}}), stranger = await connect(other);
        const names = ["a", "a/b", "a/+", "+", "#", "a/#", "%23", "$hearsay/x", " ", "\\0\\n", "..", "__proto__", "é", "x".repeat(900)];
        const members = await Promise.all(names.map(name => connect(b, {rooms: [name]})));
        for (const name of names) a.to(name).emit("e", name);
        equal(await collect(a, ...members), names.map(name => [name]));
        const guests = await Promise.all(names.map(name => connect(b, {nsp: `/${name}`})));
        await settle(a);
        // The first call in a new namespace already knows the other server.
        for (const name of names) equal((await a.of(`/${name}`).fetchSockets()).length, 1);
        for (const name of names) a.of(`/${name}`).emit("e", name);
        equal(await collect(a, ...guests), names.map(name => [name]));
        a.emit("e", 21.5);
        await settle(a);
        equal(await collect(other, stranger), [[]]);

        // A namespace is removed with its last socket, can still say goodbye, and comes back with the session.
        const [guest] = guests, witness = await connect(a, {nsp: "/a"});
        b.of("/a").sockets.get(guest.id).on("disconnect", function () { this.broadcast.emit("e", "gone"); });
        await drop(guest, b);
        await until(() => witness.got.length === 1);
        a.of("/a").emit("e", "missed");
        await settle(a);
        equal([b._nsps.has("/a"), await reconnect(guest, b), await collect(a, guest)], [false, true, [["missed"]]]);
        """
    )
    broker.publish("control", "1")
    assert [message["topic"] for message in broker.read_all()] == ["control"]
    topics = {entry["topic"] for entry in broker.http("GET", "/topics?prefix=%24socket").json()["topics"]}
    assert topics == {"$socket.io/default", "$socket.io/other"}
    assert all(message["meta"]["message-expiry"] and "retain" not in message for message in broker.read_all(TOPIC))
    wait_for(lambda: b"control" in broker.http("GET", "/series").body, 20, "the statistics")
    assert b"socket.io" not in broker.http("GET", "/series").body


@pytest.mark.ci
def test_a_user_with_only_the_rights_of_the_guide(start, cluster):
    # Broken if the adapter needs another topic, cannot use TLS, or hides that it lacks a right.
    cert, key = make_cert(cluster.folder, "broker")
    [broker] = cluster.make(1, args=["--tls-cert", cert, "--tls-key", key, "--require-login", "yes"])
    rights = {"publish": ["$socket.io/chat"], "subscribe": ["$socket.io/chat"]}
    users.add(broker, "chat", hash=users.digest("secret"), **rights)
    node = start(f"https://127.0.0.1:{broker.port}", NODE_EXTRA_CA_CERTS=cert)
    node(
        """
        const login = {user: "chat", password: "secret"};
        const [a, b] = await serveAll(2, () => ({login, adapter: {app: "chat"}, ...recovery}));
        const ann = await connect(a);
        await drop(ann, a);
        b.emit("e", 1);
        equal([await reconnect(ann, b), await collect(b, ann), (await a.fetchSockets()).length], [true, [[1]], 1]);
        equal([...a.errors, ...b.errors], []);
        refused = await serve({login, adapter: {app: "shop"}});
        await until(() => refused.errors.includes("forbidden"));
        await Promise.all([a.close(), b.close()]);
        """
    )
    assert node("return new Set(refused.errors).size") == 1


@pytest.mark.ci
def test_recovery(node):
    # Broken if a socket that returns misses or repeats an event, or loses its id, rooms or data.
    node(
        """
        const [a, b] = await serveAll(2, () => ({connectionStateRecovery: {skipMiddlewares: false}}));
        const ann = await connect(a, {name: "ann", rooms: ["red"]}), {id} = ann;
        a.volatile.emit("other", "a text that is not an offset");
        a.local.emit("other", "nor is this");
        await settle(a);
        await drop(ann, a);
        b.to("red").emit("e", Buffer.from([1]));
        b.to("blue").emit("e", "another room");
        b.except("red").emit("e", "excepted");
        b.volatile.emit("e", "volatile");
        b.of("/other").emit("e", "another namespace");
        b.in("red").socketsJoin("blue");
        b.in(id).socketsLeave("red");
        b.to("red").emit("e", "left");
        b.to("blue").emit("e", 2);
        b.use((socket, next) => (b.emit("e", "during a middleware"), settle(b).then(() => next())));
        equal([await reconnect(ann, b), await collect(b, ann)], [true, [[Buffer.from([1]), 2, "during a middleware"]]]);
        const socket = b.sockets.sockets.get(id);
        equal([socket.recovered, socket.rooms, socket.data], [true, new Set([id, "blue"]), {name: "ann"}]);

        // Replayed events move the offset, so the next recovery does not repeat them.
        await drop(ann, b);
        a.emit("e", 3);
        equal([await reconnect(ann, a), ann.got.splice(0)], [true, [3]]);
        await drop(ann, a);
        equal([await reconnect(ann, a), await collect(a, ann)], [true, [[]]]);

        // The browser returns before its server has noticed the fault, at first to the same server.
        for (const io of [a, b]) {
          const {engine} = ann.io;
          engine.transport.close = () => {};
          await drop(ann);
          a.to("blue").emit("e", 4);
          assert(await reconnect(ann, io));
          assert((await collect(a, ann))[0].includes(4));
          equal((await a.fetchSockets()).map(socket => socket.id), [id]);
        }

        // The connection fails in the middle of a batch.
        const bob = await connect(a);
        bob.on("e", number => number === 10 && bob.io.engine.close());
        for (const number of range(0, 100)) b.emit("e", number);
        await until(() => !bob.connected);
        bob.receiveBuffer = []; // has the events that arrived after the close, which a real fault would have lost
        equal([bob.got.length < 100, await reconnect(bob, a), await collect(a, bob)], [true, true, [range(0, 100)]]);
        equal([...a.errors, ...b.errors], []);
        """
    )


@pytest.mark.ci
def test_a_browser_cannot_forge_a_recovery(node):
    # Broken if a chosen offset or id reveals events, revives a session that was ended, or harms the server.
    node(
        """
        const io = await serve(recovery);
        const bob = await connect(io), early = bob._lastOffset;
        io.emit("e", "before her connection");
        await settle(io);
        const eve = await connect(io);
        io.to("staff").emit("e", "before she joined");
        io.in(eve.id).socketsJoin("staff");
        io.to("staff").emit("e", "hers");
        await collect(io, eve);
        await drop(eve, io);
        eve._lastOffset = early;
        equal([await reconnect(eve, io), await collect(io, eve)], [true, [["hers"]]]);

        const attempt = async (auth, nsp) => {
          const socket = await connect(io, nsp);
          await drop(socket, io);
          socket.auth = auth;
          return await reconnect(socket, io);
        };
        for (const offset of ["", "earliest", "AAAA", `${early}x`, "../#", "A".repeat(900_000), 7, {}]) assert(!(await attempt({offset})));
        for (const pid of ["", "#", "__proto__", "A".repeat(900_000)]) assert(!(await attempt({pid})));
        await attempt({pid: eve._pid}, {nsp: "/other"});
        assert(!io.of("/other").sockets.has(eve.id));

        const {id} = bob;
        await drop(bob, io);
        io.in(id).disconnectSockets();
        assert(!(await reconnect(bob, io)), "disconnected while away");
        io.sockets.sockets.get(eve.id).disconnect();
        await until(() => !eve.connected);
        assert(!(await reconnect(eve, io)), "disconnected by the server");
        equal(io.errors, []);
        """
    )


@pytest.mark.ci
def test_a_quiet_socket_recovers_until_its_time_is_up(node):
    # Broken if a socket whose last event is older than the history cannot recover, or a session lasts for ever.
    node(
        """
        const options = {connectionStateRecovery: {maxDisconnectionDuration: 1500}, adapter: {bufferSize: 50_000}};
        const io = await serve(options), [ann, bob] = [await connect(io), await connect(io)];
        await drop(bob, io);
        const leftAt = Date.now();
        await until(async () => (io.to("empty").emit("e", "x".repeat(300)), await settle(io), Date.now() > leftAt + 1600));
        for (const _ of range(0, 20)) io.to("empty").emit("e", "x".repeat(3000)), await settle(io);
        await drop(ann, io);
        io.emit("e", 1);
        equal([await reconnect(ann, io), await collect(io, ann), await reconnect(bob, io)], [true, [[1]], false]);

        const roomy = await serve({...options, adapter: {app: "roomy"}}), cy = await connect(roomy);
        await drop(cy, roomy);
        await settle(roomy);
        const savedAt = Date.now();
        await until(() => Date.now() > savedAt + 1500);
        assert(!(await reconnect(cy, roomy)));
        """
    )


@pytest.mark.ci
def test_no_recovery_without_all_events(node, broker):
    # Broken if a socket is told that it has recovered, although a server has dropped its events or never had them.
    node(
        """
        [a, small] = await serveAll(2, index => ({...recovery, adapter: index ? {bufferSize: 20_000} : {}}));
        [ann, bob, cy] = [await connect(a), await connect(a), await connect(a)];
        for (const socket of [ann, bob, cy]) await drop(socket, a);
        await settle(a);
        a.emit("e", "deleted");
        await settle(a);
        for (const _ of range(0, 10)) a.emit("e", "x".repeat(3000)), await settle(a);
        equal([await reconnect(ann, small), await reconnect(bob, a)], [false, true]);
        """
    )
    [lost] = [message["id"] for message in broker.read_all(TOPIC) if "deleted" in message["body"]]
    done = broker.cli("delete", "--id", lost, "--yes")
    assert done.returncode == 0, done.stderr
    node(
        """
        assert(!(await reconnect(cy, await serve(recovery))));

        // A server that has to drop events tells the others, whose sockets then begin anew.
        await collect(a, bob);
        for (const _ of range(0, 10)) small.emit("e", "x".repeat(3000));
        await until(() => (small.emit("other"), !bob.connected));
        equal([await reconnect(bob, a), small.errors[0], a.errors], [false, "overflow", ["gap"]]);
        """
    )


@pytest.mark.ci
def test_bad_input(start, cluster):
    # Broken if one bad option, event, listener or message goes unreported, or stops the events that follow it.
    start(*cluster.make(1, args=["--max-message", "4096"]))(
        """
        const client = new Client(urls);
        assert.throws(() => createAdapter(urls), /needs a client/);
        for (const bad of [{app: "a/#"}, {acks: 0}, {bufferSize: "1M"}, {heartbeatInterval: 20_000}])
          assert.throws(() => createAdapter(client, bad), new RegExp(Object.keys(bad)[0]));
        const [a, b] = await serveAll(2, () => recovery), ann = await connect(b);
        assert.throws(() => a.emit("e", 1n), TypeError);
        b.on("fail", () => assert.fail("in a listener"));
        a.serverSideEmit("fail");
        await client.publishBatch(["{", "null", '{"sender":"x","number":1,"messages":[null]}'].map(body => ({topic: "$socket.io/default", body})));
        for (const number of range(0, 200)) a.emit("e", number === 100 ? "x".repeat(5000) : number);
        equal(await collect(a, ann), [range(0, 200).filter(number => number !== 100)]);
        equal([a.errors.length, a.errors.includes("body_too_large"), b.errors.length], [4, true, 4]);

        b.sockets.sockets.get(ann.id).data.big = 1n;
        await drop(ann, b);
        assert(!(await reconnect(ann, b)));
        equal(b.errors[4], "not_json");
        """
    )


@pytest.mark.ci
def test_a_browser_misses_nothing_when_its_server_and_a_broker_are_killed(start, brokers, folder):
    # Broken if an event is lost, repeated or out of order, also at a server that has started after the kill.
    [port] = free_ports(1)
    serve = f"io = await serve({{port: {port}, cors: {{origin: true}}, ...recovery}})"
    sender, first = start(*brokers), start(*brokers[1:], brokers[0])
    sender("io = await serve(recovery)")
    first(serve)
    (folder / "page.html").write_text(
        f"""<script src="node_modules/socket.io-client/dist/socket.io.js"></script><script>
        const socket = io("http://127.0.0.1:{port}", {{auth: {{rooms: ["red"]}}, reconnectionDelay: 50, reconnectionDelayMax: 200}});
        socket.on("connect", () => console.log(`recovered: ${{Boolean(socket.recovered)}}`));
        socket.on("ready", () => console.log("ready: yes"));
        socket.on("e", number => console.log(`e: ${{number}}`));
        </script>"""
    )
    with contextlib.closing(Browser(folder)) as browser:

        def wait_for_more():
            count = sender("return count") + 20
            wait_for(lambda: str(count) in browser.lines["e"], 60, f"the event {count}")

        browser.open("page.html")
        wait_for(lambda: browser.lines["ready"], 60, "the connection")
        sender('count = 0; timer = setInterval(() => io.to("red").emit("e", count++), 5)')
        wait_for_more()
        first.kill()
        second = start(*brokers)
        second(serve)
        wait_for_more()
        brokers[0].kill()
        wait_for_more()
        brokers[0].start()
        brokers[1].kill()
        second.kill()
        start(*reversed(brokers))(serve)
        wait_for_more()
        count = sender("clearInterval(timer); return count")
        wait_for(lambda: str(count - 1) in browser.lines["e"], 60, "the last event")
        assert browser.lines["e"] == [str(number) for number in range(count)]
        assert browser.lines["recovered"] == ["false", "true", "true"]


@pytest.mark.ci
def test_many_sockets_move_from_a_killed_server(start, brokers):
    # Broken if sockets that return together miss or repeat the events of several senders at different brokers.
    doomed, node = start(brokers[0]), start(*brokers)
    port = doomed("return (await serve(recovery)).port")
    node(
        f"sockets = await Promise.all(range(0, 200).map(index => connect({{port: {port}}}, {{rooms: [index % 10]}})));"
        """
        servers = [await serve({brokers: urls[1], ...recovery}), await serve({brokers: urls[2], ...recovery})];
        count = 0;
        timer = setInterval(() => (servers.forEach((io, from) => io.to(count % 10).emit("e", [from, count])), count++), 2);
        await until(() => sockets.every(socket => socket.got.length > 4));
        """
    )
    doomed.kill()
    node(
        """
        await until(() => sockets.every(socket => !socket.connected));
        assert((await Promise.all(sockets.map((socket, index) => reconnect(socket, servers[index % 2])))).every(Boolean));
        clearInterval(timer);
        const early = await collect(servers[0], ...sockets), late = await collect(servers[1], ...sockets);
        sockets.forEach((_, index) => {
          const got = [...early[index], ...late[index]], wanted = range(0, count).filter(number => number % 10 === index % 10);
          for (const sender of [0, 1]) equal(got.filter(([from]) => from === sender).map(([, number]) => number), wanted);
        });
        """
    )


@pytest.mark.long
def test_a_socket_that_changes_sides_gets_each_event_once(start, cluster):
    # Broken if the events of its first side are sent again when the partition heals, or at a later recovery.
    left, right = cluster.make(2, relays=True)
    cluster.wait_linked()
    node = start(left, right)
    node(
        """
        [a, b] = await serveAll(2, index => ({brokers: urls[index], adapter: {acks: 1}, ...recovery}));
        sockets = [await connect(a), await connect(a)];
        await settle(a);
        await until(async () => (await b.fetchSockets()).length === 2);
        """
    )
    for relay in cluster.relays:
        relay.cut()
    node(
        """
        a.emit("e", "had");
        await collect(a, ...sockets);
        for (const socket of sockets) await drop(socket, a);
        a.emit("e", "missed");
        b.emit("e", "other side");
        assert((await Promise.all(sockets.map(socket => reconnect(socket, b)))).every(Boolean));
        equal(await collect(b, ...sockets), [["other side"], ["other side"]]);
        await drop(sockets[1], b);
        """
    )
    for relay in cluster.relays:
        relay.heal()
    cluster.wait_equal(60)
    node('equal([await reconnect(sockets[1], b), await collect(b, ...sockets)], [true, [["missed"], ["missed"]]])')


@pytest.mark.long
def test_a_program_that_only_emits(start, broker, folder):
    # Broken if the recipe of the guide loses the event of a namespace, or keeps the process alive.
    node = start(broker)
    node('io = await serve(); ann = await connect(io, {nsp: "/admin"})')
    program = f"""
        import {{createServer}} from "node:http";
        import {{Client}} from "hearsay-client";
        import {{createAdapter}} from "hearsay-client/socket.io";
        import {{Server}} from "socket.io";
        const io = new Server(createServer(), {{adapter: createAdapter(new Client("{broker.url()}"))}});
        io.of("/admin").emit("e", 1);
        await io.close();
    """
    for ending in "", "process.exit()":
        command = ["node", "--input-type=module", "-e", program + ending]
        subprocess.run(command, cwd=folder, env=environment(folder), check=True, timeout=60)
    node("equal(await collect(io, ann), [[1, 1]])")


@pytest.mark.long
def test_events_flow_with_one_of_two_brokers(start, cluster):
    # Broken if events wait for a majority that does not exist, are lost while no broker runs, or keep a server from ending.
    first, second = cluster.make(2)
    node = start(first, second)
    node("io = await serve({login: {timeout: 2000}, ...recovery}); ann = await connect(io)")
    first.kill()
    node(
        """
        for (const number of range(0, 100)) io.emit("e", number), equal(await collect(io, ann), [[number]]);
        equal(io.errors, ["too_few_copies"]);
        """
    )
    second.kill()
    node('io.emit("e", "waits"); await until(() => io.errors.includes("unavailable"))')
    second.start(ready=False)
    node('equal(await collect(io, ann), [["waits"]])')
    second.kill()
    node("await io.close()")
    node.wait_for_end()


@pytest.mark.long
def test_commonjs_and_typescript(folder, broker):
    # Broken if a program of either kind of module cannot load the adapter, or Socket.IO's types refuse it.
    program = """
        import {Client} from "hearsay-client";
        import {createAdapter} from "hearsay-client/socket.io";
        import {Server} from "socket.io";
        const io = new Server({adapter: createAdapter(new Client(process.argv[2]), {app: "typed"})});
        // @ts-expect-error
        () => io.adapter(createAdapter(new Client(), {app: 1}));
        io.fetchSockets().then(() => io.sockets.adapter.close());
    """
    for name in "main.mts", "main.cts":
        (folder / name).write_text(program)
    subprocess.run(["bash", "-c", ". tools/linters/common.sh && install_npm_packages"], cwd=ROOT, check=True)
    linters = f"{ROOT}/build/linters/node_modules"
    options = [
        "--strict",
        "--module",
        "node16",
        "--skipLibCheck",
        "--types",
        "node",
        "--typeRoots",
        f"{linters}/@types",
    ]
    subprocess.run([f"{linters}/.bin/tsc", *options, "main.mts", "main.cts"], cwd=folder, check=True)
    # This is what require() gets in Jest, and in Node.js before 20.19.
    loader = (folder / "main.cjs").read_text().replace("hearsay-client/", "./node_modules/hearsay-client/src/")
    (folder / "loader.cjs").write_text(loader.replace("src/socket.io", "src/socket-io.cjs"))
    for name in "main.mjs", "main.cjs", "loader.cjs":
        subprocess.run(["node", name, broker.url()], cwd=folder, env=environment(folder), check=True, timeout=60)


@pytest.mark.long
@pytest.mark.loopback_only
def test_the_guide(folder, tmp_path):
    # Broken if the programs or the user of the guide do not work as shown.
    (tmp_path / "node_modules").symlink_to(folder / "node_modules")
    with Reader(tmp_path) as reader:
        reader.follow("docs/guides/SOCKET-IO.md")
