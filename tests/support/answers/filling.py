"""Lets the release store everything that it can: a house with its history, and a shop with its jobs."""

import json
import urllib.parse
from types import SimpleNamespace

from support import mqtt
from support.answers.site import FILLED, PATIENCE_S, secret_of
from support.charts import DAY, HOUR, iso
from support.cluster import wait_for
from support.users import digest, token

TODAY = FILLED // DAY * DAY
LINES = {"Content-Type": "application/x-ndjson"}

CONFIG = """
statistics = 10y
readings = 10y
shared-sections = yes

[topic "ticks/#"]
store = no
[topic "state/#"]
keep = 2
[topic "private/#"]
statistics = no
[topic "tele/#"]
time-field = Time
time-zone = Europe/Berlin
stale-after = 2h

[alarm "warm"]
topic = home/+/climate
when = value('temperature') > 30
until = value('temperature') < 28
message = printf('The %s is at %.1f °C.', level(2), value('temperature'))
[alarm "lost"]
topic = trackers/+
silent = 1s
field = zone
[republish "power"]
topic = tele/+/SENSOR -> power/+
body = value('ENERGY.Power')
when = value('ENERGY.Power') > 900

[hook "door"]
topic = doors/#
url = {url}/doors/{{2}}
attempts = 1
start = earliest
[hook "office"]
topic = letters/#
url = {url}/office
retry = 100ms
start = earliest
[hook "archive"]
topic = archive/#
topic = $influx/lab/autogen/#
url = {url}/write?db=archive
format = line-protocol
attempts = 1
start = earliest
"""
CONFIG_0_5 = """
[topic "$influx/telegraf/#"]
messages = no
[topic "orders/#"]
sender = yes
[topic "home/solar"]
counter = restarting
"""
USERS = {
    "ada": {"role": "admin"},
    "anonymous": {"role": "monitor", "subscribe": ["lamps/#"]},
    "grafana": {"role": "viewer"},
    "guest": {"subscribe": ["home/#", "gas", "lamps/#", "marks/%c"], "publish": ["lamps/+", "marks/%c"]},
    "shop": {"subscribe": ["orders/#", "jobs/#", "marks/#"], "publish": ["orders/#", "jobs/#", "marks/#"]},
    "telegraf": {"publish": ["$influx/telegraf/#"]},
    "former": {"subscribe": ["#"]},
}


def call(site, request, body=None, headers=None, user="ada", at=None):
    answer = site.http(at or site.a, request, body, headers, user)
    assert answer["status"] < 300, (request, answer)
    return answer["body"]


def run(site, line, stdin="", at=None):
    answer = site.run(at or site.a, line, stdin)
    assert answer["exit"] == 0, (line, answer)
    return answer


def publish(site, *messages, user="ada", at=None):
    """Each message is an object of a batch, or a topic, a body and, optionally, the time of its measurement."""

    def as_object(topic, body, measured=None):
        meta = {"meta": {"measured": iso(measured)}} if measured else {}
        return {"topic": topic, "body": body if isinstance(body, str) else json.dumps(body), **meta}

    lines = "".join(json.dumps(m if isinstance(m, dict) else as_object(*m)) + "\n" for m in messages)
    body = call(site, "POST /topics?acks=all&timeout=25s", lines, LINES, user, at)
    receipts = body if isinstance(body, list) else [body]
    assert all("status" not in receipt for receipt in receipts), receipts
    return receipts


def read(site, topic, at=None):
    page = call(site, f"GET /topics/{topic}?cursor=earliest&wait=0", at=at)
    return page["messages"] if page else []


def wait_for_messages(site, topic, count):
    for broker in site.brokers:
        wait_for(lambda: len(read(site, topic, broker)) >= count, PATIENCE_S, f"{count} messages at {topic}")


def query(statement, database="home"):
    return "/query?" + urllib.parse.urlencode({"db": database, "q": statement})


def add_users(site):
    login = {"Authorization": "Bearer " + token(site.a)}
    for name, rights in USERS.items():
        secret = {} if name == "anonymous" else {"hash": digest(secret_of(name))}
        call(site, f"POST /users/{name}", json.dumps({"add": True, **rights, **secret}), login, user=None)
    run(site, "hearsay user set guest --deny-subscribe 'home/attic/#'")
    run(site, "hearsay user remove former")

    site.cluster.wait_equal(PATIENCE_S)


def add_sessions(site):
    for client_id, version, broker in ("till", mqtt.V5, site.a), ("printer", mqtt.V311, site.b):
        with site.connect(broker, client_id, version, "shop") as client:
            client.subscribe("orders/#", 1)
    with site.connect(site.b, "wall", user="guest") as client:
        client.subscribe("lamps/#", 0)
        details = {"UserProperty": ("by", "wall"), "ContentType": "text/plain", "ResponseTopic": "lamps/reply"}
        client.publish("lamps/porch", "dim", retain=True, properties=mqtt.properties("PUBLISH", **details))
    site.connect(site.a, "pump", will={"topic": "status/pump", "payload": "offline", "qos": 1, "retain": True}).drop()
    wait_for_messages(site, "status/pump", 1)


def add_messages(site, stored):
    for number in range(12):
        order = {"topic": f"orders/{number % 3}/placed", "body": f'{{"order":{number}}}', "type": "application/json"}
        [receipt] = publish(site, {**order, "key": f"order-{number}"}, user="shop", at=site.brokers[number % 2])
        if number == 4:
            stored.cursors = {"receipt": receipt["cursor"]}
            stored.cursors["read"] = call(site, "GET /topics/orders/#?cursor=earliest&limit=3", at=site.b)["cursor"]
            run(site, "hearsay subscribe --topic 'orders/#' --from earliest --count 2 --cursor-file saved.cursor")
    publish(site, ("orders/0/placed", "last order"), user="shop")
    stored.page = call(site, "GET /topics/orders/#?order=newest&limit=4")["next"]
    publish(
        site,
        *({"topic": f"lamps/{room}", "body": "on", "retain": True} for room in ("hall", "cellar", "shed")),
        {"topic": "lamps/cellar", "body": "", "retain": True},
        {"topic": "files/logo", "body_base64": "/9j/AA==", "type": "image/jpeg", "meta": {"name": "Löwe"}},
        {"topic": "files/two words", "body": 'a "quoted",\nsecond line'},
        {"topic": "offers/week", "body": "still valid", "expire": "7d", "retain": True},
        {"topic": "offers/hour", "body": "expired", "expire": "1h"},
        *(("state/boiler", f"step {step}") for step in range(5)),
        ("private/weight", "80.5"),
    )
    for delay in "1h", "2d", "3d":
        stored.delayed = call(site, f"POST /topics/reminders/{delay}", "call back", {"Hearsay-Delay": delay})["id"]
    receipts = publish(site, ("notes/kept", "1"), ("notes/kept", "a mistake"), ("notes/kept", "3"), ("notes/gone", "4"))
    run(site, f"hearsay delete --id {receipts[1]['id']} --yes")
    run(site, "hearsay delete --topic notes/gone --yes", at=site.b)
    run(site, "hearsay delete --retained --topic lamps/shed --yes")


def add_groups(site):
    call(site, "POST /groups/mail?topic=jobs/mail/#&attempts=2&lease=1h&retry=100ms", user="shop")
    call(site, "POST /groups/send?topic=jobs/sms&topic=jobs/fax&lease=1h")
    call(site, "POST /groups/ship?topic=orders/#&start=earliest&ordered_by=2&in_flight=50&lease=1h")
    call(site, "POST /groups/night?topic=jobs/night&lease=1h")
    call(site, "POST /groups/print?topic=jobs/print")
    call(site, "POST /groups/removed?topic=jobs/#")
    call(site, "DELETE /groups/removed")
    publish(site, *((f"jobs/mail/{number}", f"mail {number}") for number in range(6)))
    publish(site, ("jobs/sms", "a text"), ("jobs/fax", "a page"), ("jobs/night", "a backup"), ("jobs/print", "a bill"))
    failures = 0
    while failures < 2:
        [job] = call(site, "POST /groups/mail/take?wait=25")["messages"]
        verb = "fail" if job["body"] == "mail 1" else "done"
        call(site, f"POST /groups/mail/{verb}?id={job['id']}&delay=0s&reason=no+such+address")
        failures += verb == "fail"
    wait_for_messages(site, "$dead/mail/#", 1)
    publish(site, *((f"jobs/mail/{number}", f"mail {number}") for number in range(6, 10)))
    if site.release_has("0.5.0"):
        call(site, "POST /groups/night/pause")
        call(site, "POST /groups/ship/rewind?start=earliest")


def add_readings(site):
    for broker, room, base in (site.a, "hall", 19), (site.b, "attic", 24):
        values = ({"temperature": base + hour % 7 / 2, "humidity": 40 + hour % 11} for hour in range(72))
        start = TODAY - 3 * DAY
        publish(site, *((f"home/{room}/climate", v, start + i * HOUR) for i, v in enumerate(values)), at=broker)
    hourly = {
        "home/fan": [0, 1, 2, 3, "error", 1, 0, 2],
        "home/heating": ["off", "heat", "on", "unavailable", "heat", "off"],
        "home/door": ["OPEN", "CLOSED", "null", "OPEN", "CLOSED"],
        "home/wind": ["12 km/h", "2030-03-01", "8.5 km/h", "unknown"],
        "home/solar": [0, 4, 9, 20, 0, 3, 8],
        "home/water": [700, 701, 0, 702, 9999, 704, 703.5, 706],
    }
    publish(site, *((t, v, TODAY - DAY + i * HOUR) for t, values in hourly.items() for i, v in enumerate(values)))
    for hour in range(9):
        energy = {"Power": 125 * hour, "Total": 50 + hour * hour / 8}
        publish(site, ("tele/plug/SENSOR", {"Time": f"2030-03-11T0{hour}:20:00", "ENERGY": energy}), at=site.b)
    # The meter counts on during the week in which it has no topic.
    for topic, days in ("cellar/meter", range(10)), ("gas", range(17, 27)):
        publish(site, *((topic, 1000 + 10 * day, TODAY + (day - 28) * DAY) for day in days))
    publish(site, *((f"grid/{'old' if d > 4 else 'new'}", {"e": 20 - d}, TODAY - d * DAY) for d in range(9, 0, -1)))


def add_points(site):
    def write(target, lines, user="ada", at=None):
        call(site, f"POST {target}&precision=s", "\n".join(lines), user=user, at=at)

    day = TODAY - 2 * DAY
    call(site, "POST " + query("CREATE RETENTION POLICY raw ON home DURATION 30d REPLICATION 1 DEFAULT"), "")
    write("/write?db=home&rp=raw", (f"energy kwh=1 {day + hour * HOUR + 1800}" for hour in range(24)))
    write("/write?db=home&rp=autogen", (f"energy kwh=24 {day - back * DAY}" for back in range(3)))
    air = 'air,room={0},floor=1 speed={1}.5,count={1}i,open={2},note="n {1}" {3}'
    lines = [air.format(room, i, i % 2 == 0, day + i * HOUR) for room in ("hall", "a/b") for i in range(8)]
    write("/write?db=house", lines, at=site.b)
    write("/api/v2/write?bucket=house/autogen", [f"air,room=hall,floor=1 speed=99 {day}", f"rain mm=2 {day}"])
    cpu = (f"cpu,host={host} idle={90 - i},tasks={i}i {day + i * 600}" for host in ("pi", "nas") for i in range(20))
    write("/write?db=telegraf", cpu, user="telegraf")


def add_imports(site):
    def table(days, value):
        return "time,power\n" + "".join(f"{iso(TODAY - day * DAY)},{value + day % 9}\n" for day in days)

    run(site, "hearsay import --history --topic home/heatpump", table(range(500, 40, -7), 300))
    remarks = run(site, "hearsay import --history --topic home/heatpump", table(range(80, 30, -7), 9000))["stderr"]
    site.settle()
    run(site, f"hearsay delete --yes --id {remarks.split('--id ')[1].split()[0]}")
    lines = "".join(f"rain mm={day % 5} {(TODAY - day * DAY) * 10**9}\n" for day in range(90, 60, -1))
    run(site, "hearsay import --history --database house", lines, at=site.b)


def correct_history(site):
    site.settle()
    run(site, "hearsay rename cellar/meter gas")
    run(site, "hearsay rename home/wind home/storm && hearsay rename --undo home/wind")
    run(site, "hearsay rename 'grid/old#e' 'grid/new#e'" + " --factor 0.5" * site.release_has("0.5.0"), at=site.b)
    period = "--since 2030-03-10T03:00Z --until 2030-03-10T06:00Z"
    run(site, f"hearsay delete --readings --topic home/hall/climate --field humidity {period} --yes")
    if site.release_has("0.5.0"):
        call(site, "POST " + query("DELETE FROM cpu WHERE host = 'nas' AND time < '2030-03-10T01:00:00Z'", "telegraf"))


def add_automation(site):
    run(site, "hearsay section set alarm wet 'topic=leaks/+' 'when=value() > 0'")
    phone = f"'topic=$alarms/wet/#' url={site.endpoint.url}/phone \"body=text('message')\" start=earliest"
    run(site, f"hearsay section set hook phone {phone} 'header=Authorization: Bearer phone'", at=site.b)
    run(
        site, "hearsay section set republish removed 'topic=old/# -> new/#' && hearsay section remove republish removed"
    )
    run(site, "hearsay alarms mute wet --for 3d --topic leaks/garden")
    site.cluster.wait_equal(PATIENCE_S)
    publish(site, ("leaks/garden", "1"), ("leaks/cellar", "1"), ("home/sauna/climate", {"temperature": 80}))
    publish(site, ("trackers/cat", {"zone": "home"}), ("trackers/dog", {"zone": "home"}))
    publish(site, ("doors/front", "open"), ("doors/back", "jammed"), ("letters/1", "waits for the office"))
    for topic, count in ("$alarms/#", 4), ("$dead/hook.door/#", 1), ("power/plug", 1):
        wait_for_messages(site, topic, count)
    wait_for(lambda: any(r.path == "/phone" for r in site.endpoint.requests), PATIENCE_S, "the notification")


def fill(site):
    """Saves the filled brokers, and returns the ids and cursors that a client would have kept."""
    stored = SimpleNamespace()
    config = CONFIG.format(url=site.endpoint.url) + CONFIG_0_5 * site.release_has("0.5.0")
    (site.folder / "hearsay.conf").write_text(config, "utf-8")
    site.start(site.program)
    add_users(site)
    add_sessions(site)
    add_messages(site, stored)
    for add in add_groups, add_readings, add_points, add_imports, correct_history, add_automation:
        add(site)
    site.settle()
    site.save()
    stored.streams = site.streams()
    stored.lamport = max(site.sql(broker, "SELECT max(lamport) FROM log")["rows"][0][0] for broker in site.brokers)
    return stored
