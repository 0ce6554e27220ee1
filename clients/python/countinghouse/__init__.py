"""Publishes the transactions of your own matching engine to Countinghouse, follows them, and looks them up.

Begin with Writer, follow and Lookups.
"""

from ._errors import (
    BufferFull,
    Conflict,
    Denied,
    Error,
    Fenced,
    Hole,
    InDoubt,
    NotCompared,
    PositionError,
    Refused,
    Rewritten,
    Trimmed,
    Unavailable,
    Unsupported,
    WentBack,
)
from ._event import Event
from ._events import (
    AccountOpened,
    AccountUpdate,
    Act,
    Adjustment,
    Amend,
    Balance,
    Bust,
    Cancel,
    Countdown,
    Delisting,
    Deposit,
    Listing,
    Order,
    Other,
    Rejection,
    Restriction,
    Settlement,
    Trade,
    TradingState,
    Triggered,
    Withdrawal,
)
from ._feed import Feed, Transaction, follow
from ._lookups import Found, Horizon, Lookups, OrderPage, Page
from ._present import Depth, DepthLevel, HeldBalance, HeldPosition, Holdings, OrderState, OrderStatus, Present
from ._sidecar import Backup, Status
from ._values import AssetBalance, CancelReason, Id, Kind, Offset, Phase, Role, Side, TimeInForce, Trading, Trigger, text_id
from ._writer import Writer

__all__ = [
    "AccountOpened", "AccountUpdate", "Act", "Adjustment", "Amend", "AssetBalance", "Backup", "Balance", "BufferFull", "Bust",
    "Cancel", "CancelReason", "Conflict", "Countdown", "Delisting", "Denied", "Deposit", "Depth", "DepthLevel", "Error",
    "Event", "Feed", "Fenced", "Found", "HeldBalance", "HeldPosition", "Holdings", "Hole", "Horizon", "Id", "InDoubt", "Kind",
    "Listing", "Lookups", "NotCompared", "Offset", "Order", "OrderPage", "OrderState", "OrderStatus", "Other", "Page",
    "Phase", "PositionError", "Present", "Refused", "Rejection", "Restriction", "Rewritten", "Role", "Settlement", "Side",
    "Status", "TimeInForce", "Trade", "Trading", "TradingState", "Transaction", "Trigger", "Triggered", "Trimmed",
    "Unavailable", "Unsupported", "WentBack", "Withdrawal", "Writer", "follow", "text_id",
]  # fmt: skip
