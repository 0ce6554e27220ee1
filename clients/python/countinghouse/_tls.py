"""Decides which server a client trusts. Each check is over before the first byte of a request is sent."""

import hashlib
import os
import re
import socket
import ssl
from contextlib import suppress
from pathlib import Path

from ._errors import Denied


class Trust:
    """Accepts a server whose host name an authority of this machine vouches for."""

    def __init__(self) -> None:
        self.context = ssl.create_default_context()

    def shake_hands(self, plain: socket.socket, host: str) -> ssl.SSLSocket:
        return self.context.wrap_socket(plain, server_hostname=host)

    def check(self, secured: ssl.SSLSocket) -> None:
        """Raises Denied unless the server is the right one."""


class Pinned(Trust):
    """Accepts only the certificate that a key of "countinghouse up" names, under any host name."""

    def __init__(self, fingerprint: str) -> None:
        self.fingerprint = fingerprint.lower()
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self.context.check_hostname = False
        self.context.verify_mode = ssl.CERT_NONE

    def check(self, secured: ssl.SSLSocket) -> None:
        shown = hashlib.sha256(secured.getpeercert(binary_form=True) or b"").hexdigest()
        if not shown.startswith(self.fingerprint):
            raise Denied("the server's certificate is not the one that the key names: check the address and the key")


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


def public_key_of(der: bytes) -> bytes:
    """Returns the SubjectPublicKeyInfo of a verified certificate of version 3."""
    certificate, _ = content_at(der, 0)
    at, _ = content_at(der, certificate)
    for _skipped in ("version", "serial number", "algorithm", "issuer", "validity", "subject"):
        _, at = content_at(der, at)
    return der[at : content_at(der, at)[1]]
