"""The way to a broker: its address, TLS, and the proxy that the environment names.

The variables mean what they mean to httpx, except that loopback addresses never use a proxy.
"""

import base64
import functools
import ipaddress
import netrc
import os
import re
import socket
import ssl
from contextlib import suppress
from urllib.parse import SplitResult, quote, unquote, urlsplit
from urllib.request import getproxies

from ._errors import HearsayError, connection_error
from ._http import Answer
from ._runtime import Link, Runtime, Scope

PORTS = {"http": 80, "https": 443, "socks5": 1080, "socks5h": 1080}


def encode_basic(user: str, password: str) -> str:
    return "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()


def read_netrc_login(host: str) -> str:
    """Returns the header Authorization for the host's own entry. The entry `default` is meant for other servers."""
    for name in os.environ.get("NETRC", ""), "~/.netrc", "~/_netrc":
        with suppress(OSError, ValueError, netrc.NetrcParseError):
            if os.path.isfile(path := os.path.expanduser(name)):
                user, _, password = netrc.netrc(path).hosts.get(host, ("", "", ""))
                return encode_basic(user, password) if password else ""
    return ""


def is_loopback(host: str) -> bool:
    with suppress(OSError):
        return socket.inet_aton(host)[0] == 127 or host == "0.0.0.0"
    with suppress(ValueError):
        address = ipaddress.IPv6Address(host)
        return (address.ipv4_mapped or address).is_loopback or address.is_unspecified
    return host.rstrip(".").rpartition(".")[2] == "localhost"


def is_exempt(entry: str, scheme: str, host: str, port: int) -> bool:
    """Applies one entry of no_proxy. "example.org" includes its subdomains, and ".example.org" means only those."""
    if entry in ("*", host):
        return True
    with suppress(ValueError):
        url = urlsplit(entry if "://" in entry else f"all://{entry}")
        if (name := (url.hostname or "").lstrip("*")) and url.scheme in ("all", scheme) and url.port in (None, port):
            return host == name or host.endswith(name if name.startswith(".") else f".{name}")
    return False


def choose_proxy(scheme: str, host: str, port: int) -> SplitResult | None:
    variables = {} if is_loopback(host) else getproxies()
    text = variables.get(scheme) or variables.get("all")
    if not text or any(is_exempt(e.strip().lower(), scheme, host, port) for e in variables.get("no", "").split(",")):
        return None
    proxy = urlsplit(text if "://" in text else f"http://{text}")
    if proxy.scheme not in PORTS or not proxy.hostname or proxy.port == 0:
        raise ValueError(
            f"{scheme}_proxy or all_proxy is no URL with http, https or socks5: correct it, or set no_proxy"
        )
    return proxy


class Trust:
    """The certificate authorities. Loading them takes long, so only the first connection with TLS does it."""

    def __init__(self, given: ssl.SSLContext | None) -> None:
        """Like httpx, this also accepts a path, and True for the default."""
        self._given = given if isinstance(given, ssl.SSLContext) else None
        file, folder = os.environ.get("SSL_CERT_FILE", ""), os.environ.get("SSL_CERT_DIR", "")
        self._path = file if os.path.isfile(file) else folder
        if given and isinstance(given, (str, os.PathLike)):
            self._path = os.fspath(given)
            os.stat(self._path)

    def for_broker(self) -> ssl.SSLContext:
        return self._given or self.default

    @functools.cached_property
    def default(self) -> ssl.SSLContext:
        if os.path.isdir(self._path):
            return ssl.create_default_context(capath=self._path)
        if os.path.isfile(self._path):
            return ssl.create_default_context(cafile=self._path)
        context = ssl.create_default_context()
        with suppress(ImportError):  # Python for macOS knows no authorities without this package
            context.load_verify_locations(__import__("certifi").where())
        return context


class Route:
    def __init__(self, url: str, trust: Trust, uses_netrc: bool) -> None:
        self.url, self._trust = url.rstrip("/"), trust
        try:
            parts = urlsplit(self.url)
            self._host = (parts.hostname or "").encode("idna").decode()
            if not re.fullmatch(r"https?://[^@?#,\s]+", self.url) or not re.fullmatch(r"[!-~]+", self._host):
                raise ValueError
            self._port = parts.port or PORTS[parts.scheme]
        except ValueError:
            advice = 'give each broker as a URL such as "http://127.0.0.1:3000", and a login as arguments'
            raise ValueError(advice) from None
        self._has_tls = parts.scheme == "https"
        self._proxy = proxy = choose_proxy(parts.scheme, self._host, self._port)
        name = f"[{self._host}]" if ":" in self._host else self._host
        self._authority = f"{name}:{self._port}"
        host_field = name if self._port == PORTS[parts.scheme] else self._authority
        self._proxy_login = (unquote(proxy.username or ""), unquote(proxy.password or "")) if proxy else ("", "")
        self._proxy_field = f"Proxy-Authorization: {encode_basic(*self._proxy_login)}\r\n" * any(self._proxy_login)

        self.login = read_netrc_login(self._host) if uses_netrc else ""
        self.prefix = quote(parts.path, safe="/%:+=&;~!$'()*")  # of each request's path
        self.fields = f"Host: {host_field}\r\nUser-Agent: hearsay-client\r\n"
        if proxy and proxy.scheme.startswith("http") and not self._has_tls:
            self.prefix = f"http://{host_field}{self.prefix}"
            self.fields += self._proxy_field

    async def connect(self, runtime: Runtime, scope: Scope, timeout_s: float) -> Link:
        if proxy := self._proxy:
            host, port = proxy.hostname or "", proxy.port or PORTS[proxy.scheme]
        else:
            host, port = self._host, self._port
        try:
            link = await runtime.connect(host, port, scope, timeout_s)
        except HearsayError as error:
            scope.check()
            if proxy:
                raise HearsayError("unavailable", f"the proxy {host}:{port} is not reachable: {error}") from error
            raise
        try:
            scope.wakers[plain:=link] = link.abort
            if proxy and proxy.scheme == "https":
                link = await TlsLink(link, self._trust.default, host).shake_hands(timeout_s)
            if proxy and proxy.scheme.startswith("socks"):
                await self._open_socks_tunnel(link, timeout_s)
            elif proxy and self._has_tls:
                await self._open_http_tunnel(link, timeout_s)
            if self._has_tls:
                link = await TlsLink(link, self._trust.for_broker(), self._host).shake_hands(timeout_s)
        except BaseException:
            link.close()
            raise
        finally:
            scope.wakers.pop(plain, None)
        return link

    async def _open_http_tunnel(self, link: Link, timeout_s: float) -> None:
        link.write(f"CONNECT {self._authority} HTTP/1.1\r\nHost: {self._authority}\r\n{self._proxy_field}\r\n".encode())
        answer = Answer(has_body=False)
        while not answer.is_done:
            answer.feed(await read_greeting(link, timeout_s))
        if answer.status >= 300:
            raise HearsayError("unavailable", f"the proxy has refused a tunnel with status {answer.status}")

    async def _open_socks_tunnel(self, link: Link, timeout_s: float) -> None:
        """See RFC 1928 and RFC 1929."""

        async def ask(question: bytes, answer_bytes: int, wanted: int) -> bytes:
            link.write(question)
            answer = await fill(b"", answer_bytes)
            if answer[1] != wanted:
                raise HearsayError("unavailable", f"the SOCKS proxy has refused a tunnel with code {answer[1]}")
            return answer

        async def fill(answer: bytes, answer_bytes: int) -> bytes:
            while len(answer) < answer_bytes:
                answer += await read_greeting(link, timeout_s)
            return answer

        def counted(text: str) -> bytes:
            data = text.encode()[:255]
            return bytes([len(data)]) + data

        method = 2 if any(self._proxy_login) else 0
        await ask(bytes([5, 1, method]), 2, method)
        if method:
            await ask(b"\1" + b"".join(map(counted, self._proxy_login)), 2, 0)
        answer = await ask(b"\5\1\0\3" + counted(self._host) + self._port.to_bytes(2), 5, 0)
        await fill(answer, {1: 10, 4: 22}.get(answer[3], 7 + answer[4]))


async def read_greeting(link: Link, timeout_s: float) -> bytes:
    data = await link.read(timeout_s)
    if not data:
        raise HearsayError("unavailable", "the handshake timed out" if data is None else "the handshake was broken off")
    return data


class TlsLink:
    """TLS in memory, so that it is the same for both runtimes, and also works through a proxy with TLS."""

    def __init__(self, inner: Link, context: ssl.SSLContext, host: str) -> None:
        self._inner, self._incoming, self._outgoing = inner, ssl.MemoryBIO(), ssl.MemoryBIO()
        self._tls = context.wrap_bio(self._incoming, self._outgoing, server_hostname=host)
        self.can_resume, self.abort, self.close = inner.can_resume, inner.abort, inner.close

    async def shake_hands(self, timeout_s: float) -> "TlsLink":
        while True:
            try:
                self._tls.do_handshake()
                return self
            except ssl.SSLWantReadError:
                self._inner.write(self._outgoing.read())
                self._incoming.write(await read_greeting(self._inner, timeout_s))
            except ssl.SSLError as error:
                raise connection_error(error) from error

    def write(self, data: bytes) -> None:
        with suppress(ssl.SSLError):  # the next read reports it
            rest = memoryview(data)
            while rest:
                rest = rest[self._tls.write(rest) :]
        self._inner.write(self._outgoing.read())

    async def read(self, timeout_s: float) -> bytes | None:
        while True:
            if self._incoming.pending or self._tls.pending():
                try:
                    return self._tls.read(64 * 1024)
                except ssl.SSLWantReadError:
                    self._inner.write(self._outgoing.read())
                except ssl.SSLZeroReturnError:
                    return b""
                except ssl.SSLError as error:
                    raise connection_error(error) from error
            if not (data := await self._inner.read(timeout_s)):
                return data
            self._incoming.write(data)
