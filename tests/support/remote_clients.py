"""Lets one scenario use each form of the clients: blocking Python, asyncio, Node.js and Chromium.

A driver (tests/e2e/clients/driver.*) fetches commands from this server, and calls the installed client. A function among
the arguments stays here: the driver gets {"callback": NUMBER}, and posts to /NUMBER to call it. Bytes travel as
{"hex": TEXT}. Names and timeouts are those of the client for Python. With the option `cancel_after`, a driver other than
the blocking one cancels a call after that many seconds.
"""

import contextlib
import http.server
import json
import queue
import threading
from concurrent.futures import Future

from support.cluster import wait_for

FORMS = ["blocking", "asyncio", "node", "chromium"]
# A driver without work gets null after this time, and asks again. Node.js gives up on an answer after 300 s, and a test
# may need longer to build an earlier release.
POLL_S = 10


class Thrown(Exception):
    """An error of the client, or one that a callback wants its driver to throw."""

    def __init__(self, name, message, code=None, unconfirmed=()):
        super().__init__(message)
        self.name, self.code, self.unconfirmed = name, code, unconfirmed


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        arguments = json.loads(self.rfile.read(int(self.headers["Content-Length"])), object_hook=decode)
        name = self.path[1:]
        try:
            value = self.server.next_command(name) if name in FORMS else self.server.callbacks[int(name)](*arguments)
            answer = {"value": value}
        except Thrown as error:
            answer = {"error": error.name, "message": str(error)}
        with contextlib.suppress(OSError):
            self.send_response_only(200)
            self.send_header("Access-Control-Allow-Origin", "*")
            self.end_headers()
            self.wfile.write(json.dumps(answer, default=self.server.encode).encode())


def decode(value):
    return bytes.fromhex(value["hex"]) if "hex" in value else value


class Server(http.server.ThreadingHTTPServer):
    request_queue_size = 64

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.commands = {form: queue.Queue() for form in FORMS}
        self.callbacks = {}
        threading.Thread(target=self.serve_forever, args=[0.05], daemon=True).start()

    def next_command(self, form):
        try:
            return self.commands[form].get(timeout=POLL_S)
        except queue.Empty:
            return None

    def encode(self, value):
        if isinstance(value, bytes):
            return {"hex": value.hex()}
        self.callbacks[id(value)] = value
        return {"callback": id(value)}


class Running(Future):
    """A call of a client, with the items that it has yielded."""

    def __init__(self, what):
        super().__init__()
        self.what, self.items = what, []

    def fail(self, name, message, *details):
        self.set_exception(Thrown(name, f"{self.what}: {message}", *details))

    def value(self):
        wait_for(self.done, 60, self.what)
        return self.result()

    def error(self):
        wait_for(self.done, 60, self.what)
        assert self.exception(), f"{self.what} has succeeded"
        return self.exception()

    def wait_items(self, count):
        wait_for(lambda: len(self.items) >= count or self.done(), 60, f"{count} items of {self.what}")
        assert len(self.items) >= count, self.exception()
        return self.items

    def bodies(self, count):
        return [message["body"] for message in self.wait_items(count)]


class RemoteClient:
    """Each method starts the client's method of that name, and returns a Running."""

    def __init__(self, server, form):
        self.server, self.form = server, form

    def __getattr__(self, verb):
        def start(*arguments, **options):
            call = Running(f"{verb} in {self.form}")
            command = {"client": id(self), "verb": verb, "args": arguments, "options": options}
            command |= {"emit": call.items.append, "finish": call.set_result, "fail": call.fail}
            self.server.commands[self.form].put(command)
            return call

        return start

    def __str__(self):
        return self.form


def finish(calls):
    """Starts all calls, and returns their results."""
    return [call.value() for call in list(calls)]


def assert_refused(calls, code, text=""):
    errors = [call.error() for call in list(calls)]
    assert all(error.code == code and text in str(error) for error in errors), [(e.code, e) for e in errors]
    return errors


def stored(broker, topic):
    return [message["body"] for message in broker.read_all(topic)]
