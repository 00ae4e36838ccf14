"""Brokers whose connection threads do all the work that they can."""

import random
import socket

from support.cluster import free_ports

ALWAYS = ["--threads", "3", "--threads-always"]


def start(cluster, *args):
    return cluster.add(free_ports(1)[0], args=list(args)).start()


def send_in_pieces(sock, data, seed):
    """So that reads end in the middle of requests."""
    r = random.Random(seed)
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    while data:
        n = r.choice((1, 7, 100, 3000, 70000))
        sock.sendall(data[:n])
        data = data[n:]
