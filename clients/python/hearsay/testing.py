"""A real broker for your tests, on a free port and with a temporary folder.

    with hearsay.testing.Broker() as broker, hearsay.Client(broker.url) as client:
        client.publish("orders/new", "tea")
"""

import os
import selectors
import subprocess
import tempfile
from typing import Self

__all__ = ["Broker"]

START_S, STOP_S = 60, 10


class Broker:
    """Runs from its creation until stop(). The broker also ends, and removes its folder, if this process is killed."""

    url: str  # the address to pass to a client
    port: int

    def __init__(self, *arguments: str, program: str | os.PathLike[str] | None = None) -> None:
        """Returns when the broker is ready.

        arguments: further options of `hearsay broker`, such as "--retention", "1h"
        program: by default, the variable HEARSAY_PROGRAM, or `hearsay` from PATH
        """
        program = program or os.environ.get("HEARSAY_PROGRAM") or "hearsay"
        command = [program, "broker", "--free-port", "--temporary", "--host", "127.0.0.1", *arguments]
        self._pid = os.getpid()
        with tempfile.TemporaryFile() as log:
            try:
                # The broker stops when its standard input ends. In its own session, it outlives a kill of our group.
                self._process = subprocess.Popen(
                    command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, start_new_session=True
                )
            except FileNotFoundError:
                advice = "install Hearsay, or name the program with program= or HEARSAY_PROGRAM"
                raise FileNotFoundError(f"cannot find {os.fspath(program)!r}: {advice}") from None
            assert self._process.stdout
            try:
                with selectors.DefaultSelector() as selector:
                    selector.register(self._process.stdout, selectors.EVENT_READ)
                    line = self._process.stdout.readline() if selector.select(START_S) else b""
                if not line.strip().isdigit():
                    log.seek(0)
                    reason = log.read()[-2000:].decode(errors="replace").strip() or "it has printed no port"
                    advice = "Check the arguments, and that the program is newer than 0.5.0"
                    raise RuntimeError(f"the broker has not started: {reason}\n{advice}")
            except BaseException:
                self.stop()
                raise
        self.port = int(line)
        self.url = f"http://127.0.0.1:{self.port}"

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def stop(self) -> None:
        """Stops the broker, and waits until its folder is gone. In a child of fork(), this does nothing."""
        if os.getpid() == self._pid:
            with self._process as process:
                process.terminate()  # a child of fork() may hold the standard input open
                try:
                    process.wait(STOP_S)
                except subprocess.TimeoutExpired:
                    process.kill()
