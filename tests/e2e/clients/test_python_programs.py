"""What only Python has: fork(), threads, signal handlers, BaseException, and the variables for proxies."""

import contextlib
import os
import re
import select
import socket
import socketserver
import ssl
import subprocess
import sys
import textwrap
import threading
import tomllib
from pathlib import Path

import pytest

from support import groups
from support.certificates import openssl
from support.cluster import BIN, ROOT, clean_env, free_ports, pause, wait_for

PRELUDE = "import asyncio, hearsay, os, signal, sys, threading, time\nURL = sys.argv[1]\n"
ENV = {name: value for name, value in clean_env({}).items() if not re.search("(?i)_proxy$|^SSL_CERT", name)}
ENV |= {"PYTHONPATH": f"{ROOT}/clients/python", "PYTHONUNBUFFERED": "1"}


def run(url, program, *arguments, status=0, **variables):
    """Returns the lines that the program prints."""
    command = [sys.executable, "-c", PRELUDE + textwrap.dedent(program), url, *map(str, arguments)]
    done = subprocess.run(command, env=ENV | variables, capture_output=True, text=True, timeout=60)
    assert done.returncode == status, done.stdout + done.stderr
    assert "never retrieved" not in done.stderr and "Exception ignored" not in done.stderr, done.stderr
    return done.stdout.splitlines()


def bodies(broker, topic):
    return [message["body"] for message in broker.read_all(topic)]


def add_jobs(broker, *jobs):
    groups.make(broker, attempts=1, lease="1h")
    for job in jobs:
        broker.publish("t/a", job)


def wait_reasons(broker, count):
    wait_for(lambda: len(broker.read_all("$dead/%23")) >= count, 30, "the dead letters")
    return {letter["body"]: letter["meta"]["dead-reason"] for letter in broker.read_all("$dead/%23")}


def test_a_client_opens_only_what_it_needs(broker):
    # Broken if a client connects before its first call, needs a thread or a loop to publish, or leaves a socket open.
    program = """
        def count():
            print(len(os.listdir("/proc/self/fd")) - files, threading.active_count())
        files = len(os.listdir("/proc/self/fd"))
        client = hearsay.Client(URL)
        count()
        client.publish("t", "x")
        count()
        for _ in range(50):
            client.publish("t", "x")
        client.close()
        count()
    """
    assert run(broker.url(), program) == ["0 1", "1 1", "0 1"]


def test_threads_and_children_share_a_client(broker):
    # Broken if a child uses its parent's connection, keys or lock, or ends the parent's subscription when it exits.
    program = """
        client = hearsay.Client(URL)
        def publish(name):
            for number in range(30):
                print(end=f"{client.publish('t', f'{name} {number}').id} {name} {number}\\n")
        publish("first")
        reader = client.follow("t", cursor="earliest")
        next(reader)
        threads = [threading.Thread(target=publish, args=[f"thread-{number}"]) for number in range(8)]
        for thread in threads:
            thread.start()
        if not os.fork():
            client.publish("child", "x")
            reader.close()
            client.close()
            os._exit(0)
        assert os.wait()[1] == 0
        for thread in threads:
            thread.join()
        client.publish("t", "last")
        assert any(message.text == "last" for message in reader)
    """
    receipts = run(broker.url(), program)
    assert sorted(receipts) == sorted(f"{m['id']} {m['body']}" for m in broker.read_all("t")[:-1])
    assert len(receipts) == 270 and bodies(broker, "child") == ["x"]


def test_an_interrupted_thread_fails_no_other(broker):
    # Broken if an exception from a signal handler, at any point of a publish, loses or swaps another thread's receipt.
    program = """
        class Alarm(BaseException): pass
        def interrupt(*_):
            global is_armed
            if is_armed:
                is_armed = False
                raise Alarm
        def publish(name):
            for number in range(150):
                receipts[client.publish("t", f"{name} {number}").id] = f"{name} {number}"
        client, receipts, is_armed = hearsay.Client(URL), {}, False
        signal.signal(signal.SIGALRM, interrupt)
        signal.setitimer(signal.ITIMER_REAL, 0.001, 0.0013)
        threads = [threading.Thread(target=publish, args=[number]) for number in range(3)]
        for thread in threads:
            thread.start()
        while any(thread.is_alive() for thread in threads):
            try:
                is_armed = True
                client.publish("main", "x")
                is_armed = False
            except Alarm:
                pass
        signal.setitimer(signal.ITIMER_REAL, 0)
        assert len(receipts) == 450 and receipts == {message.id: message.text for message in client.read("t")}
    """
    run(broker.url(), program)


def test_a_signal_handler_can_publish(broker):
    # Broken if a publish from a signal handler waits for the publish that it has interrupted.
    program = """
        client = hearsay.Client(URL)
        def on_alarm(*_):
            os.kill(int(sys.argv[2]), signal.SIGCONT)
            client.publish("handler", "x")
        signal.signal(signal.SIGALRM, on_alarm)
        os.kill(int(sys.argv[2]), signal.SIGSTOP)
        signal.setitimer(signal.ITIMER_REAL, 0.1)
        client.publish("main", "x")
    """
    run(broker.url(), program, broker.pid)
    assert bodies(broker, "handler") == bodies(broker, "main") == ["x"]


STOPS = {
    "from the handler": "client.close()",
    "from a signal handler": "signal.raise_signal(signal.SIGTERM)",  # goes to the handler's thread
    "from another thread": "threading.Thread(target=client.close).start()",
}


@pytest.mark.parametrize("concurrency", [1, 2])
@pytest.mark.parametrize("stop", STOPS)
def test_close_drains(stop, concurrency, broker):
    # Broken if close() waits for its own handler, takes the client from that handler, or lets its job run again.
    add_jobs(broker, *["job"] * (concurrency + 1))
    program = f"""
        client, running = hearsay.Client(URL), threading.Barrier({concurrency})
        def handle(job):
            if running.wait() == 0:
                {STOPS[stop]}
            while not job.stopping:
                time.sleep(0.01)
            client.publish("finished", job.id)
        signal.signal(signal.SIGTERM, lambda *_: client.close())
        client.work("g", handle, concurrency={concurrency})
    """
    run(broker.url(), program)
    [left] = groups.take(broker, limit=10)
    assert sorted([*bodies(broker, "finished"), left["id"]]) == sorted(m["id"] for m in broker.read_all("t/a"))


BLOCKING_STOP = """
    client = hearsay.Client(URL)
    def handle(job):
        {}
    client.work("g", handle)
"""
ASYNCIO_STOP = """
    async def main():
        async def handle(job):
            {}
        client = hearsay.AsyncClient(URL)
        worker = asyncio.create_task(client.work("g", handle))
        await (running := asyncio.Event()).wait()
        {}
    asyncio.run(main())
"""
HANGS = "running.set(); await asyncio.sleep(600)"
GIVING_BACK = {
    "an error after the stop": BLOCKING_STOP.format("client.close(); 1 / 0"),
    "the limit of close()": BLOCKING_STOP.format("client.close(timeout=0.05); time.sleep(600)"),
    "the limit of drain()": ASYNCIO_STOP.format(HANGS, "await client.drain(0.05); await worker"),
    "drain() in a handler": ASYNCIO_STOP.format("running.set(); await client.drain(); 1 / 0", "await worker"),
    "the end of asyncio.run()": ASYNCIO_STOP.format(HANGS, "pass"),
    "aclose()": ASYNCIO_STOP.format(
        HANGS, "await client.aclose(); await asyncio.gather(worker, return_exceptions=True)"
    ),
}


@pytest.mark.parametrize("cause", GIVING_BACK)
def test_a_job_that_a_stop_cuts_short_costs_no_attempt(cause, broker):
    # Broken if the program hangs, or its job stays leased or becomes a dead letter.
    add_jobs(broker, "job")
    run(broker.url(), GIVING_BACK[cause])
    assert [job["attempt"] for job in groups.take(broker)] == [1]


@pytest.mark.parametrize("form", ["blocking", "asyncio"])
def test_nothing_that_a_handler_raises_leaves_the_worker_idle(form, broker):
    # Broken if an exception outside Exception ends a runner in silence, or sys.exit() does not end the program.
    raised = ["asyncio.CancelledError()", "GeneratorExit()", "BaseException('odd')", "Unprintable()", "SystemExit(7)"]
    add_jobs(broker, *raised)
    broker.publish("t/a", "None")
    groups.call(broker, "g", in_flight=1)
    program = """
        class Unprintable(Exception):
            __str__ = None
        def handle(job):
            raise eval(job.text)
        if sys.argv[2] == "blocking":
            hearsay.Client(URL).work("g", handle, job_timeout=600)
        else:
            asyncio.run(hearsay.AsyncClient(URL).work("g", handle))
    """
    run(broker.url(), program, form, status=7)
    wanted = ["CancelledError", "GeneratorExit", "BaseException: odd", "Unprintable", "SystemExit: 7"]
    assert wait_reasons(broker, len(raised)) == dict(zip(raised, wanted))


@pytest.mark.parametrize("ending", ["sys.exit(7)", "signal.raise_signal(signal.SIGTERM)"])
def test_an_exit_costs_an_attempt_unless_a_signal_has_caused_it(ending, broker):
    # Broken if a job that ends its worker is tried for ever, or a deployment's signal costs an attempt.
    add_jobs(broker, ending)
    program = """
        signal.signal(signal.SIGTERM, lambda *_: sys.exit(7))
        hearsay.Client(URL).work("g", lambda job: eval(job.text))
    """
    run(broker.url(), program, status=7)
    if ending == "sys.exit(7)":
        assert wait_reasons(broker, 1) == {ending: "SystemExit: 7"}
    else:
        assert [job["attempt"] for job in groups.take(broker)] == [1]


def test_the_jobs_of_an_event_loop_do_not_affect_each_other(broker):
    # Broken if a job sees the last one's context or cancellations, a bad delay keeps its lease, or a drain is forgotten.
    add_jobs(broker, "junk", "last")
    program = """
        import contextvars
        user, client = contextvars.ContextVar("user", default="nobody"), hearsay.AsyncClient(URL)
        async def handle(job):
            print(user.get(), asyncio.current_task().cancelling())
            user.set(job.text)
            if job.text == "last":
                return await client.drain()
            asyncio.current_task().cancel()
            try:
                await asyncio.sleep(60)
            finally:
                raise hearsay.RetryLater(job.text)
        async def main():
            await client.work("g", handle)
            await client.work("g", handle)
        asyncio.run(main())
    """
    assert run(broker.url(), program) == ["nobody 0"] * 2
    assert "the delay of RetryLater is invalid" in wait_reasons(broker, 1)["junk"]


def test_a_request_that_exceeds_job_timeout_fails_once(broker):
    # Broken if the handler runs again, and the caller hears nothing.
    program = """
        client = hearsay.Client(URL)
        def hang(request):
            print("called")
            time.sleep(600)
        threading.Thread(target=lambda: client.serve("t", hang, job_timeout=0.1), daemon=True).start()
        try:
            client.request("t", "x", timeout=20)
        except hearsay.HearsayError as error:
            print(error.code, "job_timeout" in str(error))
        client.close()
    """
    assert run(broker.url(), program) == ["called", "request_failed True"]


def test_arguments_of_other_types(broker, tmp_path):
    # Broken if a group cannot start at a datetime, or a wrong path for `tls` makes the client trust other authorities.
    program = """
        import datetime, pathlib
        print(hearsay.Client(URL, tls=True).create_group("g", topic="t", start=datetime.datetime.now()).name)
        try:
            hearsay.Client(URL, tls=pathlib.Path(sys.argv[2]))
        except OSError:
            print("missing")
    """
    assert run(broker.url(), program, tmp_path / "none.pem") == ["g", "missing"]


def test_close_ends_a_follower_that_is_connecting():
    # Broken if a program that stops has to wait until the connection to a dead host times out.
    program = """
        import socket
        full = socket.create_server(("127.0.0.1", 0), backlog=0)
        filler = socket.create_connection(full.getsockname())
        hearsay._brokers.SILENCE_S = 600
        client = hearsay.Client("http://%s:%d" % full.getsockname())
        threading.Timer(0.3, client.close).start()
        print(list(client.follow("t")))
    """
    assert run("", program) == ["[]"]


def test_a_worker_does_not_collect_stuck_threads_for_ever(broker):
    # Broken if each job that exceeds job_timeout leaves a thread behind, without any limit.
    groups.make(broker, attempts=1)
    program = """
        client = hearsay.Client(URL)
        client.publish_batch(hearsay.Draft("t/a", "") for _ in range(300))
        try:
            client.work("g", lambda job: time.sleep(600), concurrency=40, job_timeout=0.01)
        except hearsay.HearsayError as error:
            print(error.code)
    """
    assert run(broker.url(), program) == ["stuck"]


def test_an_answer_can_be_cut_anywhere():
    # Broken if the lines of an answer depend on how the network has divided its bytes, or nonsense is accepted.
    program = r"""
        from hearsay._http import Answer
        body, wanted = '{"a":"ä"}\n{"b":2}\n'.encode(), [{"a": "ä"}, {"b": 2}]
        chunks = b"".join(b"%x\r\n%b\r\n" % (len(part), part) for part in (body[:7], body[7:11], body[11:], b""))
        head = b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\n"
        chunked = head + b"Transfer-Encoding: chunked\r\n\r\n"
        for data in chunked + chunks, head + b"content-length: %d\r\n\r\n" % len(body) + body:
            for first in range(1, len(data)):
                for second in range(first, len(data)):
                    answer, parts = Answer(), (data[:first], data[first:second], data[second:])
                    assert [line for part in parts if part for line in answer.feed(part)] == wanted
                    assert answer.is_done and answer.keeps_connection
        lengths = [head + b"Content-Length: " + rest for rest in (b"-1\r\n\r\n", b"2\r\n\r\n[]", b"3\r\n\r\n<p>")]
        for data in b"SSH-2.0\r\n\r\n", head + b"x" * 70_000, chunked + b"-3\r\n", chunked + b"z\r\n", *lengths:
            try:
                print(Answer().feed(data))
            except hearsay.HearsayError as error:
                assert error.code == "unavailable"
    """
    assert run("", program) == []


def test_an_answer_follows_what_any_reader_has_read(cluster):
    # Broken if the cursor of a second reader displaces that of the first, whose message the new broker lacks.
    left, right = (cluster.add(port, args=["--peers", "/dev/null"]).start() for port in free_ports(2))
    left.publish("question", "x")
    program = """
        client = hearsay.Client([URL, sys.argv[2]])
        next(client.follow("question", cursor="earliest"))
        os.kill(int(sys.argv[3]), signal.SIGKILL)
        hearsay.Client(sys.argv[2]).publish("other", "x")
        next(client.follow("other", cursor="earliest"))
        print(client.publish("answer", "x").causal, client.publish("answer", "x").causal)
    """
    assert run(left.url(), program, right.url(), left.pid) == ["False True"]
    left.kill()


def relay(client, broker, seen, hold_s):
    with contextlib.suppress(OSError):
        while data := (source := select.select([client, broker], [], [])[0][0]).recv(65536):
            if source is client:
                seen.append(data)
                pause(hold_s * (b"Transfer-Encoding: chunked" in data))
            (broker if source is client else client).sendall(data)


class Proxy(socketserver.BaseRequestHandler):
    """Speaks HTTP, also with TLS, and SOCKS 5. It connects every client to the test's broker, and notes what it sends."""

    def handle(self):
        client, seen = self.request, self.server.seen
        if client.recv(1, socket.MSG_PEEK) == b"\x16":
            client = self.server.tls.wrap_socket(client, server_side=True)
        seen.append(first := client.recv(65536))
        with client, socket.create_connection(("127.0.0.1", self.server.broker_port)) as broker:
            if first.startswith(b"\5"):
                for answer in b"\5\2", b"\1\0":
                    client.sendall(answer)
                    seen.append(client.recv(65536))
                client.sendall(b"\5\0\0\1" + bytes(6))
            elif first.startswith(b"CONNECT"):
                client.sendall(b"HTTP/1.1 200 OK\r\n\r\n")
            else:
                broker.sendall(first.replace(b"http://broker.test", b"", 1))
            relay(client, broker, seen, self.server.hold_s)


def start_proxy(cluster, broker, hold_s=0):
    proxy = socketserver.ThreadingTCPServer(("127.0.0.1", 0), Proxy)
    proxy.seen, proxy.broker_port, proxy.address = [], broker.port, f"127.0.0.1:{proxy.server_address[1]}"
    proxy.daemon_threads, proxy.hold_s = True, hold_s
    threading.Thread(target=proxy.serve_forever, args=[0.05], daemon=True).start()
    cluster.closers += [proxy.shutdown, proxy.server_close]
    return proxy


def test_publishes_and_results_share_requests(cluster):
    # Broken if each publish or result costs a request, or a worker asks for more jobs than it has free slots.
    [broker] = cluster.make(1)
    proxy = start_proxy(cluster, broker)
    program = """
        async def main():
            async def handle(job):
                ids.add(job.id)
                if len(ids) == 40:
                    await client.drain()
            async with hearsay.AsyncClient(URL) as client:
                await client.create_group("g", topic="t")
                for _ in range(40):
                    await client.publish("t", "x")
                await client.work("g", handle, concurrency=8)
        ids = set()
        asyncio.run(main())
    """

    def keeps_request_open():
        proxy.seen.clear()
        run(f"http://{proxy.address}", program)
        seen = b"".join(proxy.seen).decode()
        assert seen.count("POST /groups/g/done ") < 20 and max(map(int, re.findall(r"limit=(\d+)", seen))) == 8
        return seen.count("POST /topics ") == 3

    wait_for(keeps_request_open, 60, "an open request")  # on a busy machine, the answer to its probe may be late


def test_a_path_that_holds_lines_back_gets_whole_requests(cluster):
    # Broken if each publish waits for a proxy that, like HAProxy by default, delays the pieces of an open request.
    proxy = start_proxy(cluster, *cluster.make(1), hold_s=0.2)
    run(f"http://{proxy.address}", "client = hearsay.Client(URL); [client.publish('t', 'x') for _ in range(10)]")
    assert len(re.findall(rb'Content-Length: \d+\r\n\r\n{"topic"', b"".join(proxy.seen))) == 10


def test_the_login_from_netrc(cluster, tmp_path):
    # Broken if a client without a login ignores its host's entry, or sends a password that is meant for others.
    proxy, file = start_proxy(cluster, *cluster.make(1)), tmp_path / "netrc"
    program = """
        for login in {}, {"user": "bob", "password": "x"}:
            try:
                hearsay.Client(URL, **login).groups()
            except hearsay.HearsayError as error:
                assert error.status == 401
    """
    for entry, wanted in ("machine 127.0.0.1", [b"YW5uOng="]), ("machine other.test", []), ("default", []):
        proxy.seen.clear()
        file.write_text(f"{entry} login ann password x\n")
        run(f"http://{proxy.address}", program, NETRC=str(file))
        assert re.findall(rb"Basic (\S+)", b"".join(proxy.seen)) == [*wanted, b"Ym9iOng="]


def test_an_open_request_that_has_closed_is_no_failure(broker):
    # Broken if the client warns or pauses because its idle request has ended, as it does when a proxy's timeout passes.
    program = """
        import logging, socket
        logging.basicConfig(stream=sys.stdout)
        client = hearsay.Client(URL)
        for _ in range(10):
            client.publish("t", "x")
        for name in os.listdir("/proc/self/fd"):
            if int(name) > 2 and "socket:" in os.path.realpath(f"/proc/self/fd/{name}"):
                with socket.socket(fileno=os.dup(int(name))) as copy:
                    copy.shutdown(socket.SHUT_RDWR)
        client.publish("t", "without a key", delay="1ms")
    """
    assert run(broker.url(), program) == []
    wait_for(lambda: bodies(broker, "t") == ["x"] * 10 + ["without a key"], 30, "each message once")


@pytest.mark.ci
@pytest.mark.loopback_only
def test_the_variables_for_proxies_and_certificates(cluster):
    # Broken if a variable that httpx honours is ignored, or a proxy gets the requests for a loopback address.
    folder = Path(cluster.folder, "authorities")
    folder.mkdir()
    cert, key = f"{folder}/broker.pem", f"{cluster.folder}/broker.key"
    request = (
        "req -x509 -newkey ed25519 -nodes -subj /CN=test -addext subjectAltName=DNS:broker.test,IP:127.0.0.1".split()
    )
    assert openssl(*request, "-out", cert, "-keyout", key).returncode == openssl("rehash", folder).returncode == 0
    arguments = ["--tls-cert", cert, "--tls-key", key, "--allowed-hosts", "broker.test"]
    broker = cluster.add(*free_ports(1), args=arguments).start()
    program = """
        try:
            hearsay.Client(URL, timeout=float(sys.argv[2])).publish("t", "x")
            asyncio.run(hearsay.AsyncClient(URL).publish("t", "x"))
        except hearsay.HearsayError as error:
            print(error)
    """
    proxy = start_proxy(cluster, broker)
    proxy.tls, address = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), proxy.address
    proxy.tls.load_cert_chain(cert, key)

    def publish(url, timeout=30, **variables):
        proxy.seen.clear()
        return "".join(run(url, program, timeout, **variables)), b"".join(proxy.seen)

    error, seen = publish("http://broker.test", http_proxy=f"http://ann:a%40b@{address}", no_proxy=".broker.test")
    assert not error and b"POST http://broker.test/topics" in seen and b"Basic YW5uOmFAYg==" in seen
    for url in address, f"https://{address}":
        error, seen = publish("https://broker.test", HTTPS_PROXY=url, SSL_CERT_FILE=cert)
        assert not error and seen.startswith(b"CONNECT broker.test:443 ")
    error, seen = publish("https://broker.test", all_proxy=f"socks5://ann:x@{address}", SSL_CERT_DIR=str(folder))
    assert not error and b"\3ann\1x" in seen and b"\x0bbroker.test\x01\xbb" in seen
    assert publish(f"http://localhost:{broker.port}", all_proxy=address) == ("", b"")
    error, seen = publish("http://broker.test", 0.1, http_proxy=address, no_proxy="other.test, TEST")
    assert "no broker is available" in error and not seen


def test_a_broker_for_tests_leaves_nothing_behind(tmp_path):
    # Broken if the broker or its folder outlasts a test or its killed process, or a failure to start has no reason.
    program = """
        with hearsay.testing.Broker() as broker, hearsay.Client(broker.url) as client:
            client.publish("t", "x")
        assert not os.listdir(os.environ["TMPDIR"])
        for start in lambda: hearsay.testing.Broker("--nonsense"), lambda: hearsay.testing.Broker(program="missing"):
            try:
                start()
            except (RuntimeError, FileNotFoundError) as error:
                print(repr(error))
        broker = hearsay.testing.Broker()
        assert os.listdir(os.environ["TMPDIR"])
        os.kill(os.getpid(), signal.SIGKILL)
    """
    refused, missing = run("", program, status=-9, HEARSAY_PROGRAM=BIN, TMPDIR=str(tmp_path))
    assert "--nonsense" in refused and "HEARSAY_PROGRAM" in missing
    wait_for(lambda: not os.listdir(tmp_path), 30, "the removal of the folder")


def test_both_descriptions_of_the_package_agree():
    # Broken if pip gets another version or name from the git URL than from a release.
    top, own = (tomllib.loads(Path(ROOT, f, "pyproject.toml").read_text())["project"] for f in (".", "clients/python"))
    assert top == own | {"readme": "clients/python/README.md"}
