"""How things stand: open orders, balances, positions and depth.

An id is the digits of its number, or its text if it was given no number. A field that ends in _text is set only for an id
that was given both. What was not stated is None or empty.
"""

import base64
from collections.abc import Mapping
from dataclasses import dataclass
from decimal import Decimal
from typing import Any, Literal

from ._values import READERS, Kind, Offset, Side, TimeInForce, Trigger

OrderStatus = Literal["open", "waiting", "filled", "cancelled"]


@dataclass(frozen=True)
class OrderState:
    """How an order stands."""

    id: str
    instrument: str
    account: str
    client_order_id: str
    status: OrderStatus | None  # None if the engine has left out the insert, side, price or quantity that would tell
    side: Side | None
    price: Decimal | None
    quantity: Decimal | None  # as it was entered; after an amend, what had been filled and what the amend has left
    filled_quantity: Decimal  # with trades that were busted, because a bust gives an order nothing back
    remaining_quantity: Decimal | None
    remaining_volume: int  # lots; 0 unless remaining_quantity is a whole number of them
    average_price: Decimal | None
    time: int  # of its entry, in Unix nanoseconds
    global_seq: int  # of its entry
    queue_seq: int  # of an open order; at one price, the lowest trades first
    kind: Kind | None
    time_in_force: TimeInForce | None
    offset: Offset | None
    trigger: Trigger | None
    trigger_price: Decimal | None
    valid_until: int
    display_quantity: Decimal | None
    fields: Mapping[str, str]
    data: bytes
    id_text: str
    account_text: str
    client_order_text: str
    cluster: str  # in the common feed


@dataclass(frozen=True)
class HeldBalance:
    """What an account was last stated to have of an asset."""

    account: str
    asset: str  # empty for the currency of a cluster that has named none
    total: Decimal | None
    locked: Decimal | None
    account_text: str
    cluster: str


@dataclass(frozen=True)
class HeldPosition:
    """What an account's last update has stated for an instrument."""

    account: str
    instrument: str
    long: int | None  # lots
    short: int | None
    realised: Decimal | None
    fees: Decimal | None
    account_text: str
    cluster: str


@dataclass(frozen=True)
class Holdings:
    balances: list[HeldBalance]
    positions: list[HeldPosition]  # without those that are closed


@dataclass(frozen=True)
class DepthLevel:
    price: Decimal
    quantity: Decimal  # what its orders show
    hidden_quantity: Decimal  # what icebergs have beside that
    orders: int


@dataclass(frozen=True)
class Depth:
    """The best levels of a book, the best first."""

    bids: list[DepthLevel]
    asks: list[DepthLevel]
    cluster: str


@dataclass(frozen=True)
class Present(Holdings):
    """All that an engine needs to go on after a transaction."""

    sequence: int  # the engine's own number of that transaction
    after: str  # the feed's position after it
    orders: list[OrderState]  # the open and the waiting ones, as they queue: put each at the back of its price level


def stated(members: Mapping[str, Any], name: str) -> Decimal | None:
    return Decimal(members[name]) if members.get(name) else None


def read_order_state(o: Mapping[str, Any]) -> OrderState:
    def word(kind: str, name: str) -> Any:
        return READERS[f"{kind} | None"](o.get(name, "unspecified"))

    return OrderState(
        id=o.get("orderId", ""),
        instrument=o.get("instrument", ""),
        account=o.get("account", ""),
        client_order_id=o.get("clientOrderId", ""),
        status=o.get("status") or None,
        side=word("Side", "side"),
        price=stated(o, "price"),
        quantity=stated(o, "quantity"),
        filled_quantity=Decimal(o.get("filledQuantity") or 0),
        remaining_quantity=stated(o, "remainingQuantity"),
        remaining_volume=int(o.get("remainingVolume", 0)),
        average_price=stated(o, "averagePrice"),
        time=int(o.get("time", 0)),
        global_seq=int(o.get("globalSeq", 0)),
        queue_seq=int(o.get("queueSeq", 0)),
        kind=word("Kind", "kind"),
        time_in_force=word("TimeInForce", "timeInForce"),
        offset=word("Offset", "offset"),
        trigger=word("Trigger", "trigger"),
        trigger_price=stated(o, "triggerPrice"),
        valid_until=int(o.get("validUntil", 0)),
        display_quantity=stated(o, "displayQuantity"),
        fields=o.get("fields", {}),
        data=base64.b64decode(o.get("data", "")),
        id_text=o.get("orderText", ""),
        account_text=o.get("accountText", ""),
        client_order_text=o.get("clientOrderText", ""),
        cluster=o.get("cluster", ""),
    )


def read_balance(b: Mapping[str, Any]) -> HeldBalance:
    return HeldBalance(
        b["account"], b.get("asset", ""), stated(b, "total"), stated(b, "locked"), b.get("accountText", ""), b.get("cluster", "")
    )


def read_position(p: Mapping[str, Any]) -> HeldPosition:
    long, short = (int(p[side]) if p.get(side) else None for side in ("long", "short"))
    realised, fees = stated(p, "realised"), stated(p, "fees")
    return HeldPosition(
        p["account"], p["instrument"], long, short, realised, fees, p.get("accountText", ""), p.get("cluster", "")
    )


def read_holdings(h: Mapping[str, Any]) -> Holdings:
    return Holdings([read_balance(b) for b in h.get("balances", ())], [read_position(p) for p in h.get("positions", ())])


def read_level(level: Mapping[str, Any]) -> DepthLevel:
    hidden = Decimal(level.get("hiddenQuantity") or 0)
    return DepthLevel(Decimal(level["price"]), Decimal(level["quantity"]), hidden, int(level["orders"]))


def read_depth(d: Mapping[str, Any]) -> Depth:
    return Depth([read_level(x) for x in d.get("bids", ())], [read_level(x) for x in d.get("asks", ())], d.get("cluster", ""))


def read_present(p: Mapping[str, Any]) -> Present:
    held = read_holdings(p)
    return Present(held.balances, held.positions, int(p["sequence"]), p["after"], [read_order_state(o) for o in p["orders"]])
