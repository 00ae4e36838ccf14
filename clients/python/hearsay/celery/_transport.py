"""A Kombu connection. Its channels' threads fetch the messages, and a pair of sockets wakes Celery's event loop."""

import math
import socket
import sys
from collections.abc import Callable
from contextlib import suppress
from functools import cached_property
from time import monotonic
from typing import Any

from kombu.transport import TRANSPORT_ALIASES, virtual

from .._exchange import Call
from ._channel import Channel, as_kombu_errors
from ._cluster import Cluster, find_cluster
from ._queues import Binding, Queues, find_queues
from ._settings import SCHEMES, read_settings

NUDGE_S_MIN, NUDGE_S_MAX = 0.001, 0.1

# Celery's reports parse broker_url without broker_transport.
TRANSPORT_ALIASES.update(dict.fromkeys(SCHEMES, "hearsay.celery:Transport"))


class Transport(virtual.Transport):  # type: ignore[misc]
    Channel = Channel
    driver_type = driver_name = "hearsay"
    can_parse_url = True
    implements = virtual.Transport.implements.extend(
        asynchronous=True, exchange_type=frozenset(["direct", "topic", "fanout"])
    )

    def __init__(self, client: Any, **options: Any) -> None:
        super().__init__(client, **options)
        client.cycle = None  # Hearsay's client chooses among the brokers, so Kombu must not
        self.broadcast_bindings: dict[str, set[Binding]] = {}  # by queue
        self.broadcast_cursors: dict[str, str] = {}
        self._wake_sockets: tuple[socket.socket, socket.socket] | None = None
        self._hub: Any = None
        self._nudge: Any = None
        self._nudge_at = math.inf
        self._delivered_at = 0.0
        # Celery turns mingle and gossip on only for the transports that it knows. Mingle tells a new worker of revokes.
        steps = sys.modules.get("celery.worker.consumer")
        self._is_in_worker = steps is not None
        for step in (steps.Mingle, steps.Gossip) if steps else ():
            step.compatible_transports.add(self.driver_type)
        if self._is_in_worker:
            client.info = self._describe_without_secrets

    def _describe_without_secrets(self) -> dict[str, Any]:
        """`inspect stats` broadcasts this description, from which Celery removes only the key `password`."""
        info = type(self.client).info(self.client)
        options = {name: "**" if name == "token" else value for name, value in info["transport_options"].items()}
        return {**info, "hostname": self.as_uri(info["hostname"]), "alternates": [], "transport_options": options}

    @cached_property
    def cluster(self) -> Cluster:
        return find_cluster(read_settings(self.client))

    @cached_property
    def queues(self) -> Queues:
        return find_queues(self.cluster)

    def as_uri(self, uri: str, include_password: bool = False, mask: str = "**") -> str:
        """Shows all brokers. Options are left out, since one of them may be a token."""
        urls = self.client.alt or [uri or ""]
        if include_password:
            return ";".join(urls)
        shown = []
        for url in urls:
            scheme, _, rest = url.partition("://")
            login, _, address = rest.rpartition("@")
            shown.append(
                f"{scheme}://{login and login.partition(':')[0] + ':' + mask + '@'}{address.partition('?')[0]}"
            )
        return ";".join(shown)

    def establish_connection(self) -> Any:
        with as_kombu_errors():
            self.cluster.call(Call("GET", "/rights"), timeout_s=self.client.connect_timeout)
        return super().establish_connection()

    def close_connection(self, connection: Any) -> None:
        super().close_connection(connection)
        self.unregister_from_event_loop(connection, self._hub)
        for end in self._wake_sockets or ():
            end.close()
        self._wake_sockets = None

    # ---- waking the thread that drains ----

    def open_wake(self) -> Callable[[], None]:
        self._open_wake_socket()
        return self.wake

    def _open_wake_socket(self) -> socket.socket:
        if not self._wake_sockets:
            self._wake_sockets = socket.socketpair()
            self._wake_sockets[1].setblocking(False)
        return self._wake_sockets[0]

    def wake(self) -> None:
        if sockets := self._wake_sockets:
            with suppress(OSError):  # a full buffer wakes the loop, too
                sockets[1].send(b"\0")

    def _await_wake(self, timeout_s: float) -> None:
        reader = self._open_wake_socket()
        reader.settimeout(None if timeout_s == math.inf else timeout_s)
        with suppress(TimeoutError, BlockingIOError):
            reader.recv(4096)

    def _deliver_one(self) -> bool:
        if not any(channel.deliver_one() for channel in list(self.channels)):
            return False
        self.channels.reverse()  # a worker has one channel for tasks and one for commands, and neither may starve
        self._delivered_at = monotonic()
        return True

    def _choose_nudge_s(self) -> float:
        """Returns how soon Celery's loop should take another turn, even if no message comes.

        The pools `threads` and `gevent` leave their acknowledgements to that loop, but do not wake it. A worker that
        may prefetch nothing more would stand still for a second or two. The longer its tasks take, the less often it
        needs to look.
        """
        if not self._is_in_worker or not any(channel.unacked for channel in self.channels):
            return math.inf
        if not any(channel.is_full() for channel in self.channels):
            return NUDGE_S_MAX
        return min(max((monotonic() - self._delivered_at) / 8, NUDGE_S_MIN), NUDGE_S_MAX)

    def drain_events(self, connection: Any, timeout: float | None = None) -> None:
        """Delivers one message, since Kombu counts the replies to a command by these calls."""
        deadline = math.inf if timeout is None else monotonic() + timeout
        while not self._deliver_one():
            if (remaining_s := deadline - monotonic()) <= 0:
                raise TimeoutError()
            nudge_s = self._choose_nudge_s()
            self._await_wake(min(remaining_s, nudge_s))
            if nudge_s < math.inf:
                self._deliver_one()
                return

    def register_with_event_loop(self, connection: Any, hub: Any) -> None:
        self._hub = hub
        hub.add_reader(self._open_wake_socket(), self._on_wake)

    def unregister_from_event_loop(self, connection: Any, hub: Any) -> None:
        if self._hub and self._wake_sockets:
            self._hub.remove(self._wake_sockets[0])
        self._hub = None

    def _on_wake(self) -> None:
        """The socket stays readable until no message is left, so the loop does its other work between two messages."""
        if not self._deliver_one():
            self._await_wake(0)
            if self._deliver_one():
                self.wake()
        self._schedule_nudge()

    def _schedule_nudge(self) -> None:
        due_at = monotonic() + self._choose_nudge_s()
        if self._hub and due_at + NUDGE_S_MIN < self._nudge_at:
            if self._nudge:
                self._nudge.cancel()
            self._nudge, self._nudge_at = self._hub.call_later(due_at - monotonic(), self._on_nudge), due_at

    def _on_nudge(self) -> None:
        self._nudge, self._nudge_at = None, math.inf
        self._schedule_nudge()
