"""Runs another project's MQTT client as a process, and collects its output."""

import signal
import subprocess
import tempfile
import threading

from support.cluster import clean_env

WAIT = 120  # seconds: twenty processes of clients start at once, and each message waits for the disk


class Command:
    def __init__(self, *words, text=""):
        self.lines = []
        with tempfile.TemporaryFile("w+") as typed:
            typed.write(text)
            typed.seek(0)
            self.process = subprocess.Popen(words, stdin=typed, stdout=subprocess.PIPE, text=True, env=clean_env())
        self.thread = threading.Thread(target=self._read, daemon=True)
        self.thread.start()

    def _read(self):
        for line in self.process.stdout:
            self.lines.append(line.rstrip("\n"))

    def has_ended(self):
        code = self.process.poll()
        assert not code, f"{self.process.args} ended with {code}"
        return code == 0

    def pause(self):
        self.process.send_signal(signal.SIGSTOP)

    def resume(self):
        self.process.send_signal(signal.SIGCONT)

    def kill(self):
        self.process.kill()
        self.process.wait(WAIT)
        self.thread.join(10)
