"""A device with Paho, which reconnects by itself: journey_device.py publish|subscribe USER TOPIC [CAFILE]

It prints the body of each message that it receives, or that the broker has acknowledged. A publisher sends a number every 20 ms,
and ends when its standard input is closed and all numbers are acknowledged.
"""

import itertools
import select
import sys

import paho.mqtt.client as mqtt

role, user, topic, *cafile = sys.argv[1:]
client = mqtt.Client(f"{user}-{role}-{len(cafile)}", clean_session=False)
client.username_pw_set(user, f"{user}-pw")
client.reconnect_delay_set(0.2, 1)
if cafile:
    client.tls_set(cafile[0])
client.connect_async("mqtt.lan", 8883 if cafile else 1883)
if role == "subscribe":
    client.on_message = lambda _, __, message: print(message.payload.decode())
    client.on_connect = lambda _, __, flags, code: code == 0 and not flags["session present"] and client.subscribe(topic, 1)
    client.loop_forever(retry_first_connection=True)

waiting = set()
client.on_publish = lambda _, __, mid: print(mid) or waiting.discard(mid)
client.loop_start()
for number in itertools.count(1):
    if select.select([sys.stdin], [], [], 0.02)[0]:
        break
    waiting.add(number)
    assert client.publish(topic, str(number), 1).mid == number
while waiting:
    select.select([], [], [], 0.02)
