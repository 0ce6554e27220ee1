"""Publishes trades through a sidecar, follows them in the feed, and adds them up in SQL.

docs/clients/python.md says how to run it. Each run adds three trades.
"""

import argparse
import itertools
import time
from collections.abc import Iterator
from contextlib import closing
from decimal import Decimal

import grpc
import psycopg

from feedpb import feed_pb2, feed_pb2_grpc
from sidecarpb import sidecar_pb2, sidecar_pb2_grpc

INSTRUMENT = "SHIB/USDT"
TICK = Decimal("0.00000001")
FILLS = [(Decimal("0.00001305"), 1000), (Decimal("0.00001306"), 2000), (Decimal("0.00001304"), 500)]
TIMEOUT_SECONDS = 2
FEED_SECONDS = 60
ATTEMPTS = 50
TEMPORARY = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED, grpc.StatusCode.RESOURCE_EXHAUSTED)
OPTIONS = [
    ("grpc.enable_http_proxy", 0),
    ("grpc.use_local_subchannel_pool", 1),  # or a new channel would get the old connection
]


class Sidecar:
    """A connection to one of the addresses. With a Service or a load balancer, one is enough."""

    def __init__(self, addresses: list[str]) -> None:
        self.addresses = itertools.cycle(addresses)
        self.channel = self.connect()

    def connect(self) -> grpc.Channel:
        return grpc.insecure_channel(next(self.addresses), options=OPTIONS)

    def close(self) -> None:
        self.channel.close()

    def call(self, method: str, request: object) -> sidecar_pb2.Status:
        """All calls are idempotent, so one without an answer is made again."""
        for _ in range(ATTEMPTS - 1):
            try:
                return self.call_once(method, request)
            except grpc.RpcError as error:
                if error.code() not in TEMPORARY:
                    raise
            self.close()  # the connection may lead to a dead machine
            time.sleep(0.2)
            self.channel = self.connect()
        return self.call_once(method, request)

    def call_once(self, method: str, request: object) -> sidecar_pb2.Status:
        stub = sidecar_pb2_grpc.SidecarStub(self.channel)
        status: sidecar_pb2.Status = getattr(stub, method)(request, timeout=TIMEOUT_SECONDS)
        return status


def publish(sidecar: Sidecar, engine: str) -> sidecar_pb2.Status:
    """Stores a transaction for each fill, and waits until they are durable.

    The request follows a durable number, so it can be sent again as it is after a takeover.
    """
    # The format "f" writes 0.00000001, where str would write 1E-8.
    listing = sidecar_pb2.Listing(instrument=INSTRUMENT, tick=f"{TICK:f}")
    last = sidecar.call("List", sidecar_pb2.ListRequest(engine=engine, listings=[listing])).sequence
    request = sidecar_pb2.PublishRequest(engine=engine, after=last, durable=True)
    for sequence, (price, volume) in enumerate(FILLS, last + 1):
        trade = sidecar_pb2.Trade(trade_id=sequence, price=f"{price:f}", volume=volume, taker_side=sidecar_pb2.SIDE_BUY)
        event = sidecar_pb2.Event(instrument=INSTRUMENT, trade=trade)
        request.transactions.append(sidecar_pb2.Transaction(sequence=sequence, events=[event]))
    return sidecar.call("Publish", request)


def follow(channel: grpc.Channel) -> Iterator[feed_pb2.Trade]:
    """Yields all trades so far.

    A lasting consumer leaves out until_now, saves each transaction's position with its effects, and passes it as after.
    """
    request = feed_pb2.FollowRequest(instruments=[INSTRUMENT], types=["trade"], until_now=True)
    transactions: Iterator[feed_pb2.Transaction] = feed_pb2_grpc.FeedStub(channel).Follow(request, timeout=FEED_SECONDS)
    for transaction in transactions:
        for event in transaction.events:
            yield event.trade


def turnover(url: str, lowest: Decimal) -> Decimal:
    """Returns the value of the trades at a price or above it."""
    with psycopg.connect(url) as connection:
        query = "SELECT coalesce(sum(price * volume), 0) FROM trades WHERE instrument = %s AND price >= %s"
        [(total,)] = connection.execute(query, (INSTRUMENT, lowest))
    return Decimal(total)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--sidecar", default="127.0.0.1:7070", help="the sidecar's --listen, or both of a pair with a comma")
    parser.add_argument("--engine", default="example", help="the name of this engine")
    parser.add_argument("--sql", default="postgresql://reader@127.0.0.1:5432/countinghouse", help="the SQL server")
    arguments = parser.parse_args()
    with closing(Sidecar(arguments.sidecar.split(","))) as sidecar:
        print("durable through", publish(sidecar, arguments.engine).durable_sequence)
        for trade in follow(sidecar.channel):
            print(f"trade {trade.trade_id}: {trade.volume} at {trade.price}")
    lowest = FILLS[0][0]
    print(f"turnover from {lowest:f} on: {turnover(arguments.sql, lowest):f}")


if __name__ == "__main__":
    main()
