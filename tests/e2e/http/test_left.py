"""Clients that have left while they waited: their connections are free within seconds."""

import json
import select
import socket
import time

import pytest

from support.certificates import make_cert
from support.cluster import wait_for
from support.groups import make, show
from support.raw import Raw, publish
from support.tls import connect, read_until

CONNS = 20


def leave_waiting(broker, request, other_count=0):
    """Connections that sent it and closed, and one that only ended its half."""
    wait_for(lambda: broker.metric("conns_open") == 1, what="no connection but this question")
    stays = Raw(broker)
    stays.send(request)
    stays.send_end()
    gone = [Raw(broker) for _ in range(CONNS)]
    for raw in gone:
        raw.send(request)
    wait_for(lambda: broker.metric("subscriptions") == CONNS + 1 + other_count, what="all to wait")
    for raw in gone:
        raw.close()
    begun = time.monotonic()
    wait_for(lambda: broker.metric("conns_open") == 2, 20, "the connections to be free")
    assert time.monotonic() - begun < 6
    return stays


def test_json_subscribers(broker):
    # Broken if a subscriber that closed holds its connection until a message comes, or if one
    # that only sends no more misses a byte of what it waits for.
    with leave_waiting(broker, b'{"type":"subscribe","topic":"a"}\n') as stays:
        publish(broker, "a", "x")
        publish(broker, "a", "y")
        assert [(row["type"], row["message"]) for row in stays.json_lines(2)] == [
            ("publish", "x"), ("publish", "y")]


@pytest.mark.parametrize("also", [b"", b'{"type":"take","group":"g","wait":60}\n'], ids=["subscriber", "worker"])
def test_json_clients_that_send_no_more_get_whole_lines_only(broker, also):
    # Broken if `nc -N -w 2 | parser` ends in a part of an object, which the broker sent as a probe.
    make(broker, topic="work")
    wait_for(lambda: show(broker).get("backlog") == 0, what="the group's figures")
    request = b'{"type":"subscribe","topic":"a"}\n' + also
    # This client ends before those that close, so it is probed before they are found to be gone.
    with leave_waiting(broker, request, broker.metric("subscriptions")) as stays:
        assert not select.select([stays], [], [], 0)[0]
        publish(broker, "a", "x")
        assert stays.line().startswith(b'{"type":"publish"') and stays.kept == b""


def test_json_subscribers_with_tls(cluster):
    # Broken if the probe is not sent with TLS, or damages the records of a client that still listens.
    cert, key = make_cert(cluster.folder, "one")
    broker = cluster.make(1, args=["--tls-cert", cert, "--tls-key", key])[0]
    broker.cert = cert
    with connect(broker) as stays, connect(broker) as gone:
        for conn in stays, gone:
            conn.sendall(b'{"type":"subscribe","topic":"a","ack":true}\n')
            read_until(conn, b"\n")
        socket.socket.shutdown(stays, socket.SHUT_WR)  # that of SSLSocket would end TLS for reading, too
        gone.close()
        wait_for(lambda: broker.metric("subscriptions") == 1, 20, "the closed client to be noticed")
        publish(broker, "a", "x")
        assert json.loads(read_until(stays, b"\n"))["message"] == "x"


def test_long_polls(broker):
    # Broken if a long poll whose client has closed holds its connection until `wait` is over, or
    # if one whose client only sends no more is answered with a byte too few or too many.
    with leave_waiting(broker, b"GET /topics/a?wait=60 HTTP/1.1\r\nHost: a\r\n\r\n") as stays:
        publish(broker, "a", "x")
        status, _, body = stays.answer()
        assert (status, json.loads(body)["messages"][0]["body"]) == (200, "x")


def test_long_polls_with_more_behind_them(broker):
    # Broken if the end of a client is seen only where all is read that it sent before.
    more = b"GET /healthz HTTP/1.1\r\nHost: a\r\n\r\n" * 10_000
    with leave_waiting(broker, b"GET /topics/a?wait=60 HTTP/1.1\r\nHost: a\r\n\r\n" + more) as stays:
        publish(broker, "a", "x")
        assert json.loads(stays.answer()[2])["messages"][0]["body"] == "x"
        assert stays.answer()[2] == b"ok\n"


def test_streams(broker):
    # Broken if an EventSource that was closed stays for longer than other clients.
    with leave_waiting(broker, b"GET /topics/a HTTP/1.1\r\nHost: a\r\nAccept: text/event-stream\r\n\r\n") as stays:
        publish(broker, "a", "x")
        while b'"body":"x"' not in stays.line():
            pass


@pytest.mark.long
def test_publishes_that_wait_for_copies(three):
    # Broken if only readers are looked after.
    three.brokers[1].pause()
    three.brokers[2].pause()
    broker = three.brokers[0]
    conns = broker.metric("conns_open")
    gone = [Raw(broker) for _ in range(CONNS)]
    for raw in gone:
        raw.send(b"POST /topics/a?acks=all&timeout=60s HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\n\r\nx")
    wait_for(lambda: broker.metric("publishes_total") == CONNS, what="all to be stored")
    for raw in gone:
        raw.close()
    wait_for(lambda: broker.metric("conns_open") <= conns, 6, "the connections to be free")
