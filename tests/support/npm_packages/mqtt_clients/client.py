"""Paho for Python as a command: test_mqtt_clients.py says what it is asked to do."""
import sys
import threading

import paho.mqtt.client as paho

what, url, name, topic, *rest = sys.argv[1:]
client = paho.Client(name, clean_session=False)
client.will_set(name, "gone", 1)
client.reconnect_delay_set(1, 1)
if what == "sub":
    client.on_connect = lambda *_: client.subscribe(topic, 2)
    client.on_message = lambda _c, _u, m: print(m.topic, m.payload.decode(), m.qos, int(m.retain), flush=True)
client.connect("127.0.0.1", int(url.rsplit(":")[-1]))
if what == "sub":
    client.loop_forever()
else:
    qos, retain, count = map(int, rest)
    acknowledged = threading.Semaphore(0)
    client.on_publish = lambda *_: acknowledged.release()
    client.loop_start()
    for i in range(count):
        client.publish(topic, str(i), qos, bool(retain))
    for _ in range(count):
        acknowledged.acquire()
    client.disconnect()
    client.loop_stop()
