"""Starts the real programs for "make python": a sidecar with some trades, its lake, and an SQL server."""

import os
import socket
import subprocess
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from pathlib import Path
from typing import NamedTuple

import psycopg
import pytest

import countinghouse as ch

ROOT = Path(__file__).resolve().parents[3]
BIN = Path(os.environ.get("BIN", ROOT / "bin"))
PATIENCE_SECONDS = 120


class Trade(NamedTuple):
    trade_id: int
    instrument: str
    price: Decimal
    volume: int
    maker_account: int
    time: datetime


START = datetime.now(UTC).replace(microsecond=123456) - timedelta(minutes=1)
TICKS = {"SHIB/USDT": "0.00000001", "BTC/USDT": "0.01"}
TRADES = [
    Trade(1, "SHIB/USDT", Decimal("0.00001305"), 1, 7, START),
    Trade(2, "SHIB/USDT", Decimal("0.00001306"), 2, 8, START + timedelta(seconds=1)),
    Trade(3, "BTC/USDT", Decimal("97000.01"), 12345678, 2**40, START + timedelta(seconds=2)),
]
COLUMNS = ", ".join(Trade._fields)
ALL_TRADES = f"SELECT {COLUMNS} FROM trades ORDER BY trade_id"


@dataclass
class Site:
    directory: Path
    sidecar: str
    sql: str

    def url(self, scheme: str = "postgresql") -> str:
        return f"{scheme}://reader@{self.sql}/countinghouse"

    def export(self, lake: str) -> Path:
        command = [str(BIN / "exporter"), "--shards", "data/shards.yaml", "--lake", lake, "--once"]
        subprocess.run(command, cwd=self.directory, check=True, timeout=PATIENCE_SECONDS)
        return self.directory / lake


def free_addresses(n: int) -> list[str]:
    """Outgoing connections come from 127.0.0.1, so none takes one of these ports before a program does."""
    with ExitStack() as held:
        sockets = [held.enter_context(socket.create_server(("127.0.0.2", 0))) for _ in range(n)]
        return [f"127.0.0.2:{s.getsockname()[1]}" for s in sockets]


@contextmanager
def server(directory: Path, program: str, *arguments: str) -> Iterator[str]:
    """Runs a program whose last argument is the flag for its address, and yields that address."""
    [address] = free_addresses(1)
    with server_at(address, directory, program, *arguments):
        yield address


@contextmanager
def server_at(address: str, directory: Path, program: str, *arguments: str) -> Iterator[subprocess.Popen[bytes]]:
    host, port = address.split(":")
    with subprocess.Popen([BIN / program, *arguments, address], cwd=directory) as process:
        try:
            end = time.monotonic() + PATIENCE_SECONDS
            while not listens(host, int(port)):
                assert process.poll() is None, f"{program} has ended"
                assert time.monotonic() < end, f"{program} does not listen"
                time.sleep(0.05)
            yield process
        finally:
            process.kill()


def listens(host: str, port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((host, port)) == 0


def publish(address: str) -> None:
    with ch.Writer(f"http://{address}", timeout=PATIENCE_SECONDS) as w:
        w.list(*(ch.Listing(name, tick=tick) for name, tick in TICKS.items()))
        for t in TRADES:
            trade = ch.Trade(
                t.instrument, id=t.trade_id, price=t.price, volume=t.volume, maker_account=t.maker_account, taker_side="buy"
            )
            w.publish(t.trade_id, trade, time=t.time)


@pytest.fixture(scope="session")
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    """Has TRADES. Tests only read it."""
    directory = tmp_path_factory.mktemp("site")
    with ExitStack() as running:
        flags = "--dir", "data", "--listen", "127.0.0.1:0", "--http-listen"
        sidecar = running.enter_context(server(directory, "countinghouse", "sidecar", *flags))
        publish(sidecar)
        site = Site(directory, sidecar, "")
        site.export("lake")
        site.sql = running.enter_context(server(directory, "countinghouse-sql", "--lake", "lake", "--pg-listen"))
        yield site


@pytest.fixture(scope="session")
def connection(site: Site) -> Iterator[psycopg.Connection]:
    with psycopg.connect(site.url(), autocommit=True) as opened:
        yield opened
