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
from contextlib import contextmanager, suppress
from http.client import HTTPConnection, HTTPException, HTTPResponse
from typing import Any, NamedTuple, TypeAlias
from urllib.parse import urlencode, urlsplit

from ._errors import Conflict, Denied, Error, Fenced, NotCompared, Refused, Rewritten, Trimmed, Unavailable, Unsupported
from ._tls import Identities, Pinned, Trust

log = logging.getLogger("countinghouse")

Addresses: TypeAlias = str | Sequence[str]
Directory: TypeAlias = str | os.PathLike[str]

KEY_VARIABLE = "COUNTINGHOUSE_KEY"
CONNECT_SECONDS = 3
IDLE_CONNECTIONS_MAX = 16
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
    for detail in refusal.get("details", ()):
        if detail.get("@type", "").endswith(".PositionError"):
            kind = Trimmed if detail.get("reason") == "trimmed" else Rewritten
            return kind(message, detail.get("resume", ""), detail.get("lake", ""), detail.get("cluster", ""))
    return ERRORS.get(refusal["code"], Error)(message)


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

    def is_loopback(self) -> bool:
        try:
            return ipaddress.ip_address(self.host).is_loopback
        except ValueError:
            return self.host == "localhost"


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
        self._lock = threading.Lock()
        self._idle: list[tuple[int, Address, HTTPConnection]] = []

    def _choose_trust(self, tls_dir: Directory | None) -> Trust:
        fingerprint = re.search("-([0-9a-fA-F]{32})$", self._key)
        if fingerprint and tls_dir:
            raise ValueError("this key names its server's certificate: leave out tls_dir")
        if fingerprint:
            return Pinned(fingerprint[1])
        return Identities(tls_dir) if tls_dir else Trust()

    def close(self) -> None:
        while self._idle:
            self._idle.pop()[2].close()

    def leave(self, failed: Address) -> None:
        """Goes on to the next server."""
        self.present = self.addresses[(self.addresses.index(failed) + 1) % len(self.addresses)]

    def call(self, path: str, query: Mapping[str, object], body: bytes | None, seconds: float) -> dict[str, Any]:
        """Asks the present server. All calls are idempotent."""
        address = self.present
        try:
            with translated(address):
                kept = self._take_idle(address)
                if kept:
                    try:
                        return self._exchange(address, kept, path, query, body, seconds)
                    except (ConnectionError, ssl.SSLEOFError, ssl.SSLZeroReturnError):
                        pass  # a server closes idle connections
                return self._exchange(address, self._connect(address, seconds), path, query, body, seconds)
        except Unavailable:
            self.leave(address)
            raise

    @contextmanager
    def stream(self, address: Address, path: str, query: Mapping[str, object], seconds: float) -> Iterator[HTTPResponse]:
        with translated(address):
            connection = self._connect(address, seconds)
            try:
                with self._ask(address, connection, path, query, None, seconds) as response:
                    yield response
            finally:
                connection.close()

    def _take_idle(self, address: Address) -> HTTPConnection | None:
        with self._lock:
            while self._idle:
                process, to, connection = self._idle.pop()
                if (process, to) == (os.getpid(), address):  # after a fork, two processes would mix up their answers
                    return connection
                connection.close()
        return None

    def _exchange(
        self, to: Address, connection: HTTPConnection, path: str, query: Mapping[str, object], body: bytes | None, seconds: float
    ) -> dict[str, Any]:
        try:
            response = self._ask(to, connection, path, query, body, seconds)
            text = response.read()
            if not text.startswith(b"{"):
                raise Unsupported(f"{to.url}{path} answers with something else than JSON: check the address")
            answer: dict[str, Any] = json.loads(text)
        except BaseException:
            connection.close()
            raise
        if response.will_close or len(self._idle) >= IDLE_CONNECTIONS_MAX:
            connection.close()
        else:
            self._idle.append((os.getpid(), to, connection))
        return answer

    def _connect(self, address: Address, seconds: float) -> HTTPConnection:
        def dial() -> socket.socket:
            plain = socket.create_connection((address.host, address.port), min(seconds, CONNECT_SECONDS))
            try:
                plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            except BaseException:
                plain.close()
                raise
            return plain

        connected = self._trust.connect(dial, address.host) if address.is_secure and self._trust else dial()
        connection = HTTPConnection(address.host, address.port)
        connection.sock = connected
        connection.auto_open = 0  # or it would reconnect by itself, without TLS
        return connection

    def _ask(
        self, to: Address, connection: HTTPConnection, path: str, query: Mapping[str, object], body: bytes | None, seconds: float
    ) -> HTTPResponse:
        headers = {} if body is None else {"Content-Type": "application/json"}
        may_have_key = to.is_secure or self._is_key_given
        if self._key and may_have_key:
            headers["Authorization"] = f"Bearer {self._key}"
        target = to.prefix + path + (f"?{urlencode(query)}" if query else "")
        connection.sock.settimeout(seconds)
        # A server that refuses a key does not read a large body. Its answer is there all the same, or reading fails too.
        with suppress(ConnectionError, ssl.SSLEOFError):
            connection.request("GET" if body is None else "POST", target, body, headers)
        response = connection.getresponse()
        if response.status not in (200, 204):
            with response:
                raise refusal_in(response, to.url + path)
        return response


def refusal_in(response: HTTPResponse, url: str) -> Error:
    text = response.read(1 << 20)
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
    except ssl.SSLCertVerificationError as error:
        raise Denied(f"{address.url} is not trusted: {error.verify_message}: give its key, or tls_dir") from None
    except TimeoutError:
        raise Silent(f"{address.url} does not answer") from None
    except (OSError, HTTPException, json.JSONDecodeError) as error:
        reason = getattr(error, "reason", None) or ""
        if re.search("ALERT_.*(CERTIFICATE|UNKNOWN_CA)", reason):
            raise Denied(f"{address.url} does not accept this client's certificate: {reason}: check tls_dir") from None
        if reason in ("WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE"):
            raise Unsupported(f"{address.url} does not speak TLS: check the address") from None
        raise Unavailable(f"{address.url}: {error!r}") from None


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
