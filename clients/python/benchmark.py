"""Compares a batch of Writer with a hand-written loop that posts batches of 1,000. They take turns at one "countinghouse up".

    PYTHONPATH=clients/python python clients/python/benchmark.py bin

It reads the server's processor time from /proc, and so needs Linux.
"""

import argparse
import itertools
import json
import os
import statistics
import subprocess
import tempfile
import time
from collections.abc import Callable
from http.client import HTTPConnection
from pathlib import Path
from urllib.parse import urlsplit

import countinghouse as ch

BATCH = 1000
MEASURES = "the clock", "the processor time of client and server", "the processor time of the client"


def by_hand(address: str, numbers: range) -> None:
    """Keeps nothing and sends nothing again. Only its last request waits until all is durable."""
    connection = HTTPConnection(urlsplit(address).netloc)
    for start in range(0, len(numbers), BATCH):
        transactions = [
            {
                "sequence": n,
                "events": [
                    {
                        "instrument": "BTC-USD",
                        "trade": {"tradeText": f"t-{n}", "price": "64000.5", "quantity": "0.25", "takerSide": "buy"},
                        "fields": {"tier": "vip"},
                    }
                ],
            }
            for n in numbers[start : start + BATCH]
        ]
        body = json.dumps({"engine": "example", "transactions": transactions, "durable": start + BATCH >= len(numbers)}).encode()
        connection.request("POST", "/v1/publish", body, {"Content-Type": "application/json"})
        response = connection.getresponse()
        answer = response.read()
        if response.status != 200:
            raise SystemExit(answer.decode())
    connection.close()


def by_writer(address: str, numbers: range) -> None:
    with ch.Writer(address, engine="example") as w, w.batch():
        for n in numbers:
            w.publish(
                n, ch.Trade("BTC-USD", id=f"t-{n}", price="64000.5", quantity="0.25", taker_side="buy", fields={"tier": "vip"})
            )


def server_seconds(pid: int) -> float:
    """Leaves out the exporter, a child that works on the trades of earlier turns."""
    user, system = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:13]
    return (int(user) + int(system)) / os.sysconf("SC_CLK_TCK")


def measure(publish: Callable[[str, range], None], address: str, pid: int, numbers: range) -> list[float]:
    """Returns the seconds by each of MEASURES."""

    def now() -> list[float]:
        return [time.perf_counter(), time.process_time() + server_seconds(pid), time.process_time()]

    before = now()
    publish(address, numbers)
    taken = [end - begin for begin, end in zip(before, now(), strict=True)]
    clock, both, client = (seconds / len(numbers) * 1e6 for seconds in taken)
    print(f"{publish.__name__:10} {1e6 / clock:8,.0f} trades a second; processor: {both:.1f} µs each, {client:.1f} in the client")
    return taken


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("bin", type=Path, help="the directory of the programs")
    parser.add_argument("--trades", type=int, default=200_000, help="in each turn")
    parser.add_argument("--rounds", type=int, default=7)
    given = parser.parse_args()
    ports = [f"--{flag}=127.0.0.1:0" for flag in ("listen", "http-listen", "pg-listen")]
    turns = (range(first, first + given.trades) for first in itertools.count(1, given.trades))
    with tempfile.TemporaryDirectory() as directory:
        command = [given.bin / "countinghouse", "up", "--dir", directory, "-o", "json", *ports]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as up:
            try:
                assert up.stdout
                address = "http://" + json.loads(up.stdout.readline())["http"]
                ways = by_hand, by_writer
                rounds = [[measure(way, address, up.pid, next(turns)) for way in ways] for _ in range(given.rounds)]
            finally:
                up.terminate()
    for i, name in enumerate(MEASURES):
        print(f"Writer has {statistics.median(hand[i] / writer[i] for hand, writer in rounds):.2f} times the rate, by {name}")


if __name__ == "__main__":
    main()
