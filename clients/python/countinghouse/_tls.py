"""Decides which server a client trusts. Each check is over before the first byte of a request is sent."""

import hashlib
import os
import re
import socket
import ssl
from collections.abc import Callable
from contextlib import suppress
from functools import cached_property
from pathlib import Path

from ._errors import Denied


class Trust:
    """Accepts a server whose host name an authority of this machine vouches for."""

    def __init__(self) -> None:
        self.context = ssl.create_default_context()

    def connect(self, dial: Callable[[], socket.socket], host: str) -> ssl.SSLSocket:
        with dial() as plain:  # the handshake takes the socket over
            secured = self.shake_hands(plain, host)
        try:
            self.check(secured)
        except BaseException:
            secured.close()
            raise
        return secured

    def shake_hands(self, plain: socket.socket, host: str) -> ssl.SSLSocket:
        return self.context.wrap_socket(plain, server_hostname=host)

    def check(self, secured: ssl.SSLSocket) -> None:
        """Raises Denied unless the server is the right one."""


class Pinned(Trust):
    """Accepts the server that a key of "countinghouse up" names, under any host name, and a proxy that Trust accepts."""

    def __init__(self, fingerprint: str) -> None:
        self.fingerprint = fingerprint.lower()
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self.context.check_hostname = False
        self.context.verify_mode = ssl.CERT_NONE

    @cached_property
    def proxies(self) -> Trust:
        return Trust()

    def connect(self, dial: Callable[[], socket.socket], host: str) -> ssl.SSLSocket:
        try:
            return super().connect(dial, host)
        except Denied as mismatch:
            try:
                return self.proxies.connect(dial, host)  # the ssl module verifies only during a handshake
            except ssl.SSLCertVerificationError as error:
                advice = "behind a proxy that ends TLS, this machine must trust the proxy's certificate, as through SSL_CERT_FILE"
                raise Denied(f"{mismatch}; {advice} ({error.verify_message})") from None

    def check(self, secured: ssl.SSLSocket) -> None:
        shown = secured.getpeercert(binary_form=True) or b""
        with suppress(ValueError):
            if self.names(shown) or self.names(public_key_of(shown)) or self.names_original(secured, public_key_of(shown)):
                return
        raise Denied("the server's certificate is not the one that the key names: check the address and the key")

    def names(self, der: bytes) -> bool:
        return hashlib.sha256(der).hexdigest().startswith(self.fingerprint)

    def names_original(self, secured: ssl.SSLSocket, public_key: bytes) -> bool:
        """A key of v0.8 names a certificate, which comes after a renewed one. The handshake proves only their public key."""
        return any(self.names(der) and public_key_of(der) == public_key for der in chain_of(secured))


def chain_of(secured: ssl.SSLSocket) -> list[bytes]:
    """Returns the certificates that the server has sent. The call for that is private before Python 3.13."""
    if hasattr(secured, "get_unverified_chain"):
        return list(secured.get_unverified_chain())
    ask = getattr(getattr(secured, "_sslobj", None), "get_unverified_chain", list)
    return [ssl.PEM_cert_to_DER_cert(certificate.public_bytes()) for certificate in ask()]


class Identities(Trust):
    """Shows the certificate of a directory, and accepts the sidecars and gateways of the same cluster.

    It reads the files for each connection, so they can be renewed.
    """

    def __init__(self, directory: str | os.PathLike[str]) -> None:
        self.directory = os.fspath(directory)
        self.revoked: set[str] = set()
        try:
            self.load()
        except (OSError, ValueError) as error:
            raise ValueError(f"tls_dir {self.directory} needs tls.crt, tls.key and ca.crt: {error}") from error

    def file(self, name: str) -> Path:
        return Path(self.directory[:-1] + name) if self.directory.endswith(".*") else Path(self.directory, name)

    def load(self) -> None:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.minimum_version = ssl.TLSVersion.TLSv1_3
        context.check_hostname = False  # check compares the identity instead
        context.load_verify_locations(self.file("ca.crt"))
        context.load_cert_chain(self.file("tls.crt"), self.file("tls.key"))
        own = identity_in(self.file("tls.crt").read_text())
        cluster = own.split("/")[2]
        self.accepted = {own} | {f"spiffe://{cluster}/{role}" for role in ("exchange", "operator", "reader")}
        self.context = context

    def shake_hands(self, plain: socket.socket, host: str) -> ssl.SSLSocket:
        with suppress(OSError, ValueError):  # the last good files stay in force
            self.load()
        # For its host names, a gateway shows a certificate without an identity.
        return super().shake_hands(plain, "countinghouse.invalid")

    def check(self, secured: ssl.SSLSocket) -> None:
        names = (secured.getpeercert() or {}).get("subjectAltName", ())
        identities = [str(name[1]) for name in names if name[0] == "URI"]
        if len(identities) != 1 or identities[0] not in self.accepted:
            raise Denied(f"the server is {identities}, and no sidecar or gateway of this cluster: correct the address")
        with suppress(FileNotFoundError):
            listed = self.file("revoked.txt").read_text("utf-8-sig", "replace").lower()
            self.revoked = set(re.findall(r"^\s*key:([0-9a-f]{64})\b", listed, re.M))
        if hashlib.sha256(public_key_of(secured.getpeercert(binary_form=True) or b"")).hexdigest() in self.revoked:
            raise Denied("the server's certificate is revoked in revoked.txt")


def identity_in(pem: str) -> str:
    """Returns the URI of the client's own certificate, which the ssl module does not show."""
    first = pem[pem.index(ssl.PEM_HEADER) : pem.index(ssl.PEM_FOOTER) + len(ssl.PEM_FOOTER)]
    der = ssl.PEM_cert_to_DER_cert(first)
    uri = re.search(rb"\x86(?:[\x00-\x7f]|\x81.)spiffe://", der, re.S)
    if uri is None:
        raise ValueError("tls.crt has no URI that states an identity")
    start, end = content_at(der, uri.start())
    return der[start:end].decode()


def content_at(der: bytes, at: int) -> tuple[int, int]:
    """Returns where the content of a DER element begins and ends. Its tag is followed by a length, or by a length's size."""
    length, start = der[at + 1], at + 2
    if length >= 0x80:
        start += length - 0x80
        length = int.from_bytes(der[at + 2 : start], "big")
    return start, start + length


SEQUENCE, INTEGER, VERSION = 0x30, 0x02, 0xA0


def public_key_of(der: bytes) -> bytes:
    """Returns the SubjectPublicKeyInfo of a certificate of version 3.

    It raises ValueError for any other form. OpenSSL takes some, in which a stranger could make another key look like this one.
    """

    def element(at: int, tag: int) -> tuple[int, int]:
        if len(der) < at + 2 or der[at] != tag or der[at + 1] == 0x80:  # that length is indefinite
            raise ValueError("the certificate is not of version 3, in DER")
        return content_at(der, at)

    certificate, _ = element(0, SEQUENCE)
    at, _ = element(certificate, SEQUENCE)
    for tag in VERSION, INTEGER, SEQUENCE, SEQUENCE, SEQUENCE, SEQUENCE:  # the last four: algorithm, issuer, validity and subject
        _, at = element(at, tag)
    return der[at : element(at, SEQUENCE)[1]]
