"""The guides that tests follow on the machines of machines.py, and the setup that these guides assume."""

import pytest

from support.lan import KEEPALIVED
from support.machines import HAS_USERS
from support.mosquitto_setups import PASSWORDS

MOSQUITTO, FAILOVER, SITE, PI = (
    f"docs/guides/{name}.md" for name in ("MOSQUITTO", "FAILOVER", "SITE-AND-HUB", "RASPBERRY-PI")
)
# Debian's file, and the usual additions. All machines share one network here, so the listener names its machine.
MOSQUITTO_FILES = {
    "mosquitto.conf": "user root\npersistence true\npersistence_location /var/lib/mosquitto/\nlog_dest stderr\n"
    "include_dir /etc/mosquitto/conf.d\n",
    "conf.d/home.conf": "listener 1883 192.168.1.11\nallow_anonymous false\npassword_file /etc/mosquitto/passwd\n"
    "acl_file /etc/mosquitto/acl\n",
    "passwd": PASSWORDS,
    "acl": "user alice\ntopic write sensors/#\ntopic write home/#\n\nuser bob\ntopic read #\n",
}
needs_keepalived = pytest.mark.skipif(
    not (KEEPALIVED and HAS_USERS),
    reason="needs keepalived (tools/setup --long), and real root for the user of its checks",
)
DATA, SHARED = "--data /var/lib/hearsay/data", "192.168.1.10"


def install_mosquitto(machine, files=MOSQUITTO_FILES):
    for name, text in files.items():
        machine.write(f"etc/mosquitto/{name}", text, 0o600)
    machine.run("systemctl start mosquitto")


def publish(topic, body, more="", host="mqtt.lan"):
    return f"mosquitto_pub -h {host} -u alice -P alice-pw -q 1 -t {topic} -m {body} {more}"
