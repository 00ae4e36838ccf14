"""Devices with Paho, TLS and persistent sessions, which reconnect by themselves: fleet.py COUNT CAFILE PASSWORD HOST...

Each device publishes a number every second, and subscribes to the numbers of the next device. It says "online" when it has
connected, and leaves the will "offline". The devices publish from the first line of standard input until its end.

As a module, this file starts that program on a machine, and keeps what it reports.
"""

import collections
import itertools
import os
import select
import ssl
import subprocess
import sys
import threading
import time

import paho.mqtt.client as mqtt


def report(*words):
    os.write(1, (" ".join(map(str, words)) + "\n").encode())


class Client(mqtt.Client):
    def _sock_send(self, data):
        """The thread of Paho 1.6 would die of this error, which a reset connection causes."""
        try:
            return super()._sock_send(data)
        except ssl.SSLEOFError as error:
            raise ConnectionError from error


def start_device(index, count, host, tls, password):
    def on_connect(client, _, flags, code):
        if code != 0:
            return
        report("connected", index, flags["session present"])
        if not flags["session present"]:
            client.subscribe(f"readings/{(index + 1) % count}", 1)
        client.publish(f"states/{index}", "online", 1, retain=True)

    client = Client(f"device-{index}", clean_session=False)
    client.username_pw_set("device", password)
    client.tls_set_context(tls)
    client.will_set(f"states/{index}", "offline", 1, retain=True)
    client.reconnect_delay_set(1, 1)
    client.on_connect = on_connect
    client.on_subscribe = lambda *_: report("subscribed", index, 1)
    client.on_publish = lambda _, __, packet: report("acknowledged", index, packet)
    client.on_message = lambda _, __, message: report("received", message.topic.split("/")[1], message.payload.decode())
    client.connect_async(host, 8883, keepalive=5)
    client.loop_start()
    return client


def run_devices(count, cafile, password, *hosts):
    sys.setswitchinterval(1)  # by default, each thread that waits for the interpreter wakes up every 5 ms
    count, tls = int(count), ssl.create_default_context(cafile=cafile)
    devices = [start_device(index, count, hosts[index % len(hosts)], tls, password) for index in range(count)]
    sys.stdin.readline()
    for number, tenth in ((number, tenth) for number in itertools.count(1) for tenth in range(10)):
        if select.select([sys.stdin], [], [], 0.1)[0]:
            break
        for index in range(tenth, count, 10):
            report("sent", index, devices[index].publish(f"readings/{index}", str(number), 1).mid, number)
    report("stopped", 0, 0)
    threading.Event().wait()


class Fleet:
    """Messages are pairs of the device that has published them and their number."""

    def __init__(self, machine, count, *arguments):
        self.count = count
        self.reports = collections.defaultdict(list)  # by their first word: the time, and the other words
        self.process = machine.start(
            f"exec /usr/bin/python3 {os.path.abspath(__file__)} {count} {' '.join(arguments)}",
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
        )
        threading.Thread(target=self.read_reports, daemon=True).start()

    def read_reports(self):
        for kind, *numbers in map(str.split, self.process.stdout):
            self.reports[kind].append((time.monotonic(), *map(int, numbers)))

    def start_publishing(self):
        print(file=self.process.stdin, flush=True)

    def stop_publishing(self):
        self.process.stdin.close()

    def acknowledged(self):
        packets = {(device, packet) for _, device, packet in self.reports["acknowledged"][:]}
        return {
            (device, number) for _, device, packet, number in self.reports["sent"][:] if (device, packet) in packets
        }

    def is_done(self):
        return self.reports["stopped"] and len(self.acknowledged()) == len(self.reports["sent"])

    def served_at(self, since):
        """Returns the time by which each device has got an acknowledgement after `since`, or None."""
        first = {device: at for at, device, _ in self.reports["acknowledged"][::-1] if at > since}
        return max(first.values()) if len(first) == self.count else None

    def received(self):
        return [(device, number) for _, device, number in self.reports["received"][:]]


if __name__ == "__main__":
    run_devices(*sys.argv[1:])
