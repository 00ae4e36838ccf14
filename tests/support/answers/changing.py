"""The questions that change something. One broker gets the change, and both are asked for its effect."""

import json

from support.answers.filling import LINES, TODAY, publish, query, read
from support.answers.reading import DAYS, YEARS, lines

ALL = "acks=all&timeout=25s"


def ask_for_topic(ask, topic, **options):
    ask.http(f"GET /topics/{topic}?cursor=earliest&wait=0", **options)


def has_message(text):
    return lambda answer: text in json.dumps(answer["body"])


def resume_sessions(ask):
    a, b = ask.site.brokers
    ask.mqtt("till", user="shop", at=a)
    ask.mqtt("printer", version=4, user="shop", at=a)
    ask.mqtt("wall", "home/attic/climate", "orders/#", user="guest", at=b)
    ask.mqtt("display", "lamps/#", "status/#", "offers/#", "$alarms/#", at=a, varying="MessageExpiryInterval")
    ask.mqtt("chart", "$last/3/orders/#", at=b)


def publish_messages(ask):
    a, b = ask.site.brokers
    repeated = {"Idempotency-Key": "order-4", "Content-Type": "application/json"}
    for body in '{"order":4}', "another order":
        ask.http("POST /topics/orders/1/placed", body, repeated, user="shop")
    for user in "guest", "grafana", None:
        ask.http(f"POST /topics/lamps/hall?{ALL}", "off", {"Hearsay-Retain": "1"}, user=user, at=b)
    ask.http("POST /topics/ticks/a", "1")
    ask.http("POST /topics/$alarms/warm/x", "on")
    ask.http(f"POST /topics?{ALL}", '{"topic":"new/a","body":"1","meta":{"k":"v"}}\n{"body":"2"}\n', LINES, at=a)
    ask.json({"type": "publish", "topic": "new/b", "message": "3", "ack": True, "acks": "all", "ref": "r"}, at=b)
    ask.run("HEARSAY_RETAIN=yes HEARSAY_TYPE=text/csv hearsay publish --topic new/c --acks all 4,5", at=a)
    ask.run("hearsay publish --topic new/d --lines --json --acks all", "6\n7\n", at=b)
    ask.run("hearsay pub -t new/e -m 8", user="guest", at=a)
    ask.run("hearsay export --topic 'files/#' | sed s,files/,new/, | hearsay import", at=a)
    ask.http(f"DELETE /delayed/{ask.stored.delayed}", user="guest", at=b)
    ask.run(f"hearsay delayed --cancel {ask.stored.delayed}", at=b)
    ask.http("DELETE /retained/offers/#", at=a)
    ask.site.settle()
    ask_for_topic(ask, "new/#")
    ask.http("GET /retained/#")
    ask.http("GET /delayed/#", until=lambda answer: len(answer["body"]["delayed"]) == 1)


def work(ask):
    site = ask.site
    a, b = site.brokers

    def take(group, at, limit=1):
        answer = ask.http(f"POST /groups/{group}/take?wait=25&limit={limit}", at=at)
        return answer["body"]["messages"][0] if answer["status"] == 200 else {"id": "", "lease_token": ""}

    def settle(group, verb, job, at, options=""):
        ask.http(f"POST /groups/{group}/{verb}?id={job['id']}&lease_token={job['lease_token']}{options}", at=at)

    declarations = """
        mail?topic=jobs/mail/#&attempts=2&lease=1h&retry=100ms
        mail?topic=jobs/other
        send?topic=jobs/sms&topic=jobs/fax&lease=1h
        send?topic=jobs/fax&topic=jobs/sms
        ship?topic=orders/#&start=earliest&ordered_by=2
        ship?topic=orders/#&ordered_by=1
        hook.door?topic=doors/#
        none"""
    for declaration in lines(declarations):
        ask.http(f"POST /groups/{declaration}")
    ask.http("POST /groups/mail/take?wait=0", user="guest")
    ask.http("POST /groups/night/take?wait=1", at=b)
    for broker in b, a:
        job = take("ship", broker)
        for verb in "extend", "done", "done":
            settle("ship", verb, job, broker)
    job = take("send", b)
    settle("send", "later", job, b, "&delay=1h")
    settle("send", "extend", job, b)
    ask.json({"type": "take", "group": "mail"}, user="shop", at=b)
    command = """sh -c 'echo "$MESSAGE_ID $MESSAGE_TOPIC $MESSAGE_ATTEMPT $(cat)"'"""
    worker = f'exec "$PROGRAM" work --group print --topic jobs/print -- {command}'
    ask.run(f"exec 3< <({worker}); timeout 25 head -n 1 <&3; kill $!; wait $!", at=a)
    ask.http("POST /groups/once?topic=jobs/once&attempts=1", at=a)
    site.settle()
    publish(site, ("jobs/once", "fails"))
    settle("once", "fail", take("once", a), a)
    ask_for_topic(ask, "$dead/once/#", until=has_message("fails"))
    ask.run("hearsay work --group mail --retry-dead", at=a)
    ask_for_topic(ask, "$again/mail/#", until=has_message("mail 1"))
    ask.http("GET /groups/ship", until=lambda answer: answer["body"]["backlog"] == 11)
    if site.release_has("0.5.0"):
        ask.run("hearsay groups resume night", at=a)
        settle("night", "done", take("night", b), a)
    ask.http("DELETE /groups/once", at=b)


def change_history(ask):
    a, b = ask.site.brokers
    day = TODAY - 2 * 86400
    writes = [
        ("ada", "db=house", f"air,room=hall,floor=1 speed=7 {day + 3600}"),
        ("ada", "db=house", f'air,room=hall,floor=1 speed="fast" {day + 60}\nrain mm=3 {day + 60}'),
        ("ada", "db=house", "air speed"),
        ("ada", "db=home", f"water litres=5 {day}"),
        ("telegraf", "db=telegraf", f"cpu,host=pi idle=1 {day}"),
        ("telegraf", "db=house", f"rain mm=100 {day}"),
    ]
    for user, database, points in writes:
        ask.http(f"POST /write?{database}&precision=s", points, user=user, at=b)
    ask.http("POST " + query("ALTER RETENTION POLICY raw ON home DEFAULT"), at=a)
    imports = [
        ("--topic home/heatpump", "time,power\n2029-06-01T12:00Z,1\n2029-06-02T12:00Z,2\n"),
        ("--topic home/oven --tz Europe/Berlin", "Datum;Leistung\n13.01.2030 10:00;1,5\n14.01.2030 10:00;2,5\n"),
        ("--topic home/stove --dry-run", "time,value\n2030-01-01T00:00Z,1\n"),
        ("--topic home/kettle", "time,value\n2030-01-01T00:00Z,1\nnever,2\n2030-01-02T00:00Z,3\n"),
        ("", "time,home/scale,private/scale\n2030-01-01T00:00Z,1,2\n"),
        ("--database house", f"snow cm=4 {day * 10**9}\n"),
    ]
    for options, text in imports:
        ask.run(f"hearsay import --history {options}", text, at=a)
    ask.run("hearsay import --history --topic home/toaster", "time,value\n2030-01-01T00:00Z,1\n", user="guest", at=a)
    ask.site.settle()
    ask.run("hearsay rename home/solar roof --at 2030-03-11T03:00Z", at=b)
    ask.run("hearsay rename --undo 'grid/old#e'", at=a)
    ask.run(
        "hearsay delete --readings --topic home/water --since 2030-03-11T04:00Z --until 2030-03-11T05:00Z --yes", at=a
    )
    ask.run("hearsay delete --topic home/door --yes", at=b)
    ask.site.settle()
    for topic in "home/heatpump?field=power", "home/oven?field=Leistung", "home/+?", "roof?", "grid/new?field=e":
        ask.http(f"GET /series/{topic}&{YEARS}&step=1y")
    ask.http(f"GET /series/home/water?{DAYS}&step=1d&with=increase")
    ask.influxql("SELECT * FROM air WHERE room = 'hall'; SELECT * FROM snow; SELECT sum(mm) FROM rain", "house")
    ask.influxql("SELECT * FROM water; SELECT first(idle) FROM telegraf..cpu GROUP BY host", "home")
    for policy in "raw", "autogen":
        ask.influxql(f"SELECT count(kwh) FROM {policy}.energy", "home")
    ask.run("hearsay history --list")


def trigger_automation(ask):
    site = ask.site
    a, b = site.brokers

    def was_posted(text):
        return any(text.encode() in request.body for request in site.endpoint.requests)

    def list_posts(_):
        """Delivery is at least once, and hooks run side by side."""
        names = "Content-Type", "Authorization", "Hearsay-Topic", "Hearsay-Id", "Hearsay-Time", "webhook-id"
        posts = {(r.path, r.body.decode()): {name: r.headers[name] for name in names} for r in site.endpoint.requests}
        return {"posts": [{"path": path, "body": body, **posts[path, body]} for path, body in sorted(posts)]}

    publish(site, ("home/sauna/climate", {"temperature": 29}), ("home/sauna/climate", {"temperature": 20}))
    publish(site, ("home/loft/climate", {"temperature": "unknown"}), ("home/loft/climate", {"temperature": 35}), at=b)
    publish(site, ("leaks/garden", "2"), ("leaks/cellar", "0"), ("tele/oven/SENSOR", {"ENERGY": {"Power": 2000}}))
    publish(site, ("doors/side gate", "open"), ("doors/garage", "jammed again"), at=b)
    ask_for_topic(ask, "$alarms/warm/#", until=has_message("loft"))
    ask_for_topic(ask, "$alarms/wet/#", until=has_message("off"))
    ask_for_topic(ask, "power/#", until=has_message("oven"))
    ask_for_topic(ask, "$dead/hook.door/#", until=has_message("garage"))
    # One at a time, so that each has a request of its own. The last dead letter shows that the hook is done.
    ask.http("POST /write?db=lab&precision=s", f"oven,n=1 heat=3i {TODAY}", at=a)
    ask.wait(lambda: was_posted("heat=3i"), "the point for the archive")
    for name in "fine", "overflow", "jammed":
        publish(site, (f"archive/{name}", {"a": {"b": 1.5}, "on": True}, TODAY))
        ask.wait(lambda: was_posted(name), f"archive/{name}")
    ask_for_topic(ask, "$dead/hook.archive/#", until=has_message("jammed"))
    ask.wait(lambda: any(r.path == "/phone" for r in site.endpoint.requests) and was_posted("open"), "the hooks")
    ask.ask("what the hooks have posted", list_posts, at=a)
    ask.run("hearsay hook test door --topic doors/test --body test", at=b)
    ask.run("hearsay alarms mute warm --for 1h", at=a)
    ask.run("hearsay alarms unmute warm", at=a)
    ask.http("POST /alarms/warm/mute?for=1h", user="grafana")
    ask.run("hearsay section set alarm wet for=5m && hearsay section print", at=b)
    ask.http("PUT /sections/alarm/bad", '{"topic":["a"],"when":"value( >"}')

    # Only the states up to the first `off` are certain, because this alarm fires again after a second.
    publish(site, ("trackers/cat", {"zone": "unknown"}), ("trackers/dog", {"zone": "park"}))
    for broker in site.brokers:
        ask.wait(lambda: len(read(site, "$alarms/lost/trackers/dog", broker)) > 1, "the dog's all-clear")
    for pet in "cat", "dog":
        ask.http(f"GET /topics/$alarms/lost/trackers/{pet}?cursor=earliest&wait=0&limit=2")


def change_users(ask):
    a, b = ask.site.brokers
    ask.http("POST /users/shop", '{"add":true}', at=a)
    ask.http("POST /users/guest", '{"role":"admin"}', user="guest", at=a)
    ask.run("hearsay user set guest --subscribe 'orders/#'", at=b)
    ask.run("hearsay user remove grafana", at=a)
    ask.run("hearsay clients end printer", at=b)
    ask.site.settle()
    ask.http("GET /users")
    for user in "guest", "grafana":
        ask.http("GET /topics/#?last=2&until=2030-03-12T11:00Z", user=user)
    ask.run("hearsay reload", at=a)


def ask_all(ask):
    resume_sessions(ask)
    publish_messages(ask)
    work(ask)
    change_history(ask)
    trigger_automation(ask)
    change_users(ask)
