"""Headless Chromium with pages of a folder.  They write lines to their console, each with a name before it."""
import collections
import functools
import http.server
import json
import os
import re
import shutil
import subprocess
import tempfile
import threading
import urllib.parse
import urllib.request

from support import levels
from support.cluster import clean_env, free_ports, wait_for

# Nothing is asked of its maker's hosts, or of any but this one.
QUIET = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
         "--disable-component-update", "--disable-sync", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
         "--disable-background-timer-throttling", "--disable-renderer-backgrounding"]
CONSOLE = re.compile(r'INFO:CONSOLE.*?\] "(.*?): (.*)", source: ')


class Files(http.server.SimpleHTTPRequestHandler):
    def log_message(self, *_):
        pass


class Browser:
    def __init__(self, folder, *options):
        levels.require("ci", "the browser")
        self.lines = collections.defaultdict(list)  # by that name
        self.profile = tempfile.mkdtemp(prefix="hearsay-chromium.")
        port, self.port = free_ports(2)
        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", port), functools.partial(Files, directory=folder))
        threading.Thread(target=self.server.serve_forever, daemon=True).start()
        self.origin = f"http://127.0.0.1:{port}"
        root = ["--no-sandbox"] if os.geteuid() == 0 else []  # it does not start otherwise
        self.process = subprocess.Popen(
            ["chromium", *QUIET, *root, *options, f"--user-data-dir={self.profile}", f"--remote-debugging-port={self.port}",
             "--enable-logging=stderr", "about:blank"],
            stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True, env=clean_env())
        self.thread = threading.Thread(target=self._read, daemon=True)
        self.thread.start()
        wait_for(self._answers, 60, "the browser")

    def _read(self):
        for line in self.process.stderr:
            said = CONSOLE.search(line)
            if said:
                self.lines[said[1]].append(said[2])

    def _ask(self, method, path):
        request = urllib.request.Request(f"http://127.0.0.1:{self.port}/json/{path}", method=method)
        with urllib.request.urlopen(request, timeout=60) as answer:
            return answer.read()

    def _answers(self):
        try:
            return self._ask("GET", "version")
        except OSError:
            return None

    def open(self, page):
        """The id of its tab."""
        return json.loads(self._ask("PUT", "new?" + urllib.parse.quote(f"{self.origin}/{page}")))["id"]

    def close_tab(self, tab):
        self._ask("GET", f"close/{tab}")

    def close(self):
        self.process.terminate()
        self.process.wait(60)
        self.thread.join(10)
        self.server.shutdown()
        self.server.server_close()
        shutil.rmtree(self.profile, ignore_errors=True)
