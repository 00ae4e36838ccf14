"""The calls of work groups, and workers over HTTP and MQTT."""

import threading
import time

from support import cluster as harness
from support.mqtt import Wire, packet, text


def call(broker, path, **wanted):
    body = "&".join(f"{name}={value}" for name, value in wanted.items())
    return broker.http("POST", f"/groups/{path}", body or "x=", timeout=70)


def make(broker, name="g", topic="t/%23", **options):
    answer = call(broker, name, topic=topic, **options)
    assert answer.status == 200, answer
    return answer.json()


def take(broker, name="g", **wanted):
    answer = call(broker, f"{name}/take", **{"wait": 10, **wanted})
    assert answer.status in (200, 204), answer
    return answer.json()["messages"] if answer.status == 200 else []


def done(broker, *messages, name="g"):
    answer = call(broker, f"{name}/done", id=",".join(m["id"] for m in messages))
    assert answer.status == 200, answer
    return answer.json()


def show(broker, name="g"):
    return broker.http("GET", f"/groups/{name}").json()


def wait_group(*brokers, name="g"):
    harness.wait_for(lambda: all(b.http("GET", f"/groups/{name}").status == 200 for b in brokers), what="the group")


class Workers:
    """Some at each broker, which finish what they get until `wanted` bodies are done.

    The workers give up after 40 s without progress. Their total time has no limit, since a machine may be slow."""

    def __init__(self, brokers, wanted, each=2):
        self.got, self.wanted, self.lock = [], set(wanted), threading.Lock()
        self.taken = []  # in the order of handing out; a job's successor may overtake it in `got`
        self.progressed_at = time.monotonic()
        self.threads = [threading.Thread(target=self.run, args=(b,)) for b in brokers * each]
        for thread in self.threads:
            thread.start()

    def run(self, broker):
        while self.wanted and time.monotonic() < self.progressed_at + 40:
            try:
                messages = take(broker, limit=5, wait=1)
                self.taken.extend([m["body"] for m in messages])
                if messages:
                    done(broker, *messages)
            except OSError:
                return
            with self.lock:
                for m in messages:
                    self.got.append(m["body"])
                    if m["body"] in self.wanted:
                        self.wanted.remove(m["body"])
                        self.progressed_at = time.monotonic()

    def join(self):
        for thread in self.threads:
            thread.join()
        assert not self.wanted, sorted(self.wanted)[:9]


def worker(broker, name, qos=1, **options):
    w = Wire(broker)
    w.connect(name, version=5, **options)
    w.send(packet(0x82, b"\0\1\0" + text(b"$share/g/t/#") + bytes([qos])))
    assert w.read() == (0x90, b"\0\1\0" + bytes([min(qos, 1)]))
    return w
