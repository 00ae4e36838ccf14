"""Whole journeys through the guides, on machines with the installed package. The commands come from the pages."""

import json
import os
import re
import shutil
import subprocess

import pytest

from support import releases
from support.cluster import wait_for
from support.journeys import FAILOVER, MOSQUITTO, MOSQUITTO_FILES, PI, SITE, install_mosquitto, publish
from support.machines import HAS_USERS, SERVICE_UID, Network, from_guide
from support.mosquitto import PROGRAM

pytestmark = [pytest.mark.loopback_only, pytest.mark.skipif(not PROGRAM, reason="there is no mosquitto")]
CLUSTER, INSTALL = "docs/operation/CLUSTER.md", "docs/operation/INSTALL.md"
DATA = "--data /var/lib/hearsay/data"
DEVICE = f"exec /usr/bin/python3 {os.path.dirname(os.path.abspath(__file__))}/journey_device.py"
COUNTER = "sensors/counter"


class Journey:
    """A house with Mosquitto, whose devices know their broker as mqtt.lan."""

    def __init__(self, network):
        self.network = network
        self.first, self.second = network.add("broker1.lan", "192.168.1.11"), network.add("broker2.lan", "192.168.1.12")
        self.house, self.hub = network.add("proxy.lan", "192.168.1.10"), network.add("hub.example.org", "192.168.1.20")
        network.point("mqtt.lan", "192.168.1.11")
        self.readers, self.has_second, self.sensor = [], False, None

    def start_device(self, name, command, **streams):
        with open(self.house.folder / name, "w") as out:
            return self.house.start(command, stdout=out, **streams)

    def numbers(self, name):
        return {int(word) for word in self.house.read(name).split("\n")[:-1]}

    def check_flow(self):
        """Waits until the sensor has published a further number, and each reader has every number up to that one."""
        newest = max(self.numbers("acknowledged"), default=0) + 5
        wait_for(lambda: newest in self.numbers("acknowledged"), 40, "the sensor")
        for name in self.readers:
            wait_for(lambda: self.numbers(name) - {0}, 40, f"the first message of {name}")
            first = 1 if name == "plain" else min(self.numbers(name))
            wait_for(lambda: self.numbers(name) >= set(range(first, newest + 1)), 40, f"all messages of {name}")

    def reach_reader(self):
        count = self.house.read("plain").count("0\n")
        wait_for(lambda: self.house.run(publish(COUNTER, 0)) or self.house.read("plain").count("0\n") > count, 30, "the reader")

    def move_from_mosquitto(self, commands=None):
        install_mosquitto(self.first)
        self.start_device("plain", f"exec mosquitto_sub -h mqtt.lan -u bob -P bob-pw -i plain -c -q 1 -t {COUNTER}")
        self.readers.append("plain")
        self.reach_reader()
        self.house.run(publish("home/lamp", "on", "-r"))
        for block in commands or from_guide(MOSQUITTO, "Replace the service"):
            assert "\nlacking" not in self.first.run(block)
        self.reach_reader()
        self.sensor = self.start_device("acknowledged", f"{DEVICE} publish alice {COUNTER}", stdin=subprocess.PIPE)

    def move_with_the_last_release(self):
        shutil.copy(releases.build("7eb0908e"), self.first.folder / "run/bin/hearsay")
        self.move_from_mosquitto(["hearsay init --from-mosquitto /etc/mosquitto/mosquitto.conf --dir /var/lib/hearsay\n"
                                  "mv /var/lib/hearsay/hearsay.conf /etc/hearsay; chown -R hearsay: /var/lib/hearsay\n"
                                  "systemctl disable --now mosquitto; systemctl enable --now hearsay"])

    def upgrade_from_the_last_release(self):
        self.first.run(*from_guide(CLUSTER, "Upgrade"))
        self.first.run("hearsay verify before-upgrade.db; rm before-upgrade.db\n"
                       "sed -i '1i statistics = 10y' /etc/hearsay/hearsay.conf; systemctl reload hearsay")

    def copy_retained_messages(self):
        [block] = from_guide(MOSQUITTO, "Copy the retained messages")
        self.first.run(block.replace("sleep 2", "until nc -z 127.0.0.1 1884; do kill -0 $!; done"))  # this machine may be busy

    def pass_options_on(self):
        self.first.run(from_guide(FAILOVER, "Change the options")[1])
        self.second.wait_until_ready()

    def add_tls(self):
        self.first.run(*from_guide(MOSQUITTO, "Add TLS"))
        if self.has_second:
            self.first.wait_until_ready()
            self.pass_options_on()
        shutil.copy(self.first.folder / "lib/hearsay/tls/ca.crt", self.house.folder / "home")
        self.start_device("encrypted", f"{DEVICE} subscribe bob {COUNTER} ca.crt")
        self.readers.append("encrypted")

    def add_second_broker(self):
        join, proxy = from_guide(FAILOVER, "With a proxy instead")
        assert "warning" not in self.first.run(join)
        self.second.wait_until_ready()
        assert "192.168.1.12:3000" in self.first.run(f"hearsay status {DATA}")
        self.has_second = True
        self.house.write("home/haproxy.cfg", proxy)
        self.network.point("mqtt.lan", "192.168.1.10")
        self.house.start("exec haproxy -f haproxy.cfg")
        self.house.run("until curl -sf mqtt.lan:1883/readyz; do sleep 0.1; done")

    def fail_over(self):
        for failing, other in (self.first, self.second), (self.second, self.first):
            failing.kill_broker()
            newest = max(self.numbers("acknowledged")) + 20
            for name in self.readers:
                wait_for(lambda: max(self.numbers(name)) > newest, 40, f"{name} at {other.name}")
            failing.run("systemctl start hearsay")
            failing.wait_until_ready()
            self.check_flow()

    def add_bridge_and_alarm(self):
        set_up_hub, section, reload = from_guide(SITE, "Across the internet")
        self.hub.run(set_up_hub)
        self.first.add_options(section)
        self.first.run(f"cp {self.hub.folder}/home/hub.* .\n{reload}")
        self.first.add_options(from_guide(FAILOVER, "Change the options")[0])
        self.pass_options_on()
        self.house.run(publish("home/attic/temperature", 35, host="broker2.lan"))
        alarm = self.second.run(f"timeout 30 hearsay subscribe {DATA} --topic '$alarms/warm/#' --from earliest --count 1")
        assert '"state":"on"' in alarm

    def back_up_and_upgrade(self):
        self.first.run(*from_guide(PI, "Prepare for the card's end"))
        self.first.run("hearsay verify backup.db")
        [upgrade] = from_guide(CLUSTER, "Upgrade")
        for machine in self.first, self.second:
            machine.run(upgrade.replace("localhost", machine.name))  # the machines share their localhost

    def logged(self, machine, topic):
        lines = machine.run(f"hearsay export {DATA} --topic {topic} --quiet").splitlines()
        return {int(record["body"]) for record in map(json.loads, lines) if record.get("topic") == topic}

    def check_nothing_is_lost(self):
        self.sensor.stdin.close()
        assert self.sensor.wait(40) == 0
        sent = self.numbers("acknowledged")
        assert sent == set(range(1, max(sent) + 1))
        wait_for(lambda: self.numbers("plain") >= sent, 30, "the reader without TLS")
        wait_for(lambda: self.numbers("encrypted") >= {n for n in sent if n >= min(self.numbers("encrypted"))}, 30, "the reader with TLS")
        bridged = self.logged(self.hub, f"site7/{COUNTER}")
        assert bridged
        wait_for(lambda: self.logged(self.hub, f"site7/{COUNTER}") >= {n for n in sent if n >= min(bridged)}, 30, "the hub")
        for machine in self.first, self.second:
            wait_for(lambda: self.logged(machine, COUNTER) >= sent, 30, f"the log of {machine.name}")
            assert "statistics = 3650d" in machine.run(f"hearsay config {DATA}")
            assert COUNTER in machine.run(f"hearsay history {DATA} --list")
            chart = machine.run(f"hearsay history {DATA} --topic {COUNTER} --since 5y --step 1mo --columns max")
            assert str(max(sent)) in chart
            assert self.house.run(f"mosquitto_sub -h {machine.name} -u bob -P bob-pw -t home/lamp -C 1 -W 10") == "on\n"
            assert "not authorised" in self.house.run(f"mosquitto_pub -h {machine.name} -t home/lamp -m off", fails=True)
            assert not machine.run("find /var/lib/hearsay ! -user hearsay -o -name '*.key' -perm /077")
        assert not self.second.run("find /var/lib/hearsay -name ca.key -o -name '*admin.secret'")


@pytest.mark.long
@pytest.mark.skipif(not shutil.which("haproxy", path="/usr/sbin"), reason="there is no haproxy")
@pytest.mark.parametrize("order", [
    pytest.param(("move_from_mosquitto", "copy_retained_messages", "add_tls", "add_second_broker"), id="tls_first"),
    pytest.param(("move_from_mosquitto", "copy_retained_messages", "add_second_broker", "add_tls"), id="second_broker_first"),
    pytest.param(("move_with_the_last_release", "upgrade_from_the_last_release", "copy_retained_messages", "add_tls", "add_second_broker"),
                 id="from_the_last_release")])
def test_from_mosquitto_to_two_brokers(order, tmp_path):
    # Broken if the guides, followed one after another, lock a device out or lose one of its messages.
    with Network(tmp_path) as network:
        journey = Journey(network)
        for step in (*order, "add_bridge_and_alarm", "fail_over", "back_up_and_upgrade"):
            print("----", step)
            getattr(journey, step)()
            journey.check_flow()
        journey.check_nothing_is_lost()


@pytest.mark.ci
def test_the_backup_before_an_upgrade_is_restored(tmp_path):
    # Broken if the restore cannot read root's private backup, leaves files that the service cannot use, or gets that of an earlier upgrade.
    [upgrade], [restore] = from_guide(CLUSTER, "Upgrade"), from_guide("docs/operation/BACKUP.md", "Restore")
    with Network(tmp_path) as network:
        machine = network.add("broker1.lan", "192.168.1.11")
        shutil.copy(releases.build("cae38b3d"), machine.folder / "run/bin/hearsay")
        machine.run("systemctl start hearsay")
        for reading in 21, 22:
            machine.run(f"hearsay publish --topic hall {reading}\n" + upgrade)
        machine.run("hearsay publish --topic hall 23\n" + re.sub(r"\S*FILE", "before-upgrade.db", restore))
        machine.run("until curl -sf localhost:3000/readyz; do systemctl is-active hearsay; done")
        lines = machine.run(f"hearsay export {DATA} --topic hall --quiet").splitlines()
        assert [record["body"] for record in map(json.loads, lines) if "body" in record] == ["21", "22"]
        assert "hall" in machine.run(f"hearsay history {DATA} --list")
        assert machine.run("find /var/lib/hearsay ! -user hearsay") == ""


def test_the_service_replaces_mosquitto_and_gives_way_again(tmp_path):
    # Broken if the service cannot read Mosquitto's private key, the package's broker is lost, or there is no way back.
    with Network(tmp_path) as network:
        machine = network.add("broker1.lan", "192.168.1.11")
        machine.run("systemctl start hearsay; hearsay publish --topic early kept; hearsay tls init --host broker1.lan --dir /etc/mosquitto/certs")
        install_mosquitto(machine, {**MOSQUITTO_FILES, "conf.d/tls.conf": "listener 8883\ncertfile /etc/mosquitto/certs/broker1.lan.crt\n"
                                    "keyfile /etc/mosquitto/certs/broker1.lan.key\n"})
        translate, switch = from_guide(MOSQUITTO, "Replace the service")
        with_tls = publish("home/door", "open", "-p 8883 --cafile /etc/mosquitto/certs/ca.crt", "broker1.lan")

        machine.run("touch /var/lib/hearsay/hearsay-admin.secret")
        assert "exists" in machine.run(translate, fails=True)
        machine.run("systemctl is-active hearsay; test $(ls /var/lib/hearsay | wc -l) = 2; rm /var/lib/hearsay/hearsay-admin.secret")

        said = machine.run("umask 077\n" + translate)
        assert all(line in said for line in (switch.split("\n")[:2] + from_guide(MOSQUITTO, "Go back")[0].split("\n")))
        assert ("sudo cp /etc/mosquitto/certs/broker1.lan.key /var/lib/hearsay/files/" in said) == HAS_USERS
        assert "tls-cert = /etc/mosquitto/certs/broker1.lan.crt" in machine.read("etc/hearsay/hearsay.conf")
        assert machine.run("sqlite3 -readonly /var/lib/hearsay/data.old/broker.db 'SELECT body FROM log'") == "kept\n"
        assert (machine.folder / "etc/hearsay/hearsay.conf").stat().st_uid == 0
        assert (machine.folder / "lib/hearsay/data/broker.db").stat().st_uid == SERVICE_UID
        machine.run(switch + with_tls)
        refusal = machine.run(translate, fails=True)
        assert "has been changed" in refusal
        machine.run("systemctl is-active hearsay\n" + from_guide(MOSQUITTO, "Go back")[0] + with_tls)
        machine.run(re.search("sudo sh .*", refusal)[0] + "\n" + translate + switch + with_tls)


@pytest.mark.parametrize("page, heading", [(PI, "Set up the broker"), (INSTALL, "A broker as a service")])
def test_a_new_service(page, heading, tmp_path):
    # Broken if the service admits strangers, or no device reaches it on Debian, which gives its own name a loopback address.
    with Network(tmp_path) as network:
        machine = network.add("pi.lan", "192.168.1.11")
        network.point("broker.lan", "127.0.1.1")
        machine.run("systemctl start hearsay")
        machine.run("".join(block for block in from_guide(page, heading) if block.startswith("sudo")))
        machine.run("mosquitto_pub -h pi.lan -t a -m 1 -q 1 -u admin -P $(cat /var/lib/hearsay/admin.secret)")
        assert "not authorised" in machine.run("mosquitto_pub -h pi.lan -t a -m 1", fails=True)
        assert "with --host" in machine.run("hearsay invite 192.168.1.12 --service", fails=True)


def test_a_broker_in_a_folder_is_reached_by_the_name_of_its_machine(tmp_path):
    # Broken if the broker listens only at the loopback address that Debian gives a machine's own name.
    with Network(tmp_path) as network:
        machine = network.add("pi.lan", "192.168.1.11")
        network.point("raspberrypi", "127.0.1.1")
        machine.run("hearsay init --host raspberrypi\nhearsay broker --config hearsay.conf > log 2>&1 &\n"
                    "until curl -sf raspberrypi:3000/readyz; do sleep 0.1; done")
        machine.run("mosquitto_pub -h 192.168.1.11 -t a -m 1 -q 1 -u admin -P $(cat admin.secret)")


def test_a_broker_in_a_folder_invites_another(tmp_path):
    # Broken if the command of CLUSTER.md does not work, or a broker that cannot be reached is set up without a word.
    with Network(tmp_path) as network:
        first, third = network.add("broker1.lan", "192.168.1.11"), network.add("broker3.lan", "192.168.1.13")
        first.run("hearsay init --host broker1.lan\nhearsay broker --config hearsay.conf > log 2>&1 &")
        first.run(*from_guide(CLUSTER, "Add, move or remove a broker"))
        third.run("cd broker\nhearsay broker --config hearsay.conf > log 2>&1 &")
        third.wait_until_ready()
        third.run(f"mosquitto_pub -h broker3.lan -t a -m 1 -q 1 -u admin -P {first.read('home/admin.secret')}")
        invitation = first.run("hearsay invite broker3.lan")
        network.point("broker1.lan", "192.168.2.111")
        network.point("broker3.lan", "127.0.1.1")
        assert "/etc/hosts" in third.run(f"hearsay join --dir other <<'END'\n{invitation}END", fails=True)
