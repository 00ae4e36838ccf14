"""The part of bench/history/readings that gives Hearsay and InfluxDB an hour of server metrics, under a fast clock."""

import argparse
import os
import random
import subprocess
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from support import charts, influx
from support.clocks import Machine
from support.cluster import Http, pause
from kit import Results
from readings_kit import READINGS, START_MS, open_broker, processor_seconds

HOSTS, INTERVAL_S = 20, 10
START_S = START_MS // 1000 + 22 * charts.HOUR
# A measurement has its tag, its lines for each host, and ten fields.  A field is a percentage (%), a counter (+), a
# gauge (~), an integer that stays the same (=), or a number that stays zero (0).
MEASUREMENTS = {
    "cpu": (
        "cpu",
        50,
        "%usage_user %usage_system %usage_idle %usage_iowait 0usage_nice 0usage_irq %usage_softirq "
        "0usage_steal 0usage_guest 0usage_guest_nice",
    ),
    "diskio": (
        "name",
        50,
        "+reads +writes +read_bytes +write_bytes +read_time +write_time +io_time "
        "+weighted_io_time =iops_in_progress =merged_reads",
    ),
    "net": (
        "interface",
        50,
        "+bytes_sent +bytes_recv +packets_sent +packets_recv =err_in =err_out =drop_in =drop_out =speed =mtu",
    ),
    "docker_container_mem": (
        "container_name",
        100,
        "~usage ~active_anon ~inactive_file ~rss +pgfault =pgmajfault =limit =max_usage =unevictable %usage_percent",
    ),
}


def make_values(field: str, noise: random.Random) -> Iterator[str]:
    kind, name = field[0], field[1:]
    level, step = noise.randrange(10 ** noise.randint(1, 9)), 10 ** noise.randint(1, 5)
    while True:
        level += noise.randrange(step) if kind == "+" else 4096 * noise.randint(-20, 20) if kind == "~" else 0
        share = 100 * noise.randrange(300) / noise.randint(990, 1010) if kind == "%" else 0
        yield f"{name}={share}" if kind in "%0" else f"{name}={abs(level)}i"


def make_requests() -> list[tuple[int, str]]:
    """Returns the seconds and the 250 lines of each request of one host.  The first request precedes the hour."""
    noise = random.Random(1)
    series = [
        (f"{name},{tag}={tag}{i},host=HOST", [make_values(field, noise) for field in fields.split()])
        for name, (tag, count, fields) in MEASUREMENTS.items()
        for i in range(count)
    ]
    return [
        (at, "".join(f"{key} {','.join(next(f) for f in fields)} {at}000000000\n" for key, fields in series))
        for at in [START_S - 1800, *range(START_S, START_S + charts.HOUR, INTERVAL_S)]
    ]


def write_hosts(http: Http, lines: str, request_count: int) -> None:
    """Hearsay gains nothing from equal values in different series, so all hosts can send the same ones."""
    for first in range(request_count):
        influx.write(http, (lines.replace("HOST", f"server{host}") for host in range(first, HOSTS, request_count)))


def read_costs(pid: int, quiet_s: float) -> list[float]:
    """Waits until the process is idle.  Returns its written GB and its processor minutes."""
    before = -1.0
    while (seconds := processor_seconds(pid)) - before > 0.01 * quiet_s:
        before = seconds
        pause(quiet_s)
    return [int(Path(f"/proc/{pid}/io").read_text().split("wchar:")[1].split()[0]) / 1e9, seconds / 60]


def scale_to_day(http: Http, pid: int, before: list[float], after: list[float]) -> list[float]:
    peak_kib = int(Path(f"/proc/{pid}/status").read_text().split("VmHWM:")[1].split()[0])
    [[_, count]] = influx.rows(http, f"SELECT count(mtu) FROM net WHERE time >= {START_S}s")
    assert count == HOSTS * MEASUREMENTS["net"][1] * charts.HOUR // INTERVAL_S
    return [24 * (late - early) for early, late in zip(before, after)] + [peak_kib / 1024]


def run_influxdb(folder: Path, requests: list[tuple[int, str]], request_count: int) -> list[float]:
    """InfluxDB saves its cache after a pause of 20 s.  A shorter one may occur by chance, and would add to its costs."""
    with influx.influxd(str(folder), cold_s=20) as http:
        pid = int(subprocess.check_output(["pgrep", "--parent", str(os.getpid()), "influxd"]))
        totals = []
        for part in requests[:1], requests[1:]:
            for _, lines in part:
                write_hosts(http, lines, request_count)
            pause(20)
            totals.append([*read_costs(pid, 7), sum(path.stat().st_size for path in folder.rglob("*.tsm")) / 1e9])
        return scale_to_day(http, pid, *totals)


def run_hearsay(folder: Path, requests: list[tuple[int, str]], request_count: int) -> list[float]:
    """The clock goes on past midnight, because the broker merges blocks after each hour and each day."""
    folder.mkdir()
    (folder / "hearsay.conf").write_text('[topic "$influx/telegraf/#"]\nmessages = no\n')
    clock = Machine(folder)
    clock.set_clock(requests[0][0] - int(time.time()))

    def move_clock(to_s: int) -> None:
        clock.sleep(max(0, to_s - int(time.time()) - clock.wrong - clock.slept))

    options = [*READINGS, "--config", "hearsay.conf"]
    with open_broker(folder, options, env=clock.env) as broker, Http(broker.port, timeout=120) as http:
        totals = []
        for part, minutes in (requests[:1], [0.5]), (requests[1:], [60.5, 66, 121, 126]):
            for at, lines in part:
                move_clock(at)
                write_hosts(http, lines, request_count)
                if at % 1800 == 2 * INTERVAL_S:  # a real clock would leave time for the commit
                    http.conn.close()
                    read_costs(broker.pid, 3)
            http.conn.close()
            for minute in minutes:
                move_clock(START_S + int(60 * minute))
                costs = read_costs(broker.pid, 3)
            [pages] = broker.sqlite("SELECT page_count - freelist_count FROM pragma_page_count, pragma_freelist_count")
            totals.append([*costs, (4096 * int(pages) + broker.metric("statistics_bytes")) / 1e9])
        return scale_to_day(http, broker.pid, *totals)


def measure_servers(results: Results, folder: Path, args: argparse.Namespace) -> None:
    requests = make_requests()
    with ThreadPoolExecutor() as pool:
        theirs = pool.submit(run_influxdb, folder / "influx", requests, args.requests)
        ours = run_hearsay(folder / "hearsay", requests, args.requests)
    goals = {"GB written a day": 1, "processor minutes a day": 0.5, "GB of growth a day": 2, "MiB at the peak": 0.5}
    for (what, factor), own, other in zip(goals.items(), ours, theirs.result()):
        results.add(f"servers: {what}", f"{own:.2f}", f"<= {factor} x {other:.2f}", own <= factor * other)
