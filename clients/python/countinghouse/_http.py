"""Calls one of several servers over HTTP, and turns their refusals into errors. It never uses a proxy."""

import ipaddress
import json
import logging
import math
import os
import re
import socket
import ssl
import threading
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, contextmanager, suppress
from http.client import HTTPException
from typing import Any, NamedTuple, TypeAlias
from urllib.parse import urlencode, urlsplit

from urllib3 import BaseHTTPResponse, HTTPConnectionPool, HTTPResponse
from urllib3.connection import HTTPConnection
from urllib3.exceptions import HTTPError, ReadTimeoutError
from urllib3.util.connection import create_connection

from ._errors import Conflict, Denied, Error, Fenced, NotCompared, Refused, Rewritten, Trimmed, Unavailable, Unsupported
from ._tls import Identities, Pinned, Trust

log = logging.getLogger("countinghouse")

Addresses: TypeAlias = str | Sequence[str]
Directory: TypeAlias = str | os.PathLike[str]

KEY_VARIABLE = "COUNTINGHOUSE_KEY"
CONNECT_SECONDS = 3
IDLE_CONNECTIONS_MAX = 256
IDLE_SECONDS_MAX = 1  # a firewall may forget an idle connection, and tell nobody
PAUSE_SECONDS_MIN, PAUSE_SECONDS_MAX = 0.05, 1.0
WARN_EVERY_SECONDS = 10


class Silent(Unavailable):
    """A server has not answered in time."""


class OutOfPlace(Refused):
    """A request does not fit what is stored: gRPC's FAILED_PRECONDITION."""


# By the code of gRPC, which a refusal over HTTP has too.
ERRORS: dict[int, type[Error]] = {
    1: Unavailable,
    3: Refused,
    4: Unavailable,
    6: Conflict,
    7: Denied,
    8: Unavailable,
    9: OutOfPlace,
    10: Fenced,
    11: NotCompared,
    12: Unsupported,
    13: Unavailable,
    14: Unavailable,
    16: Denied,
}


def error_of(refusal: Mapping[str, Any]) -> Error:
    message = refusal.get("message", "")
    error = ERRORS.get(refusal["code"], Error)(message)
    for detail in refusal.get("details", ()):
        if detail.get("@type", "").endswith(".PositionError"):
            kind = Trimmed if detail.get("reason") == "trimmed" else Rewritten
            return kind(message, detail.get("resume", ""), detail.get("lake", ""), detail.get("cluster", ""))
        if detail.get("@type", "").endswith(".Refusal") and isinstance(error, Refused):
            error.detail = detail
    return error


class Address(NamedTuple):
    url: str
    is_secure: bool
    host: str
    port: int
    prefix: str

    @staticmethod
    def parse(url: str) -> "Address":
        parts = urlsplit(url)
        has_extras = "@" in parts.netloc or parts.query or parts.fragment
        if parts.scheme not in ("http", "https") or not parts.hostname or has_extras:
            raise ValueError("give each address as http://HOST:PORT or https://HOST:PORT, with the port for HTTP")
        is_secure = parts.scheme == "https"
        return Address(url, is_secure, parts.hostname, parts.port or (443 if is_secure else 80), parts.path.rstrip("/"))

    def target(self, path: str, query: Mapping[str, object]) -> str:
        return self.prefix + path + (f"?{urlencode(query)}" if query else "")

    def is_loopback(self) -> bool:
        try:
            return ipaddress.ip_address(self.host).is_loopback
        except ValueError:
            return self.host == "localhost"


class Connection(HTTPConnection):
    """Speaks TLS through a Trust, because urllib3 can pin only a whole certificate, and knows no identities."""

    def __init__(self, *, to: Address, trust: Trust | None, **options: Any) -> None:
        super().__init__(**options)
        self.to, self.trust = to, trust
        self.used = -math.inf

    def connect(self) -> None:
        def dial() -> socket.socket:
            seconds = min(self.timeout or math.inf, CONNECT_SECONDS)
            return create_connection((self.to.host, self.to.port), seconds, socket_options=self.socket_options)

        with translated(self.to):
            self.sock = self.trust.connect(dial, self.to.host) if self.trust else dial()
        self.sock.settimeout(self.timeout)

    def request(self, *arguments: Any, **options: Any) -> None:
        # A server that refuses a key does not read a large body. Its answer is there all the same, or reading fails too.
        with suppress(ConnectionError, ssl.SSLEOFError):
            super().request(*arguments, **options)
        self.used = time.monotonic()

    @property
    def is_connected(self) -> bool:
        return time.monotonic() - self.used < IDLE_SECONDS_MAX and super().is_connected


class Pool(HTTPConnectionPool):
    ConnectionCls = Connection


class Hangup:
    """Lets another thread end a stream."""

    def __init__(self) -> None:
        self.is_asked = threading.Event()
        self._socket: socket.socket | None = None

    def watch(self, connected: socket.socket) -> None:
        self._socket = connected
        if self.is_asked.is_set():
            self.ask()

    def ask(self) -> None:
        self.is_asked.set()
        if self._socket:
            with suppress(OSError):  # it is closed already
                socket.socket.shutdown(self._socket, socket.SHUT_RDWR)  # that of SSLSocket would drop TLS under the reader


class Servers:
    """Calls one server until it fails, and then the next. Any thread may use it."""

    def __init__(self, addresses: Addresses, key: str | None, tls_dir: Directory | None) -> None:
        self.addresses = [Address.parse(url) for url in ([addresses] if isinstance(addresses, str) else addresses)]
        if not self.addresses:
            raise ValueError("give at least one address")
        is_any_secure = any(address.is_secure for address in self.addresses)
        if tls_dir and not all(address.is_secure for address in self.addresses):
            raise ValueError("with tls_dir, give https addresses")
        if key and not all(address.is_secure or address.is_loopback() for address in self.addresses):
            raise ValueError("a key would cross the network unencrypted: give https addresses")
        self._is_key_given = key is not None
        if key is None:
            key = os.environ.get(KEY_VARIABLE, "") if is_any_secure and not tls_dir else ""
        self._key = key.strip()
        if not re.fullmatch("[!-~]*", self._key):
            raise ValueError("the key has a blank or a character that no key has")
        self._trust = self._choose_trust(tls_dir) if is_any_secure else None
        self.present = self.addresses[0]
        self._pools: dict[tuple[int, Address], Pool] = {}  # by process too, or parent and child would mix up their answers

    def _choose_trust(self, tls_dir: Directory | None) -> Trust:
        fingerprint = re.search("-([0-9a-fA-F]{32})$", self._key)
        if fingerprint and tls_dir:
            raise ValueError("this key names its server's certificate: leave out tls_dir")
        if fingerprint:
            return Pinned(fingerprint[1])
        return Identities(tls_dir) if tls_dir else Trust()

    def close(self) -> None:
        for address in self.addresses:
            pool = self._pools.pop((os.getpid(), address), None)
            if pool:
                pool.close()

    def leave(self, failed: Address) -> None:
        """Goes on to the next server."""
        self.present = self.addresses[(self.addresses.index(failed) + 1) % len(self.addresses)]

    def call(self, path: str, query: Mapping[str, object], body: bytes | None, seconds: float) -> dict[str, Any]:
        """Asks the present server."""
        address, method = self.present, "GET" if body is None else "POST"
        target, headers = address.target(path, query), self._headers(address, has_body=body is not None)
        try:
            with translated(address):
                response = self._pool(address).urlopen(method, target, body, headers, False, redirect=False, timeout=seconds)
                check(response, address.url + path)
                if not response.data.startswith(b"{"):
                    raise Unsupported(f"{address.url}{path} answers with something else than JSON: check the address")
                answer: dict[str, Any] = json.loads(response.data)
                return answer
        except Unavailable:
            self.leave(address)
            raise

    @contextmanager
    def stream(
        self, address: Address, path: str, query: Mapping[str, object], seconds: float, hangup: Hangup
    ) -> Iterator[HTTPResponse]:
        connection = Connection(**self._way_to(address), timeout=seconds)
        with translated(address), closing(connection):
            connection.connect()
            hangup.watch(connection.sock)
            connection.request("GET", address.target(path, query), headers=self._headers(address), preload_content=False)
            with closing(connection.getresponse()) as response:
                check(response, address.url + path)
                yield response

    def _way_to(self, address: Address) -> dict[str, Any]:
        return {"host": address.host, "port": address.port, "to": address, "trust": self._trust if address.is_secure else None}

    def _pool(self, address: Address) -> Pool:
        key = os.getpid(), address
        return self._pools.get(key) or self._pools.setdefault(key, Pool(**self._way_to(address), maxsize=IDLE_CONNECTIONS_MAX))

    def _headers(self, address: Address, has_body: bool = False) -> dict[str, str]:
        headers = {"Content-Type": "application/json"} if has_body else {}
        may_have_key = address.is_secure or self._is_key_given
        if self._key and may_have_key:
            headers["Authorization"] = f"Bearer {self._key}"
        return headers


def check(response: BaseHTTPResponse, url: str) -> None:
    if response.status not in (200, 204):
        raise refusal_in(response, url)


def refusal_in(response: BaseHTTPResponse, url: str) -> Error:
    text = response.data
    try:
        return error_of(json.loads(text))
    except (ValueError, KeyError, TypeError, AttributeError):  # it is a proxy's, or that of a server without this route
        message = f"{url} answers {response.status} {response.reason}"
    if response.status in (401, 403):
        return Denied(message)
    if response.status in (408, 429, 500, 502, 503, 504):
        return Unavailable(message)
    if response.status == 413:
        return Refused(message)
    return Unsupported(f"{message}: {text[:200].decode(errors='replace').strip()!r}: check the address, and the server's release")


@contextmanager
def translated(address: Address) -> Iterator[None]:
    """Turns the failures of a connection into the package's errors."""
    try:
        yield
    except (OSError, HTTPException, HTTPError, json.JSONDecodeError) as error:
        inner = [cause for cause in error.args if isinstance(cause, Exception)]  # urllib3 wraps it
        raise failure_of(inner[0] if inner else error, address.url) from None


def failure_of(error: Exception, url: str) -> Error:
    if isinstance(error, ssl.SSLCertVerificationError):
        return Denied(f"{url} is not trusted: {error.verify_message}: give its key, or tls_dir")
    if isinstance(error, (TimeoutError, ReadTimeoutError)):
        return Silent(f"{url} does not answer")
    reason = getattr(error, "reason", None) or ""  # OpenSSL's name for it
    is_about_certificate = "CERTIFICATE" in reason or reason.endswith("UNKNOWN_CA")
    if "_ALERT_" in reason and is_about_certificate:
        return Denied(f"{url} does not accept this client's certificate: {reason}: check tls_dir")
    if reason in ("WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE"):
        return Unsupported(f"{url} does not speak TLS: check the address")
    return Unavailable(f"{url}: {error!r}")


class Outage:
    """Paces the attempts after failures, and logs them."""

    def __init__(self, what: str) -> None:
        self.what = what
        self.end()

    def end(self) -> None:
        self.began: float | None = None
        self.warned = -math.inf
        self.pause = 0.0

    def note(self, failure: Unavailable, seconds_max: float = math.inf) -> float:
        """Returns how long to pause. It raises Unavailable if the outage has lasted for seconds_max."""
        now = time.monotonic()
        if self.began is None:
            self.began = now
        if now - self.began >= seconds_max:
            raise Unavailable(f"{self.what} has failed for {seconds_max:g} s: {failure}") from None
        if now - self.warned >= WARN_EVERY_SECONDS:
            log.warning("countinghouse: %s is interrupted, and will go on: %s", self.what, failure)
            self.warned = now
        self.pause = min(max(2 * self.pause, PAUSE_SECONDS_MIN), PAUSE_SECONDS_MAX)
        return self.pause
