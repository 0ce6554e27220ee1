"""Publishes trades through a sidecar, follows them in the feed, and adds them up in SQL.

docs/clients/python.md says how to run it. Each run adds three trades.
"""

import argparse
import time
from collections.abc import Callable, Iterator
from decimal import Decimal

import grpc
import psycopg

from feedpb import feed_pb2, feed_pb2_grpc
from sidecarpb import sidecar_pb2, sidecar_pb2_grpc

INSTRUMENT = "SHIB/USDT"
TICK = Decimal("0.00000001")
FILLS = [(Decimal("0.00001305"), 1000), (Decimal("0.00001306"), 2000), (Decimal("0.00001304"), 500)]
TIMEOUT_SECONDS = 30
ATTEMPTS = 50
TEMPORARY = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED, grpc.StatusCode.RESOURCE_EXHAUSTED)


def call(method: Callable[..., sidecar_pb2.Status], request: object) -> sidecar_pb2.Status:
    """Calls the sidecar. All its calls are idempotent, so one without an answer is made again."""
    for _ in range(ATTEMPTS - 1):
        try:
            return method(request, timeout=TIMEOUT_SECONDS)
        except grpc.RpcError as error:
            if error.code() not in TEMPORARY:
                raise
            time.sleep(0.2)
    return method(request, timeout=TIMEOUT_SECONDS)


def publish(channel: grpc.Channel) -> sidecar_pb2.Status:
    """Stores a transaction for each fill, and waits until they are durable."""
    sidecar = sidecar_pb2_grpc.SidecarStub(channel)
    # The format "f" writes 0.00000001, where str would write 1E-8.
    listing = sidecar_pb2.Listing(instrument=INSTRUMENT, tick=f"{TICK:f}")
    last = call(sidecar.List, sidecar_pb2.ListRequest(listings=[listing])).sequence
    request = sidecar_pb2.PublishRequest(durable=True)
    for sequence, (price, volume) in enumerate(FILLS, last + 1):
        trade = sidecar_pb2.Trade(trade_id=sequence, price=f"{price:f}", volume=volume, taker_side=sidecar_pb2.SIDE_BUY)
        event = sidecar_pb2.Event(instrument=INSTRUMENT, trade=trade)
        request.transactions.append(sidecar_pb2.Transaction(sequence=sequence, events=[event]))
    return call(sidecar.Publish, request)


def follow(channel: grpc.Channel) -> Iterator[feed_pb2.Trade]:
    """Yields all trades so far.

    A lasting consumer leaves out until_now, saves each transaction's position with its effects, and passes it as after.
    """
    request = feed_pb2.FollowRequest(instruments=[INSTRUMENT], types=["trade"], until_now=True)
    transactions: Iterator[feed_pb2.Transaction] = feed_pb2_grpc.FeedStub(channel).Follow(request)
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
    parser.add_argument("--sidecar", default="127.0.0.1:7070", help="the sidecar's --listen")
    parser.add_argument("--sql", default="postgresql://reader@127.0.0.1:5432/countinghouse", help="the SQL server")
    arguments = parser.parse_args()
    with grpc.insecure_channel(arguments.sidecar, options=[("grpc.enable_http_proxy", 0)]) as channel:
        print("durable through", publish(channel).sequence)
        for trade in follow(channel):
            print(f"trade {trade.trade_id}: {trade.volume} at {trade.price}")
    lowest = FILLS[0][0]
    print(f"turnover from {lowest:f} on: {turnover(arguments.sql, lowest):f}")


if __name__ == "__main__":
    main()
