"""What only the client for JavaScript has to get right: its sockets, its respect for fetch, and the event loop."""

import subprocess

import pytest

from support import groups
from support.client_packages import environment
from support.cluster import BIN, wait_for
from support.cursors import Cursor, strange
from support.mixed_cluster import RELEASE_0_5
from support.releases import build

OPENING = """
    import {deepEqual, equal, match, ok, rejects, throws} from "node:assert/strict";
    import {once} from "node:events";
    import net from "node:net";
    import {setTimeout as sleep} from "node:timers/promises";
    import {Client, RetryLater} from "hearsay-client";
    const urls = process.argv.slice(1), [url] = urls, errors = [], stop = new AbortController(), {signal} = stop;
    const options = {onError: error => errors.push(error)}, client = url && new Client(urls, options);
    const block = ms => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
    const addJobs = count => client.publishBatch(Array.from({length: count}, (_, body) => ({topic: "t/a", body})));

    /** Starts a relay to the broker, which notes what the client sends. It keeps no process alive. */
    async function startRelay({holdMs} = {}) {
      const relay = {sent: "", sockets: []};
      const server = net.createServer(socket => {
        const broker = net.connect(new URL(url).port, "127.0.0.1").unref().on("error", () => {});
        socket.on("data", data => {
          if (!holdMs || !data.includes("chunked")) return;
          broker.cork();
          setTimeout(() => broker.uncork(), holdMs);
        });
        socket.unref().on("error", () => {}).on("data", data => (relay.sent += data)).pipe(broker).pipe(socket);
        relay.sockets.push(socket);
      });
      await once(server.listen(0, "127.0.0.1"), "listening");
      relay.client = new Client(`http://127.0.0.1:${server.unref().address().port}`, options);
      return relay;
    }
"""


@pytest.fixture
def node(packages):
    def run(program, *brokers):
        command = ["node", "--input-type=module", "-e", OPENING + program, *(broker.url() for broker in brokers)]
        done = subprocess.run(
            command, cwd=packages, env=environment(packages), capture_output=True, text=True, timeout=90
        )
        assert done.returncode == 0, done.stdout + done.stderr
        return done

    return run


@pytest.mark.ci
def test_publishes_share_an_open_request(broker, node):
    # Broken if each publish is a request, a request that closes while idle is a failure, or it keeps the process alive.
    program = """
        const relay = await startRelay(), countRequests = () => relay.sent.split("POST /topics").length;
        for (let lines = 0; lines < 10; ) {
          const before = countRequests();
          await relay.client.publish("t", "x");
          lines = countRequests() === before ? lines + 1 : 0;
        }
        for (const socket of relay.sockets) socket.destroy();
        await relay.client.publish("t", "x");
        for (let count = 0; count < 10; count++) await relay.client.publish("t", "x");
        deepEqual(errors, []);
        await new Promise(setImmediate);
        deepEqual(process.getActiveResourcesInfo().filter(name => /TCP|Timeout/.test(name)), []);
    """
    node(program, broker)


@pytest.mark.ci
def test_a_path_that_holds_lines_back_gets_whole_requests(broker, node):
    # Broken if each publish waits for a proxy that, like HAProxy by default, delays the pieces of an open request.
    program = """
        const relay = await startRelay({holdMs: 200});
        for (let count = 0; count < 30; count++) await Promise.all([relay.client.publish("t", "x"), sleep(20)]);
        ok(relay.sent.includes("chunked"));
        equal(relay.sent.match(/Content-Length/g).length, 30);
    """
    node(program, broker)


@pytest.mark.ci
def test_a_publish_with_a_wrong_signal_stores_nothing(broker, node):
    # Broken if a message that was refused stays in the queue, or a null counts as a bound of a range.
    program = """
        await rejects(client.publish("t", "refused", {signal: stop}), TypeError);
        await client.publish("t", "stored");
        const texts = [];
        for await (const {text} of client.read("t", {since: null, until: null})) texts.push(text);
        deepEqual(texts, ["stored"]);
    """
    node(program, broker)


@pytest.mark.ci
def test_a_request_that_exceeds_its_time_fails_once(broker, node):
    # Broken if the handler runs again, and the caller hears nothing.
    program = """
        let calls = 0;
        const serving = client.serve("t", () => new Promise(() => calls++), {jobTimeout: 100, signal});
        await rejects(client.request("t", "x", {timeout: 20_000}), {code: "request_failed", message: /jobTimeout/});
        stop.abort();
        await serving;
        equal(calls, 1);
    """
    node(program, broker)


@pytest.mark.ci
def test_a_job_is_an_ordinary_object_whose_errors_are_reported(broker, node):
    # Broken if a framework's Proxy cannot read a job, or a drain hides an error that its signal has not caused.
    program = """
        await addJobs(1);
        const handle = job => {
          const proxy = new Proxy(job, {});
          stop.abort();
          ok(proxy.signal.aborted && proxy.stopping);
          job.stopping = "mine";
          throw new Error(job.stopping);
        };
        await client.work("g", handle, {topic: "t/#", start: "earliest", signal});
        deepEqual(errors.map(error => error.cause.message), ["mine"]);
    """
    node(program, broker)


@pytest.mark.ci
def test_the_queue_keeps_its_order_while_connections_break(broker, node):
    # Broken if a lost connection or another caller's abort loses, repeats or reorders a message, or swaps two receipts.
    program = """
        const relay = await startRelay(), calls = [], others = [];
        for (let number = 0; number < 3000; number++) {
          calls.push(relay.client.publish("t", `ä${number}`));
          if (number % 97 === 0) others.push(rejects(relay.client.publish("bad/#", ""), {code: "bad_line"}));
          if (number % 89 === 0) others.push(relay.client.publish("other", "", {signal: AbortSignal.timeout(1)}).catch(() => {}));
          if (number % 7 === 0) await new Promise(setImmediate);
          if (number % 100 === 0) await calls.at(-50);
          if (number % 300 === 0) for (const socket of relay.sockets.splice(0)) socket.destroy();
        }
        const receipts = await Promise.all(calls), stored = [];
        await Promise.all(others);
        for await (const {id, text} of client.read("t")) stored.push([id, text]);
        deepEqual(stored, receipts.map(({id}, number) => [id, `ä${number}`]));
    """
    node(program, broker)


@pytest.mark.ci
def test_a_publish_follows_all_that_was_published_and_read(cluster, node):
    # Broken if one cursor displaces another, or the broker cannot read their merger, which the client would then drop.
    program = """
        const relay = await startRelay(), lastAfter = () => relay.sent.split('"body"').at(-1).match(/"after":"(.*?)"/)[1];
        const own = (await relay.client.publish("t", "first")).cursor;
        for (const cursor of CURSORS) {
          for await (const message of relay.client.follow("t", {cursor})) if (message.text === "first") break;
        }
        equal((await relay.client.publish("t", "answer")).causal, false);
        console.log(own, lastAfter());
        for (const keyless of [{acks: 0}, {delay: "1h"}]) {
          const other = await startRelay();
          await other.client.read("t").next();
          ok((await other.client.publish("t", "answer", keyless)).causal && other.sent.includes('"after"'));
        }
    """
    [broker] = cluster.make(1)
    start, marks = broker.publish("t", "start")["cursor"], list(strange(20).items())
    cursors = [Cursor(start) for _ in marks]
    for cursor, mark in zip(cursors, marks):
        cursor.marks.update([mark])
    output = node(program.replace("CURSORS", str([cursor.text() for cursor in cursors])), broker).stdout
    own, after = map(Cursor, output.split())
    assert after.marks == own.marks | dict(marks)


@pytest.mark.ci
def test_a_program_that_arranges_fetch_gets_fetch(broker, node):
    # Broken if the client bypasses a replaced fetch or a proxy's dispatcher, or gives up its sockets without need.
    program = """
        const relay = await startRelay(), original = fetch;
        async function usesSockets(client) {
          relay.sent = "";
          await client.publish("t", "x");
          return relay.sent.includes("User-Agent: hearsay-client");
        }
        await (await fetch(`${url}/readyz`)).text();
        ok(await usesSockets(relay.client));
        const keys = Object.getOwnPropertySymbols(globalThis).filter(key => /globalDispatcher/.test(key.description));
        const plain = globalThis[keys.sort((a, b) => a.description.localeCompare(b.description)).at(-1)];
        const install = dispatcher => keys.forEach(key => (globalThis[key] = dispatcher));
        const dispatch = plain.dispatch.bind(plain);
        for (const dispatcher of [{dispatch}, new plain.constructor({connect: {timeout: 9000}})]) {
          install(dispatcher);
          ok(!(await usesSockets(relay.client)));
        }
        install(new (class EnvHttpProxyAgent { dispatch = () => process.exit(1) })());
        ok(await usesSockets(relay.client));
        install(plain);

        let calls = 0;
        globalThis.fetch = (...args) => (calls++, original(...args));
        const mocked = new Client(url);
        await Promise.all(Array.from({length: 100}, (_, number) => mocked.publish("t", number)));
        equal(calls, 1);
    """
    node(program, broker)


@pytest.mark.ci
def test_answers_that_are_not_what_was_asked_for(broker, node):
    # Broken if a proxy's 404 ends a client that has reached a broker before, or damaged messages are left out in silence.
    program = """
        const answers = [];
        const proxied = new Client(url, {...options, fetch: (...args) => answers.shift() ?? fetch(...args)});
        await proxied.publish("t", "first");
        answers.push(...[404, 404, 302].map(status => new Response("no route", {status})), new Response("<html>"));
        await proxied.publish("t", "second");
        deepEqual([answers, errors.map(error => error.code)], [[], ["http_error"]]);
        answers.push(new Response(JSON.stringify({messages: [], gaps: [], unreadable: 1, cursor: "x"})));
        await rejects(proxied.read("t", {last: 2}).next(), {code: "unreadable"});
        answers.push(new Response(JSON.stringify({messages: [], gaps: [{stream: "s", from: 1, to: 2, at: 0}]})));
        await rejects(proxied.read("t", {cursor: "x", until: new Date()}).next(), {code: "gap"});
    """
    node(program, broker)


@pytest.mark.ci
def test_an_only_address_that_redirects_to_the_broker(broker, node):
    # Broken if a program fails whose URL leads to the broker through a redirect, as it could with 0.5.0.
    program = """
        const {createServer} = await import("node:http");
        const redirect = (request, response) => response.writeHead(308, {location: url + request.url}).end();
        const server = createServer(redirect).listen(0, "127.0.0.1");
        await once(server, "listening");
        const connect = () => new Client(`http://127.0.0.1:${server.address().port}`, options);
        const publisher = connect();
        for (const body of ["1", "2", "3"]) await publisher.publish("t", body);
        equal((await connect().follow("t", {cursor: "earliest", signal}).next()).value.text, "1");
        const jobs = [];
        await connect().work("g", job => jobs.push(job.text) === 3 && stop.abort(), {topic: "t", start: "earliest", signal});
        deepEqual([jobs, errors], [["1", "2", "3"], []]);
        server.close().closeAllConnections();
    """
    node(program, broker)


@pytest.mark.ci
def test_a_limit_whose_refusal_a_page_cannot_read(broker, node):
    # Broken if messages that each fit through a proxy fail because they share a request, and fetch hides the status 413.
    program = """
        const limited = (url, init) => (init.body.length > 20_000 ? Promise.reject(new TypeError("CORS")) : fetch(url, init));
        const page = new Client(url, {...options, fetch: limited});
        await Promise.all(Array.from({length: 6}, (_, number) => page.publish("t", String(number).padEnd(8000))));
    """
    node(program, broker)
    assert [message["body"].strip() for message in broker.read_all("t")] == list("012345")


@pytest.mark.ci
def test_the_parser_of_responses(node):
    # Broken if a cut in the input changes a response, or the parser accepts one whose end is unclear.
    program = r"""
        const {ResponseParser} = await import("./node_modules/hearsay-client/src/response.js");
        const head = "HTTP/1.1 200 OK\r\n", chunked = `${head}transfer-encoding: Chunked\r\n\r\n`;
        for (const [text, ...wanted] of [
          [`${head}Content-Length: 4\r\n\r\na\r\nb`, "a\r\nb", "done", true],
          [`HTTP/1.1 100 Continue\r\n\r\n${chunked}1;x=y\r\na\r\nA\r\n0123456789\r\n0\r\nA: b\r\n\r\n`, "a0123456789", "done", true],
          ["HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n", "", "done", false],
          ["HTTP/1.0 200\r\n\r\nall", "all", "rest", false],
          [`${head}Content-Length: 1\r\n\r\nab`, "a", "done", false],
        ]) {
          for (let cut = 0; cut <= text.length; cut++) {
            const parser = new ResponseParser(), body = parser.feed(text.slice(0, cut)) + parser.feed(text.slice(cut));
            deepEqual([body, parser.state, parser.isReusable], wanted);
          }
        }
        const lengths = ["-1", "1\r\nContent-Length: 2", "1\r\nTransfer-Encoding: chunked"];
        for (const text of [
          "SSH-2.0\r\n\r\n", head + "x".repeat(70_000), `${chunked}z\r\n`, `${chunked}1\r\nab\r\n`,
          `${head}Transfer-Encoding: gzip\r\n\r\n`, ...lengths.map(length => `${head}Content-Length: ${length}\r\n\r\n`),
        ]) throws(() => new ResponseParser().feed(text), /the answer/);
    """
    node(program)


@pytest.mark.ci
def test_unknown_options_cause_one_warning(broker, node):
    # Broken if a misspelt option passes in silence, floods the log, or reaches an onError that may end the program.
    program = """
        new Client(url, {username: "ann"});
        for (let count = 0; count < 2; count++) {
          await client.createGroup("g", {topic: "t", ordered_by: 2});
          await client.publishBatch([{topic: "t", body: "", ack: 2}]);
          client.follow("t", {from: "earliest"});
        }
        deepEqual(errors, []);
    """
    warnings = node(program, broker).stderr.splitlines()
    assert [line.split('"')[1] for line in warnings] == ["username", "ordered_by", "ack", "from"]
    assert warnings[1].endswith("use orderedBy")


@pytest.mark.ci
def test_a_handler_that_blocks_past_its_lease(broker, node):
    # Broken if a job that runs twice because it blocks the event loop gets no explanation, or one that awaits gets one.
    program = """
        await addJobs(1);
        await client.work("g", () => (stop.abort(), block(400)), {signal});
        match(errors.find(error => error.code === "blocked").message, /lasts 200 ms.*longer lease.*worker thread/);
        errors.length = 0;
        await addJobs(1);
        const again = new AbortController();
        await client.work("g", () => (again.abort(), block(150), sleep(150)), {signal: again.signal, lease: "1h"});
        deepEqual(errors, []);
    """
    groups.make(broker, lease="200ms")
    node(program, broker)


@pytest.mark.ci
def test_a_worker_outlives_whatever_is_thrown(broker, node):
    # Broken if an odd value or a throwing onError ends a worker, or a reason does not name the type.
    program = """
        const revoked = Proxy.revocable({}, {});
        revoked.revoke();
        const thrown = [new (class OutOfStock extends Error {})("tea"), new RangeError(), "text", null, Object.create(null),
          revoked.proxy, new DOMException("own", "AbortError"), new RetryLater("soon")];
        await addJobs(thrown.length);
        const touchy = new Client(url, {onError() { throw new Error("touchy"); }});
        const worker = touchy.work("g", job => { throw thrown[job.json()]; }, {concurrency: 3, signal}), reasons = [];
        for await (const letter of client.follow("$dead/#", {cursor: "earliest"})) {
          reasons[letter.json()] = letter.meta["dead-reason"];
          if (Object.keys(reasons).length === thrown.length) break;
        }
        match(reasons.pop(), /^RangeError: the delay of RetryLater/);
        const noText = "a value that has no text";
        deepEqual(reasons, ["OutOfStock: tea", "RangeError", "String: text", "null", noText, noText, "AbortError: own"]);
        process.exit(await Promise.race([worker.then(() => 1), 0]));
    """
    groups.make(broker, attempts=1)
    node(program, broker)


@pytest.mark.parametrize(
    "release", [pytest.param(None, marks=pytest.mark.ci), pytest.param(RELEASE_0_5, marks=pytest.mark.long)]
)
def test_the_jobs_of_several_takes_share_their_requests(release, cluster, node):
    # Broken if a worker takes more than its free slots, or settles job by job, or cannot settle at a broker of 0.5.0.
    program = r"""
        const relay = await startRelay();
        let running = 0;
        async function handle(job) {
          if (++running === 5) await addJobs(20);
          if (running === 12) setTimeout(() => stop.abort(), 50);
          if (!signal.aborted) await once(job.signal, "abort");
        }
        await addJobs(5);
        await relay.client.work("g", handle, {concurrency: 12, signal});
        deepEqual([running, errors, relay.sent.match(/limit=\d+/)[0]], [12, [], "limit=12"]);
        console.log(relay.sent.split("/done ").length - 1, relay.sent.split("/take ").length - 1);
    """
    [broker] = cluster.make(1, program=build(release) if release else BIN)
    groups.make(broker, lease="1h")
    results, takes = map(int, node(program, broker).stdout.split())
    assert results <= 1 + takes if release else results == 1  # 0.5.0 needs one for each token, after its refusal
    wait_for(lambda: groups.show(broker).get("backlog") == 13, 30, "the results")
    assert [job["attempt"] for job in groups.take(broker, limit=100)] == [1] * 13


@pytest.mark.ci
def test_a_busy_worker_does_not_revive_a_removed_group(cluster, node):
    # Broken if the results of a removed group's jobs move the worker to another broker, where it declares the group.
    program = """
        let removal;
        async function handle(job) {
          await (removal ??= sleep(20).then(() => new Client(url).removeGroup("g")));
          await sleep(job.json() * 15);
          if (job.json() % 2) throw new Error(job.text);
        }
        await addJobs(8);
        await rejects(client.work("g", handle, {topic: "t/#", start: "earliest", concurrency: 8}), {code: "no_group"});
        deepEqual(await client.groups(), []);
    """
    brokers = cluster.make(2)
    cluster.wait_linked()
    node(program, *brokers)


@pytest.mark.long
def test_a_worker_stops_although_its_broker_hangs(broker, node, speed_goal):
    # Broken if a drain waits for the client's timeout, or loses a result in silence.
    program = f"""
        const patient = new Client(url, {{...options, timeout: 3_600_000}});
        let endedAt;
        await addJobs(1);
        const handle = () => (process.kill({broker.process.pid}, "SIGSTOP"), stop.abort(), (endedAt = performance.now()));
        await patient.work("g", handle, {{concurrency: 2, signal}});
        match(errors.at(-1).message, /may run again/);
        process.on("exit", () => console.log((performance.now() - endedAt) / 1000));
    """
    groups.make(broker)
    seconds = float(node(program, broker).stdout)
    broker.resume()
    speed_goal("a worker in JavaScript ends beside a broker that hangs", seconds, 3)
