"""Publishes batches for bench/clients/run, and prints their count and rate. usage: publish.py URL BATCH SECONDS"""

import sys
import time

import hearsay

url, batch, seconds = sys.argv[1:]
total = 0
with hearsay.Client(url) as client:
    for duration_s in 1, float(seconds):
        start, count = time.monotonic(), 0
        while time.monotonic() - start < duration_s:
            count += len(client.publish_batch(hearsay.Draft("bench", "x" * 100) for _ in range(int(batch))))
        rate = count / (time.monotonic() - start)
        total += count
print(total, rate)
