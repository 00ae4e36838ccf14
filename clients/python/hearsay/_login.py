"""The header Authorization, which concurrent calls share."""

import re
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from time import monotonic
from typing import TypeAlias

from ._errors import HearsayError, describe
from ._routes import encode_basic
from ._runtime import Runtime, Scope

Token: TypeAlias = str | Callable[[], str | Awaitable[str]]


def encode_bearer(token: str) -> str:
    if re.search(r"[\0-\x1f\x7f]", token := token.strip()):
        raise ValueError("the token has a line break or another control character")
    return f"Bearer {token}"


def encode_login(user: str | None, password: str, token: Token | None) -> str:
    if token:
        return encode_bearer(token) if isinstance(token, str) else ""
    return encode_basic(user, password) if user else ""


@dataclass
class Renewal:
    """One call of the token function. If it hangs, another one begins after the deadline."""

    deadline: float
    failure: BaseException | None = None


class Login:
    def __init__(self, runtime: Runtime, header: str, token: Token | None) -> None:
        self.header = header
        self.renew = token if callable(token) else None
        self._runtime, self._changed = runtime, runtime.signal()
        self._renewal: Renewal | None = None

    async def fetch(self, scope: Scope, timeout_s: float) -> str:
        """Returns the header, and asks the token function if necessary."""
        if self.header or not self.renew:
            return self.header
        renewal = self._renewal
        if not renewal or renewal.failure or renewal.deadline <= monotonic():
            renewal = self._renewal = Renewal(monotonic() + timeout_s)
            self._runtime.spawn(self._ask(self.renew, renewal))
        await scope.wait_until(self._changed, lambda: self.header or renewal and renewal.failure, timeout_s)
        if not self.header:
            reason = describe(renewal.failure) if renewal.failure else "it has not returned in time"
            raise HearsayError("unavailable", f"the token function failed: {reason}") from renewal.failure
        return self.header

    async def _ask(self, renew: Callable[[], object], renewal: Renewal) -> None:
        try:
            self.header = encode_bearer(await self._runtime.call_aside(renew))
            self._renewal = None
        except BaseException as error:
            renewal.failure = error
        if not self._runtime.is_gone():
            self._changed.notify()

    def drop(self, refused_header: str) -> None:
        if self.header == refused_header:
            self.header = ""
