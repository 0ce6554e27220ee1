"""Publishes trades, follows them in the feed, and adds them up in SQL.

docs/clients/python.md says how to run it. Each run adds three trades.
"""

import argparse

import psycopg

import countinghouse as ch

FILLS = [("0.00001305", 1000), ("0.00001306", 2000), ("0.00001304", 500)]

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--sidecar", nargs="+", default=["http://127.0.0.1:7071"], help="the address for HTTP, or both of a pair")
parser.add_argument("--sql", default="postgresql://reader@127.0.0.1:7072/countinghouse", help="the SQL server")
arguments = parser.parse_args()

with ch.Writer(arguments.sidecar, engine="example") as w:
    for n, (price, quantity) in enumerate(FILLS, w.sequence + 1):
        w.publish(n, ch.Trade("SHIB/USDT", id=n, price=price, quantity=quantity, taker_side="buy"))
print("durable through", w.durable_sequence)

# A lasting consumer leaves out until_now, saves each transaction's position with its effects, and passes it as after.
for transaction in ch.follow(arguments.sidecar, types=["trade"], until_now=True):
    for event in transaction.events:
        if isinstance(event, ch.Trade):
            print(f"trade {event.id}: {event.quantity} at {event.price}")

with psycopg.connect(arguments.sql) as connection:
    [(turnover,)] = connection.execute("SELECT sum(price * quantity) FROM trades WHERE instrument = %s", ["SHIB/USDT"])
print(f"turnover: {turnover.normalize():f}")
