"""The errors that the client raises, and those that a job's handler may raise."""

import logging

from ._wire import Draft, Duration

log = logging.getLogger("hearsay")


class HearsayError(Exception):
    """A call has failed, and the client will not repeat it.

    code: a code of the broker, or "unavailable", "too_few_copies", "gap", "no_reply", "request_failed",
        "http_error", "stuck" or "closed"
    message: what is wrong, as a text for people
    status: the HTTP status, if a broker has answered
    unconfirmed: the messages of a failed publish that have no receipt; they have their keys, so
        publish_batch() can repeat them
    """

    def __init__(self, code: str, message: str, status: int | None = None) -> None:
        super().__init__(code, message, status)
        self.code, self.message, self.status = code, message, status
        self.unconfirmed: list[Draft] = []

    def __str__(self) -> str:
        advice = ". Check the client's arguments user and password, or token" if self.status == 401 else ""
        return self.message + advice

    @property
    def is_transient(self) -> bool:
        """True if another broker or a later attempt may succeed."""
        return self.code == "unavailable" or self.status in (408, 429, 500, 502, 503, 504, 507)


class GroupRemoved(HearsayError):
    """The code no_group from a broker that knows of the removal. Brokers up to 0.5.0 do not say so."""


class FinalFailure(Exception):
    """A handler raises this error if no retry will help. The job becomes a dead letter at once."""


class RetryLater(Exception):
    """A handler raises this error to give its job back without counting an attempt.

    delay: the first argument, which is the time until the job runs again; by default, the group's `retry` decides
    """

    def __init__(self, delay: Duration | None = None) -> None:
        super().__init__(delay)
        self.delay = delay


class Interrupted(BaseException):
    """Ends a handler in the main thread when the time limit of close() is up."""


def connection_error(error: Exception) -> HearsayError:
    return HearsayError("unavailable", describe(error))


def closed_error() -> HearsayError:
    return HearsayError("closed", "the client is closed: create a new one")


def describe(error: BaseException) -> str:
    """Returns a short text that is valid UTF-8."""
    try:
        text = str(error)
    except Exception:
        text = ""
    return (text or type(error).__name__)[:500].encode(errors="replace").decode()


def describe_with_type(error: BaseException) -> str:
    name, text = type(error).__name__, describe(error)
    return name if text == name else f"{name}: {text}"
