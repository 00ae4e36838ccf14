"""The questions that change nothing. Each is asked at both brokers."""

import re
import urllib.parse

from support.answers.filling import read

DAYS = "since=2030-03-09&until=2030-03-12"
YEARS = "since=2028-01-01&until=2030-03-12"
RANGE = "--since 2030-03-09 --until 2030-03-12"
RECENT = "time >= '2030-03-09T00:00:00Z' AND time < '2030-03-12T00:00:00Z'"
FORM = {"Content-Type": "application/x-www-form-urlencoded"}
HOUSE = "home/fan home/heating home/door home/wind home/solar home/water".split()
USERS = ["guest", "shop", "grafana", "telegraf", None]
# A client's lag includes the brokers' own records, and a lifetime counts down.
SESSION_FIGURES = "away|backlog|backlog_at_most"
# Any broker may run a hook or an alarm, and it counts its work from its start.
RUNNER = r"connectors\[\d+\]\.(?!kind|name|target)\w+"
LASTING_METRICS = re.compile(
    r"hearsay_(ready|members|coordinates|lack|disk_works|retained_messages|mqtt_(sessions|filters)\w*"
    r"|group_(?!oldest)\w+|statistics_(series|paused|damaged\w+|missed_total|refused_total))\b"
)


def lines(text):
    return [line.strip() for line in text.strip().splitlines()]


def wait_for_the_start(ask):
    """Waits for the work that two hours of absence have left to the brokers."""
    site = ask.site

    def has_figures(broker):
        groups = site.http(broker, "GET /groups")["body"]["groups"]
        # Jobs wait in each group, except in those of the hooks.
        return all("counting" not in group and bool(group["backlog"]) != ("hook" in group) for group in groups)

    ask.wait(lambda: any(r.path == "/office" for r in site.endpoint.requests), "the letter for the office")
    for broker in site.brokers:
        ask.wait(lambda: read(site, "reminders/#", broker), "the delayed message")
        ask.wait(lambda: len(site.http(broker, "GET /delayed/#")["body"]["delayed"]) == 2, "two delayed messages")
        ask.wait(lambda: has_figures(broker), "the figures of the groups")
    site.settle()


def ask_for_messages(ask):
    topics = "orders/# orders/+/placed lamps/# files/# offers/# state/# notes/# reminders/# status/+ power/# none"
    for topic in [*topics.split(), "$dead/#", "$alarms/#", "$influx/house/#", "$influx/telegraf/#", "$imports/#"]:
        ask.http(f"GET /topics/{topic}?cursor=earliest&wait=0")
        ask.http(f"GET /retained/{topic}")
    for cursor in ask.stored.cursors.values():
        for options in "", "&limit=2", "&limit=2&skip_rest=1", "&covered=1", "&order=newest":
            ask.http(f"GET /topics/orders/#?cursor={cursor}&wait=0{options}")
        ask.http("GET /topics", f"filter=orders/1/%2B&filter=lamps/hall&cursor={cursor}&wait=0", FORM)
        ask.json({"type": "subscribe", "topic": "orders/#", "cursor": cursor, "ack": True}, last_message="last order")
    ask.http(f"GET /topics/orders/#?order=newest&limit=4&page={ask.stored.page}")
    for options in "last=3", "since=2030-03-12&until=2030-03-12T11:00Z", "until=2030-03-12", "cursor=nonsense":
        ask.http(f"GET /topics/orders/#?{options}")
    for topic in "orders/1/placed lamps/cellar files/logo files/two%20words offers/hour notes/kept notes/gone".split():
        ask.http(f"GET /latest/{topic}")
    ask.http("GET /latest?topic=lamps/hall&topic=files/logo&topic=gas&topic=none")
    ask.http("GET /delayed/#")
    for prefix in "orders/", "notes/", "home/", "$influx/house":
        ask.http(f"GET /topics?prefix={prefix}")

    def read_pages(broker):
        pages, cursor = [], "earliest"
        for _ in range(4):
            pages.append(ask.site.http(broker, f"GET /topics/orders/#?cursor={cursor}&limit=5&wait=0"))
            cursor = pages[-1]["headers"].get("hearsay-cursor") or pages[-1]["body"]["cursor"]
        return {"pages": pages}

    ask.ask("GET /topics/orders/#, page by page", read_pages)


def ask_for_series(ask):
    for topic in HOUSE:
        for options in "step=1h", "step=1d&with=average,integral,increase", "step=6h&format=csv":
            ask.http(f"GET /series/{topic}?{DAYS}&{options}")
    requests = f"""
        /series/home/+/climate?field=temperature&field=humidity&{DAYS}&step=6h
        /series/home/+/climate?field=temperature&{DAYS}&step=1d&tz=Europe/Berlin&with=average
        /series/home/+/climate?field=humidity&{DAYS}&step=3h&format=columns&value=count
        /series/home/hall/climate?{DAYS}
        /series/tele/plug/SENSOR?field=ENERGY.Power&{DAYS}&step=4h&with=average,integral
        /series/tele/plug/SENSOR?field=ENERGY.Total&{DAYS}&step=1d&with=increase,total&format=csv
        /series/gas?{YEARS}&step=1y&with=increase
        /series/gas?{YEARS}&step=7d
        /series/cellar/meter?{YEARS}&step=1mo&with=increase
        /series/grid/+?field=e&{YEARS}&step=1d
        /series/home/storm?{DAYS}&step=1d
        /series/home/heatpump?field=power&{YEARS}&step=1mo
        /series/$influx/telegraf/#?field=idle&{DAYS}&step=1h
        /series/$influx/house/autogen/rain?field=mm&{YEARS}&step=1mo&format=columns&value=sum
        /series/private/weight?since=2030-03-12&until=2030-03-12T11:00Z&step=1h
        /series/gas?{YEARS}&step=1s
        /series?filter=#
        /series?filter=$influx/#
        /readings?filter=home/fan
        /readings?filter=home/heatpump
        /renames
        /deletions"""
    for target in lines(requests):
        ask.http(f"GET {target}")
    if ask.site.release_has("0.5.0"):
        for kind in "lifetime", "restarting", "net":
            ask.http(f"GET /series/home/water?{DAYS}&step=1d&with=increase&counter={kind}")
        ask.http(f"GET /series/home/fan?{DAYS}&step=none")


def ask_influxql(ask):
    statements = {
        "home": """
            SELECT sum(kwh) FROM raw.energy
            SELECT sum(kwh) FROM autogen.energy
            SELECT sum(kwh) FROM energy
            SHOW RETENTION POLICIES
            SHOW DATABASES""",
        "house": f"""
            SELECT * FROM air
            SELECT speed, note FROM air WHERE room = 'hall' AND count > 3 ORDER BY time DESC LIMIT 3
            SELECT mean(speed), max(count), last(note), first(open) FROM air GROUP BY *
            SELECT median(speed), percentile(speed, 90), stddev(speed), spread(count) FROM air GROUP BY room
            SELECT top(speed, 2) FROM air
            SELECT derivative(speed, 1h), moving_average(count, 3) FROM air WHERE room =~ /a.b/
            SELECT mean(speed) * 2 FROM air WHERE {RECENT} GROUP BY time(12h) fill(previous) tz('Europe/Berlin')
            SELECT max(m) FROM (SELECT mean(speed) AS m FROM air GROUP BY room)
            SELECT sum(mm) FROM rain WHERE time > '2029-12-01' AND time < '2030-03-12' GROUP BY time(4w) fill(0)
            SELECT speed FROM nowhere
            SELECT nonsense(speed) FROM air
            SELECT FROM
            SHOW MEASUREMENTS
            SHOW SERIES FROM air
            SHOW FIELD KEYS FROM air; SHOW TAG KEYS FROM air
            SHOW TAG VALUES FROM air WITH KEY = room""",
        "telegraf": f"""
            SELECT * FROM cpu WHERE host = 'nas'
            SELECT mean(idle), sum(tasks) FROM cpu WHERE {RECENT} GROUP BY time(1d), host fill(none)
            SHOW FIELD KEYS FROM cpu""",
        "mqtt": f"""
            SELECT mean(temperature), count(humidity) FROM mqtt_consumer WHERE {RECENT} GROUP BY time(1d), topic
            SELECT non_negative_difference(last(ENERGY_Total)) FROM mqtt_consumer WHERE {RECENT} GROUP BY time(3h)
            SELECT last(value) FROM mqtt_consumer WHERE topic =~ /^home/ GROUP BY topic
            SELECT value FROM gas
            SELECT count(power), max(power) FROM "home/heatpump"
            SHOW TAG VALUES WITH KEY = topic WHERE topic =~ /^(home|grid)/""",
    }
    for database, text in statements.items():
        for statement in lines(text):
            ask.influxql(statement, database)
    for topic in HOUSE:
        ask.influxql(f'SELECT value FROM "{topic}"', "mqtt")
        ask.influxql(f'SELECT mean(value), count(value) FROM "{topic}"', "mqtt", "&epoch=s")
    ask.influxql("SELECT count(kwh) FROM energy", "home", "&rp=raw")
    ask.influxql("SELECT speed FROM air WHERE room = $r", "house", "&params=" + urllib.parse.quote('{"r":"hall"}'))
    for user in "grafana", "guest", "telegraf":
        ask.influxql("SHOW DATABASES; SELECT count(temperature) FROM mqtt_consumer GROUP BY topic", "house", user=user)
    if ask.site.release_has("0.5.0"):
        for topic in "gas", "home/solar":
            ask.influxql(f"SELECT increase(value), average(value) FROM \"{topic}\" WHERE time < '2030-03-12'", "mqtt")


def ask_for_the_state(ask):
    def read_metrics(broker):
        text = ask.site.http(broker, "GET /metrics")["body"]
        samples = (line.rsplit(" ", 1) for line in text if not line.startswith("# HELP"))
        return {name: value if name[0] == "#" or LASTING_METRICS.match(name) else "(varies)" for name, value in samples}

    ask.ask("GET /metrics", read_metrics)
    moving = r"version|epoch|heads|heard_ms|lag|lack|statistics\.(\w*bytes|lag_ms|readings_days)"
    ask.http("GET /cluster", varying=f"{moving}|{RUNNER}")
    ask.http("GET /groups", varying="wanted")
    ask.http("GET /sessions?all=1", varying=SESSION_FIGURES)
    targets = """/groups/mail /groups/night /groups/removed /alarms /alarms?fields=1 /sections /sections/alarm/wet
        /sections/hook/phone /sections/republish/removed /users /readyz /ping
        /users/guest?subscribe=home/%2B/climate /users/guest?publish=marks/wall&client_id=wall"""
    for target in targets.split():
        ask.http(f"GET {target}")
    ask.json({"type": "group", "group": "ship"}, {"type": "publish", "ref": 7}, {"type": "nonsense"})


def ask_as_other_users(ask):
    targets = f"""/rights /topics/home/+/climate?last=4 /topics/orders/#?last=1 /latest/gas /retained/lamps/#
        /series/gas?{YEARS}&step=1y /series?filter=home/# /topics?prefix=home/ /alarms /groups/mail /users /sections
        /renames /delayed/#"""
    for user in USERS:
        for target in targets.split():
            ask.http(f"GET {target}", user=user)
    ask.json({"type": "subscribe", "topic": "orders/#", "ack": True}, user="guest")
    ask.http("GET /rights", user="former")  # only once, because the broker slows down further wrong logins


def ask_sql(ask):
    # The expired offer is erased at some time within a minute.
    saved = f"lamport <= {ask.stored.lamport} AND topic NOT LIKE '$hearsay/%' AND topic <> 'offers/hour'"
    ask.sql(f"SELECT lsn, topic, origin, id, lamport, time, kind, headers, body FROM log WHERE {saved}")
    ask.sql(f"SELECT topic, time, body FROM latest WHERE {saved} ORDER BY topic")
    ask.sql("SELECT topic, body FROM retained ORDER BY topic")
    ask.sql("SELECT id, kind FROM log WHERE kind = 'deleted'")
    columns = "topic, field, time, time_ms, min, mean, max, last, count, sum"
    for seconds in 300, 3600:
        condition = f"seconds = {seconds} AND time < '2030-03-12'"
        ask.sql(f"SELECT {columns} FROM statistics WHERE {condition} ORDER BY 1, 2, 3", "statistics.db")


def ask_commands(ask):
    commands = f"""
        hearsay subscribe --topic 'orders/#' --from earliest --count 3
        hearsay subscribe --topic 'orders/#' --from {ask.stored.cursors["read"]} --count 2 --json
        cp saved.cursor copy; for i in 1 2; do hearsay subscribe --topic 'orders/#' --cursor-file copy --count 2; done
        hearsay subscribe --topic 'files/#' --last 5 --until now --format '%t %p\\n'
        hearsay subscribe --topic none --timeout 10ms
        HEARSAY_TOPIC=notes/kept HEARSAY_FROM=earliest HEARSAY_COUNT=2 HEARSAY_JSON=yes hearsay subscribe
        hearsay sub -t 'lamps/#' -v --retained-only
        hearsay topics --prefix home/
        HEARSAY_PREFIX=orders/ HEARSAY_LIMIT=2 hearsay topics --json
        hearsay delayed
        hearsay delayed --json --topic reminders/2d
        hearsay alarms
        HEARSAY_TOPIC=leaks/cellar hearsay alarms --json
        hearsay section list
        hearsay section print
        hearsay try --config hearsay.conf warm --since 2030-03-12 --until 2030-03-12T11:00Z
        hearsay try --config hearsay.conf power --since 2030-03-12 --until 2030-03-12T11:00Z --json
        hearsay user list
        hearsay user list --json
        hearsay user check guest subscribe home/attic/climate
        hearsay user check shop publish orders/7
        hearsay rename --list
        hearsay history --list
        hearsay history --topic 'home/+/climate' --field temperature {RANGE} --step 12h
        hearsay history --topic home/fan {RANGE} --step 1h --csv
        hearsay history --topic home/water {RANGE} --step 1d --with increase --json
        hearsay history --topic gas --since 2030-01-01 --until 2030-03-12 --step 1mo --with increase,total --csv
        HEARSAY_TOPIC=home/solar HEARSAY_STEP=1d HEARSAY_TZ=Asia/Tokyo hearsay history {RANGE} --columns max
        hearsay history --topic none {RANGE}
        hearsay export --topic 'orders/#' --topic 'files/#' --topic 'lamps/#'
        hearsay export --topic 'files/#' --csv
        HEARSAY_TOPIC=home/door HEARSAY_HISTORY=yes hearsay export
        hearsay export --history --topic 'home/+'
        hearsay export --history --topic 'grid/#' --line-protocol
        hearsay export --history --topic '$influx/house/#' --since 2030-03-01
        hearsay delete --topic 'home/+/climate' --dry-run
        hearsay delete --readings --topic home/water {RANGE} --dry-run
        hearsay delete --topic '#'
        hearsay delete --status
        hearsay health --ready
        hearsay status >/dev/null
        hearsay verify --data $DATA --quiet
        hearsay backup --data $DATA --force --quiet backup.db && hearsay verify --quiet backup.db
        hearsay broker --check-config --config hearsay.conf
        hearsay publish --no-such-option
        HEARSAY_PASSWORD=wrong hearsay topics"""
    for line in lines(commands):
        ask.run(line)
    ask.run("hearsay clients --json", varying=SESSION_FIGURES)
    for user in "guest", "grafana":
        for line in "hearsay export --topic 'home/+/climate' --last 2", "hearsay user list", "hearsay alarms":
            ask.run(line, user=user)
    if ask.site.release_has("0.5.0"):
        ask.run("hearsay groups show night --json")
        ask.run("hearsay export --history --line-protocol --own-names --topic '$influx/telegraf/#'")


def ask_all(ask):
    wait_for_the_start(ask)
    ask_for_the_state(ask)
    ask_for_messages(ask)
    ask_for_series(ask)
    ask_influxql(ask)
    ask_as_other_users(ask)
    ask_sql(ask)
    ask_commands(ask)
