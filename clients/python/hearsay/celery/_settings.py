"""Reads the settings of a Kombu connection: its URLs, broker_use_ssl and broker_transport_options."""

import re
import ssl
import warnings
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import Any
from urllib.parse import SplitResult, parse_qsl, unquote, urlsplit

from celery.exceptions import ImproperlyConfigured

from .._wire import Acks

SCHEMES = {"hearsay": "http", "hearsays": "https"}
DEFAULT_PORT = 3000
TLS_OPTIONS = ("ca_certs", "certfile", "keyfile", "cert_reqs", "check_hostname")
KOMBU_OPTIONS = "max_retries interval_start interval_step interval_max connect_retries_timeout errback callback".split()
ADVICE = {
    "visibility_timeout": "a worker keeps its tasks for as long as it lives; see the option lease",
    "global_keyprefix": "name a namespace in the URL instead, as in hearsay://localhost:3000/shop",
    "acks": "move it to broker_transport_options",
    "redis_backend_use_ssl": "the backend uses broker_use_ssl",
    "priority": "give urgent tasks a queue of their own",
    "max_priority": "give urgent tasks a queue of their own",
    "cert_reqs": "the broker's certificate is always checked; name its authority with ca_certs",
}


class IgnoredSetting(UserWarning):
    """A setting of Celery or Kombu has no effect on Hearsay."""


def warn_ignored(names: Iterable[str], kind: str) -> None:
    for name in names:
        advice = ADVICE.get(name.removeprefix("x-").replace("-", "_"), "remove it")
        warnings.warn(f"the {kind} {name} has no effect on Hearsay: {advice}", IgnoredSetting)


@dataclass(frozen=True)
class Settings:
    urls: tuple[str, ...]
    namespace: str
    user: str | None
    password: str
    token: str | Callable[[], str] | None
    tls: tuple[tuple[str, Any], ...] | ssl.SSLContext
    acks: Acks | None
    lease_s: float | None
    timeout_s: float

    def make_tls_context(self) -> ssl.SSLContext | None:
        if isinstance(self.tls, ssl.SSLContext):
            return self.tls
        if not (options := dict(self.tls)):
            return None
        context = ssl.create_default_context(cafile=options.get("ca_certs"))
        context.check_hostname = options.get("check_hostname") not in (False, "false", "False")
        if options.get("certfile"):
            context.load_cert_chain(options["certfile"], options.get("keyfile"))
        return context


def split_url(url: str) -> SplitResult:
    """An error does not repeat the URL, which may contain a password."""
    try:
        parts = urlsplit(url.strip())
        if parts.scheme in SCHEMES and parts.hostname and parts.port != 0 and not parts.fragment:
            return parts
    except ValueError:
        pass
    example = "hearsay://USER:PASSWORD@one:3000;hearsay://two:3000"
    raise ImproperlyConfigured(f"broker_url is invalid: write it as {example}, and percent-encode the password")


def choose_common(values: Iterable[str | None], what: str) -> str:
    """One URL may speak for all of them, but two must not differ."""
    given = {unquote(value) for value in values if value}
    if len(given) > 1:
        raise ImproperlyConfigured(f"the URLs in broker_url differ in their {what}: give it in the first one only")
    return given.pop() if given else ""


def read_seconds(options: dict[str, Any], name: str) -> float | None:
    if (value := options.pop(name, None)) is None:
        return None
    if not re.fullmatch(r"\d+(\.\d+)?", str(value)) or not 0.1 <= float(value) <= 86400:
        raise ImproperlyConfigured(f"the option {name} is {value!r}: give a number of seconds from 0.1 to 86400")
    return float(value)


def read_acks(options: dict[str, Any]) -> Acks | None:
    value = options.pop("acks", None)
    if value is None or value in ("majority", "all"):
        return value
    if str(value) not in map(str, range(1, 17)):
        raise ImproperlyConfigured(f'the option acks is {value!r}: give a number from 1 to 16, "majority" or "all"')
    return int(value)


def read_tls(given: object, options: dict[str, Any]) -> tuple[tuple[str, Any], ...] | ssl.SSLContext:
    """Accepts the names of the transports for AMQP and for Redis; the latter begin with "ssl_"."""
    if isinstance(given, ssl.SSLContext):
        return given
    in_url = {name: options.pop(name) for name in list(options) if name.startswith("ssl_")}
    both = {**(given if isinstance(given, Mapping) else {}), **in_url}
    tls = {name.removeprefix("ssl_"): value for name, value in both.items() if value is not None}
    if tls.get("cert_reqs") in (ssl.CERT_REQUIRED, "required", "CERT_REQUIRED"):
        del tls["cert_reqs"]
    warn_ignored((name for name in tls if name not in TLS_OPTIONS or name == "cert_reqs"), "TLS option")
    return tuple((name, tls[name]) for name in TLS_OPTIONS if name in tls)


def read_settings(connection: Any) -> Settings:
    urls = [split_url(url) for url in connection.alt or [connection.hostname or ""] if url.strip()]
    if not urls:
        raise ImproperlyConfigured("broker_url is empty: give a URL such as hearsay://localhost:3000")
    options = dict(connection.transport_options)
    for url in urls:
        options.update(parse_qsl(url.query))
    namespace = choose_common((url.path.strip("/") for url in urls), "path")
    if not re.fullmatch(r"[A-Za-z0-9_-]{0,24}", namespace):
        raise ImproperlyConfigured(f"the namespace {namespace!r} is invalid: use up to 24 letters, digits, - and _")
    tls = read_tls(connection.ssl, options)
    # As for Redis, options for TLS turn it on. One URL with TLS does so for all, since they share the login.
    scheme = "https" if connection.ssl or tls or any(url.scheme == "hearsays" for url in urls) else "http"
    hosts = [url.netloc.rpartition("@")[2] + ("" if url.port else f":{DEFAULT_PORT}") for url in urls]
    settings = Settings(
        urls=tuple(f"{scheme}://{host}" for host in hosts),
        namespace=namespace,
        user=choose_common((url.username for url in urls), "user") or connection.userid,
        password=choose_common((url.password for url in urls), "password") or connection.password or "",
        token=options.pop("token", None),
        tls=tls,
        acks=read_acks(options),
        lease_s=read_seconds(options, "lease"),
        timeout_s=read_seconds(options, "timeout") or 30,
    )
    warn_ignored((name for name in options if name not in KOMBU_OPTIONS), "transport option")
    return settings
