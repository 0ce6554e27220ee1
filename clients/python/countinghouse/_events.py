"""The kinds of events. Event says what they share."""

from __future__ import annotations

from dataclasses import field
from typing import Any

from ._event import CLASSES, Event, event
from ._values import (
    Amount,
    AssetBalance,
    CancelReason,
    Id,
    Kind,
    Offset,
    Phase,
    RequiredAmount,
    Side,
    TimeInForce,
    Trading,
    Trigger,
)

NOT_STATED: Any = None


@event()
class _Trade(Event):
    id: Id = 0
    price: RequiredAmount
    quantity: Amount = NOT_STATED
    volume: int = 0
    taker_side: Side | None = None
    no_taker: bool = False  # as in an auction; the maker's fields are the buyer's
    taker_side_unknown: bool = False
    maker_order_id: Id = 0
    maker_account: Id = 0
    maker_fee: Amount = NOT_STATED
    maker_fee_asset: str = ""
    maker_offset: Offset | None = None
    taker_order_id: Id = 0
    taker_account: Id = 0
    taker_fee: Amount = NOT_STATED
    taker_fee_asset: str = ""
    taker_offset: Offset | None = None
    id_text: str = ""
    maker_order_text: str = ""
    maker_account_text: str = ""
    taker_order_text: str = ""
    taker_account_text: str = ""
    currency: str = field(default="", init=False)


@event("trade", id_prefix="trade")
class Trade(_Trade):
    """Needs an id, a price, and a quantity or a volume in lots.

    With both accounts it also needs taker_side, no_taker or taker_side_unknown.
    """


@event("bust", id_prefix="trade")
class Bust(_Trade):
    """Undoes the latest standing trade with its id, price and quantity, and refunds that trade's fees."""


@event()
class _Order(Event):
    id: Id = 0
    client_order_id: Id = 0
    account: Id = 0
    side: Side | None = None
    price: Amount = NOT_STATED
    quantity: Amount = NOT_STATED
    volume: int = 0
    offset: Offset | None = None
    kind: Kind | None = None
    time_in_force: TimeInForce | None = None
    trigger: Trigger | None = None
    trigger_price: Amount = NOT_STATED
    valid_until: int = 0  # yyyymmdd
    display: int = 0  # an iceberg's visible lots
    display_quantity: Amount = NOT_STATED
    id_text: str = ""
    client_order_text: str = ""
    account_text: str = ""
    frozen_margin: Amount = field(default=NOT_STATED, init=False)
    frozen_fee: Amount = field(default=NOT_STATED, init=False)
    forced: bool = field(default=False, init=False)


@event("order", id_prefix="order")
class Order(_Order):
    """An order that the engine has accepted. It needs an id and a side."""


@event("trigger", id_prefix="order")
class Triggered(_Order):
    """A stop order enters the book. Its id is enough."""


@event()
class _OfOrder(Event):
    order_id: Id = 0
    client_order_id: Id = 0
    account: Id = 0
    side: Side | None = None
    price: Amount = NOT_STATED
    quantity: Amount = NOT_STATED
    volume: int = 0
    offset: Offset | None = None
    order_text: str = ""
    client_order_text: str = ""
    account_text: str = ""


@event("amend")
class Amend(_OfOrder):
    """Has the new price, or the quantity that is left. What it does not state stays."""

    old_price: Amount = NOT_STATED
    old_quantity: Amount = NOT_STATED
    old_volume: int = 0
    kept_priority: bool = False
    frozen_margin: Amount = field(default=NOT_STATED, init=False)
    frozen_fee: Amount = field(default=NOT_STATED, init=False)


@event("cancel")
class Cancel(_OfOrder):
    """Removes its quantity from an order. Without one, it ends all that is left."""

    reason: CancelReason | None = None
    released_margin: Amount = field(default=NOT_STATED, init=False)
    released_fee: Amount = field(default=NOT_STATED, init=False)


@event("rejection")
class Rejection(_OfOrder):
    """A request that had no effect, as its sender stated it."""

    request: str = ""
    cause: str = ""
    kind: Kind | None = None
    time_in_force: TimeInForce | None = None
    trigger_price: Amount = NOT_STATED
    count: int = field(default=0, init=False)


@event()
class _OfAccount(Event):
    account: Id = 0
    account_text: str = ""


@event("account_update")
class AccountUpdate(_OfAccount):
    """An account's money after the transaction, and its position in the instrument."""

    balance: Amount = NOT_STATED
    frozen: Amount = NOT_STATED
    margin: Amount = NOT_STATED
    realised: Amount = NOT_STATED
    fees: Amount = NOT_STATED
    long: int | None = None
    short: int | None = None
    long_today: int | None = field(default=None, init=False)
    short_today: int | None = field(default=None, init=False)
    assets: tuple[AssetBalance, ...] = field(default=(), init=False)


@event("account_opened")
class AccountOpened(_OfAccount):
    """Gives an account to a participant."""

    participant: str = ""
    instrument: str = field(default="", init=False)
    currency: str = field(default="", init=False)


@event()
class _Movement(_OfAccount):
    amount: RequiredAmount
    asset: str = ""  # empty for the cluster's currency
    reference: Id = 0
    reference_text: str = ""
    balance: Amount = field(default=NOT_STATED, init=False)


@event("deposit")
class Deposit(_Movement):
    """An amount that an account has received. It states no balance: add a Balance for that."""

    instrument: str = field(default="", init=False)
    volume: int = field(default=0, init=False)


@event("withdrawal")
class Withdrawal(_Movement):
    """An amount that has left an account."""

    instrument: str = field(default="", init=False)
    volume: int = field(default=0, init=False)


@event("adjustment")
class Adjustment(_Movement):
    """Changes an account's money for a reason such as "funding". The amount is negative if the account pays."""

    reason: str = ""
    counterparty: int = field(default=0, init=False)
    trade_id: int = field(default=0, init=False)


@event("balance")
class Balance(_OfAccount):
    """What an account has of one asset after the transaction."""

    asset: str = ""
    total: Amount = NOT_STATED
    locked: Amount = NOT_STATED
    instrument: str = field(default="", init=False)


@event("other")
class Other(_OfAccount):
    """Any event that has no class here. It needs a kind, and its content goes into fields."""

    kind: str = ""
    order_id: Id = 0
    order_text: str = ""


@event("settlement")
class Settlement(Event):
    """The price at the end of a trading day, or at the expiry."""

    day: int = 0  # yyyymmdd
    price: RequiredAmount
    final: bool = False
    upper_limit: Amount = field(default=NOT_STATED, init=False)
    lower_limit: Amount = field(default=NOT_STATED, init=False)


@event("trading_state")
class TradingState(Event):
    """How an instrument trades from now on."""

    halted: bool = False
    phase: Phase | None = None
    phase_ends: int = 0  # Unix nanoseconds
    last_trading_day: int = 0  # yyyymmdd
    delisted: bool = field(default=False, init=False)


@event("delisting")
class Delisting(Event):
    """Ends an instrument."""


@event("listing")
class Listing(Event):
    """The terms of an instrument, for Writer.list."""

    tick: Amount = NOT_STATED
    base: str = ""
    quote: str = ""
    lot: Amount = NOT_STATED
    tick_value_minor_units: int = field(default=0, init=False)


@event("restriction")
class Restriction(Event):
    """Our exchange has replaced the restrictions of a participant or an account."""

    participant: str = ""
    account: int = 0
    own: Trading | None = None
    operator: Trading | None = None
    requests: int = 0
    order_lots: int = 0
    order_value: Amount = NOT_STATED
    margin: Amount = NOT_STATED


@event("countdown")
class Countdown(Event):
    """A dead man's switch on our exchange has started, changed or ended."""

    account: int = 0
    scope: str = ""
    key: int = 0
    timeout_millis: int = 0


@event("act")
class Act(Event):
    """Says who has asked our exchange for a transaction, and why."""

    author: str = ""
    credential: str = ""
    via: str = ""
    reason: str = ""


PUBLISHED = frozenset(CLASSES.values()) - {Listing, Restriction, Countdown, Act}


def check_published(e: object) -> None:
    if not isinstance(e, tuple(PUBLISHED)):
        hint = "give it to Writer.list" if isinstance(e, Listing) else "give events such as Trade, each as an argument"
        raise TypeError(f"{type(e).__name__} cannot be published: {hint}")
