"""A command as somebody runs it who sits before a terminal."""

import os
import pty
import select
import subprocess

from support.cluster import BIN, clean_env, wait_for
from support.speed import HUNG_S


class Terminal:
    """A command whose three streams are a terminal; another program than hearsay is named."""

    def __init__(self, *args, env=None, program=BIN):
        self.near, far = pty.openpty()
        self.seen = ""
        self.process = subprocess.Popen([program, *args], stdin=far, stdout=far, stderr=far,
                                        env=clean_env(env), start_new_session=True)
        os.close(far)

    def wait(self, text, timeout=HUNG_S):
        """Until it has printed that; returns what stood before it, and forgets both."""
        def printed():
            if select.select([self.near], [], [], 0)[0]:
                self.seen += os.read(self.near, 4096).decode().replace("\r\n", "\n")
            return text in self.seen
        try:
            wait_for(printed, timeout, repr(text))
        except AssertionError as failure:
            raise AssertionError(f"{failure}; the command printed {self.seen!r}") from None
        before, self.seen = self.seen.split(text, 1)
        return before

    def type(self, text):
        os.write(self.near, text.encode())

    def end(self):
        code = self.process.wait(HUNG_S)
        os.close(self.near)
        return code
