"""Reverse proxies in front of a broker."""

import os
import re
import shutil
import subprocess

import pytest

from support.cluster import ROOT, clean_env, free_ports
from support.documents import source
from support.raw import request

MANUAL = source("docs/operation/PROXIES.md")
PLAIN = "location / { proxy_pass http://hearsay_brokers; }"
OURS = re.search(r"^location / {.*?^}", MANUAL, re.M | re.S).group()


class Proxy:
    """Looks like a broker to the helpers of raw.py."""

    def __init__(self, command, folder, port, tcp):
        self.host = self.ip = "127.0.0.1"
        self.port, self.tcp = port, tcp
        self.log = os.path.join(folder, "proxy.log")
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen(
                command, cwd=folder, env=clean_env(), stdin=subprocess.DEVNULL, stdout=log, stderr=log
            )

    def says(self, target):
        assert self.process.poll() is None, open(self.log).read()
        try:
            return request(self, "GET", target)[0]
        except OSError:
            return None

    def url(self):
        return f"http://{self.ip}:{self.port}"

    def stop(self):
        self.process.terminate()
        self.process.wait(10)


def program(name):
    """Also where `tools/setup --ci` unpacks it."""
    path = shutil.which(name, path=f"{ROOT}/build/nginx/usr/sbin:{os.environ['PATH']}:/usr/sbin")
    if not path and os.environ.get("MUST"):
        pytest.fail(f"{name} is missing")
    return path or pytest.skip(f"{name} is not installed")


def copy_from_manual(pattern, *brokers):
    """Returns a block of the manual, with the addresses of these brokers."""
    block = re.search(pattern, MANUAL, re.M | re.S).group()
    for number, broker in enumerate(brokers, 1):
        block = block.replace(f"broker{number}.example.org:3000", f"127.0.0.1:{broker.port}")
    return block


def start_nginx(folder, broker, location=PLAIN, backup=None):
    """PLAIN: as its manual shows it, with HTTP/1.0 to the broker and the name of the upstream as Host."""
    port, tcp = free_ports(2)
    upstream = f"upstream hearsay_brokers {{ server 127.0.0.1:{broker.port}; }}"
    if backup:
        upstream = copy_from_manual(r"^upstream .*?^}", broker, backup)
    nginx = program("nginx")
    stream = os.path.join(os.path.dirname(nginx), "../lib/nginx/modules/ngx_stream_module.so")
    with open(f"{folder}/nginx.conf", "w") as f:
        f.write(
            f"""
            {"user root;" if os.geteuid() == 0 else ""}
            {f"load_module {stream};" if os.path.exists(stream) else ""}
            daemon off; master_process off; pid nginx.pid; error_log stderr;
            events {{ }}
            http {{
                access_log off;
                client_body_temp_path body; proxy_temp_path proxy; fastcgi_temp_path fastcgi;
                uwsgi_temp_path uwsgi; scgi_temp_path scgi;
                {upstream}
                server {{ listen 127.0.0.1:{port}; {location} }}
            }}"""
        )
        if os.path.exists(stream):
            f.write(f"stream {{ server {{ listen 127.0.0.1:{tcp}; proxy_pass 127.0.0.1:{broker.port}; }} }}")
        else:
            tcp = None
    return Proxy([nginx, "-p", str(folder), "-c", "nginx.conf", "-e", "stderr"], folder, port, tcp)


def start_our_haproxy(folder, first, second, check="/readyz?for=jobs"):
    """Uses the manual's configuration, which has round robin."""
    [port] = free_ports(1)
    config = copy_from_manual(r"^listen hearsay\n.*?(?=^```)", first, second).replace(":8000", f":{port}")
    with open(f"{folder}/haproxy.cfg", "w") as f:
        f.write(config.replace("/readyz?for=jobs", check))
    return Proxy([program("haproxy"), "-n", "400", "-db", "-f", "haproxy.cfg"], folder, port, None)
