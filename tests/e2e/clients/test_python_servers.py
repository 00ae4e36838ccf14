"""The client for Python in the programs that run web applications."""

import json
import signal
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import pytest

from support import groups
from support.client_packages import PYTHON
from support.cluster import free_ports, wait_for

pytestmark = pytest.mark.long

SITE = """
import datetime, os
import hearsay
from django.conf import settings
from django.core.asgi import get_asgi_application
from django.core.serializers.json import DjangoJSONEncoder
from django.core.wsgi import get_wsgi_application
from django.db import connection
from django.http import HttpResponse
from django.urls import path

database = {"ENGINE": "django.db.backends.sqlite3", "NAME": "shop.db"}
settings.configure(DATABASES={"default": database}, ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"], SECRET_KEY="test")
client = hearsay.Client(URL, json_default=DjangoJSONEncoder().default)
async_client = hearsay.AsyncClient(URL, json_default=DjangoJSONEncoder().default)
for _ in range(3):  # with --preload, the children inherit an open request
    client.publish("started", "")


def order(request, number):
    receipt = client.publish("orders", {"number": number, "day": datetime.date(2030, 1, 2)})
    reply = client.request("echo", str(number))
    connection.cursor().execute("SELECT 1")  # Django refuses this if an event loop runs in the thread
    return HttpResponse(f"{receipt.id} {reply.text}")


async def async_order(request, number):
    receipt = await async_client.publish("orders", {"number": number, "day": datetime.date(2030, 1, 2)})
    reply = await async_client.request("echo", str(number))
    return HttpResponse(f"{receipt.id} {reply.text}")


urlpatterns = [path("blocking/<int:number>", order), path("asyncio/<int:number>", async_order)]
wsgi, asgi = get_wsgi_application(), get_asgi_application()
"""
ECHO = "import hearsay, sys; hearsay.Client(sys.argv[1]).serve('echo', lambda request: request.body, concurrency=4)"
GUNICORN = "gunicorn shop:wsgi --bind 127.0.0.1:{port} --workers 2 --preload"
SERVERS = {
    # Under WSGI, Django gives each call of an asynchronous view a new event loop.
    "gunicorn": (GUNICORN, ["blocking", "asyncio"]),
    "gunicorn-threads": (GUNICORN + " --threads 8", ["blocking", "asyncio"]),
    "gunicorn-gevent": (GUNICORN + " --worker-class gevent", ["blocking"]),
    "uvicorn": ("uvicorn shop:asgi --port {port} --lifespan off", ["asyncio", "blocking"]),
}


@pytest.mark.parametrize("name", SERVERS)
def test_django_publishes_and_requests(name, broker, launch, tmp_path):
    # Broken if a global client fails after fork(), breaks Django's queries, or gives a view another view's answer.
    command, views = SERVERS[name]
    [port], opener = free_ports(1), urllib.request.build_opener(urllib.request.ProxyHandler({}))
    (tmp_path / "shop.py").write_text(f"URL = {broker.url()!r}\n{SITE}")
    launch(PYTHON, "-c", ECHO, broker.url())
    server = launch(PYTHON, "-m", *command.format(port=port).split())

    def get(number):
        with opener.open(f"http://127.0.0.1:{port}/{views[number % len(views)]}/{number}", timeout=60) as answer:
            return answer.read().decode().split()

    def get_first():
        try:
            return get(0)
        except urllib.error.URLError as error:
            assert isinstance(error.reason, ConnectionRefusedError) and server.poll() is None, error

    try:
        answers = [wait_for(get_first, 60, name)]
        with ThreadPoolExecutor(8) as pool:
            answers += pool.map(get, range(1, 40))
    finally:
        server.send_signal(signal.SIGINT)  # SIGKILL would leave gunicorn's children behind
        server.wait(60)
    orders = {message["id"]: json.loads(message["body"]) for message in broker.read_all("orders")}
    assert orders == {id: {"number": number, "day": "2030-01-02"} for number, (id, _) in enumerate(answers)}
    assert [reply for _, reply in answers] == [str(number) for number in range(40)]


GEVENT_WORKER = """
from gevent import monkey
monkey.patch_all()
import gevent, hearsay, os, signal, sys, time
client = hearsay.Client(sys.argv[1])
def handle(job):
    if job.text == "times out":
        with gevent.Timeout(0.01):
            time.sleep(60)
    os.kill(os.getpid(), signal.SIGTERM)
    while not job.stopping:
        time.sleep(0.01)
    client.publish("finished", job.text)
signal.signal(signal.SIGTERM, lambda *_: client.close())
client.publish("t/a", "times out")
gevent.spawn(lambda: (next(client.follow("$dead/#", cursor="earliest")), client.publish("t/a", "stops")))
client.work("g", handle, concurrency=int(sys.argv[2]))
"""


@pytest.mark.parametrize("concurrency", ["1", "2"])
def test_a_worker_under_gevent(concurrency, broker, launch):
    # Broken if gevent's Timeout ends a worker, or a signal handler in gevent's loop cannot start the drain.
    groups.make(broker, attempts=1)
    assert launch(PYTHON, "-c", GEVENT_WORKER, broker.url(), concurrency).wait(60) == 0
    assert [message["body"] for message in broker.read_all("finished")] == ["stops"]
    assert [letter["meta"]["dead-reason"] for letter in broker.read_all("$dead/%23")] == ["Timeout: 0.01 seconds"]
