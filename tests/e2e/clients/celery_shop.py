"""The Celery application of test_celery.py. Its workers find their settings in shop.json, and note each run in `runs`."""

import json
import os
import time

from celery import Celery
from celery.exceptions import Reject
from kombu import Exchange, Queue
from kombu.common import Broadcast

ODD = ["a/b", "a%2Fb", "a/+", "#", "me@host:1", "x.dead", "ü \U0001f600", "long" * 100, "long" * 100 + "er"]


def note(text):
    with open("runs", "a") as runs:
        runs.write(f"{text}\n")


def add_up(values):
    return sum(values)


def make_app(settings):
    app = Celery("shop", set_as_current=False)
    app.conf.update(broker_transport="hearsay.celery:Transport", result_backend="hearsay.celery:Backend", **settings)
    if settings.get("has_exchanges"):
        feeds = Queue("feeds", Exchange("news", "topic"), "feed.#")
        app.conf.task_queues = [Queue("celery"), feeds, Broadcast("everybody")]

    @app.task(name="echo")
    def echo(value, sleep_s=0, awaited_file="."):
        note(value)
        while not os.path.exists(awaited_file):
            time.sleep(0.01)
        time.sleep(sleep_s)
        return value

    @app.task(name="compute")
    def compute(value, seconds):
        note(value)
        end = time.monotonic() + seconds
        while time.monotonic() < end:  # gevent cannot switch here
            pass
        return value

    @app.task(name="total")
    def total(values):
        note("total")
        return sum(values)

    if settings.get("has_own_total"):
        app.task(name="own_total", queue="own", shared=False)(add_up)

    @app.task(name="divide")
    def divide(a, b):
        return a / b

    @app.task(name="flaky", bind=True)
    def flaky(self):
        self.update_state(state="PROGRESS", meta={"retries": self.request.retries})
        if self.request.retries < 2:
            raise self.retry(countdown=0.1)
        return self.request.retries

    @app.task(name="refuse", bind=True, acks_late=True)
    def refuse(self, requeue):
        if not self.request.delivery_info["redelivered"]:
            raise Reject(requeue=requeue)
        return "again"

    def tell_names(self):
        return [self.name, self.request.delivery_info["routing_key"]]

    for name in ODD:
        app.task(name=name, bind=True)(tell_names)
    return app


if os.path.exists("shop.json"):
    with open("shop.json") as file:
        app = make_app(json.load(file))
