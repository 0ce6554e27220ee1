"""The types of the events' fields, and how each is written to JSON and read from it."""

import base64
import hashlib
import operator
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from decimal import Decimal, InvalidOperation
from json.encoder import encode_basestring_ascii as quote
from typing import TYPE_CHECKING, Any, Generic, Literal, TypeAlias, TypeVar, get_args

Side = Literal["buy", "sell"]
Offset = Literal["open", "close", "close_today", "close_any", "net", "reduce", "close_position"]
Kind = Literal["limit", "market", "post_only"]
TimeInForce = Literal["gfd", "ioc", "fok", "gtc", "gtd"]
Trigger = Literal["rise", "fall"]
Phase = Literal["continuous", "auction", "match", "closed"]
Trading = Literal["allowed", "closing_only", "stopped"]
Role = Literal["maker", "taker"]
CancelReason = Literal[
    "user", "ioc", "fok", "end_of_day", "own", "funds", "position", "position_limit", "self_trade", "would_trade", "limits",
    "book_full", "backlog", "carried", "stopped", "participant_limit", "reduce_only", "countdown", "operator",
]  # fmt: skip

Id: TypeAlias = int | str

if TYPE_CHECKING:
    Held = TypeVar("Held")
    Taken = TypeVar("Taken")

    class Converted(Generic[Held, Taken]):
        """Tells a type checker that a constructor takes more types than the attribute then has."""

        def __get__(self, instance: object, owner: object) -> Held: ...
        def __set__(self, instance: object, value: Taken) -> None: ...

    Amount: TypeAlias = Converted[Decimal | None, Decimal | str | int | None]
    RequiredAmount: TypeAlias = Converted[Decimal, Decimal | str | int]
    Fields: TypeAlias = Converted[Mapping[str, str], Mapping[str, str | int | bool | Decimal | None]]
else:
    Amount = Decimal | None
    RequiredAmount = Decimal
    Fields = Mapping[str, str]

NUMBER_MAX = 2**63 - 1


def text_id(text: str) -> int:
    """Returns the number that stands for a textual id in the feed and in SQL."""
    is_plain_number = len(text) <= 19 and text.isascii() and text.isdigit() and text[0] != "0"
    if is_plain_number and int(text) <= NUMBER_MAX:
        return int(text)
    return max(int.from_bytes(hashlib.sha256(text.encode()).digest()[:8], "big") >> 1, 1)


def plain(value: Any) -> Any:
    """Returns Python's own value for a boolean or a number of numpy, and any other value as it is."""
    kind = getattr(getattr(value, "dtype", None), "kind", None)
    return value.item() if kind in ("b", "i", "u", "f") and value.shape == () else value


def to_decimal(value: object) -> Decimal:
    if isinstance(value, (str, Decimal)):
        try:
            amount = Decimal(value)
        except InvalidOperation:
            raise ValueError(f"{value!r} is no decimal") from None
        if not amount.is_finite():
            raise ValueError(f"{value!r} is no decimal")
        return amount
    if isinstance(plain(value), float):
        raise TypeError(f"the float {value!r} is not exact: give a Decimal, a str or an int")
    return Decimal(to_integer(value))


def to_integer(value: Any) -> int:
    if isinstance(value, bool):
        raise TypeError(f"{value} is no number")
    return operator.index(value)


def write_integer(value: object) -> str:
    number = to_integer(value)
    if abs(number) > NUMBER_MAX:
        raise ValueError(f"{number} is beyond 2^63-1")
    return str(number)


def write_id(value: object) -> str:
    if not hasattr(value, "__index__"):
        raise TypeError(f"a {type(value).__name__} is no id: give an int or a str")
    number = to_integer(value)
    if not 0 <= number <= NUMBER_MAX:
        raise ValueError(f"{number} is not from 1 to 2^63-1: give it as a text")
    return str(number)


def write_bool(value: object) -> str:
    if not isinstance(plain(value), bool):
        raise TypeError(f"{value!r} is no bool")
    return "true" if value else "false"


def write_data(value: bytes) -> str:
    return f'"{base64.b64encode(value).decode()}"'


def write_fields(fields: Mapping[str, object]) -> str:
    pairs = ""
    for key, value in fields.items():
        if isinstance(value, str):
            pairs += f",{quote(key)}:{quote(value)}"
        elif isinstance(plain(value), bool):
            pairs += f",{quote(key)}:{write_bool(value)}"
        elif isinstance(plain(value), (int, float, Decimal)):
            pairs += f',{quote(key)}:"{to_decimal(value):f}"'
        elif value is not None:
            raise TypeError(f"{key!r} is a {type(value).__name__}: give a str, an int, a Decimal or a bool")
    return f"{{{pairs[1:]}}}"


class Names(dict[str, str]):
    """The JSON of an enumeration's values."""

    def __missing__(self, value: object) -> str:
        raise ValueError(f"{value!r} is none of {', '.join(self)}")


def name_reader(prefix: str) -> Callable[[object], str | None]:
    """A value that a later release has added is read as its name in lower case."""

    def read(value: object) -> str | None:
        name = str(value).removeprefix(prefix).lower()
        return None if name == "unspecified" else name

    return read


@dataclass(frozen=True)
class AssetBalance:
    """What an account has of one asset, in an AccountUpdate of our exchange."""

    asset: str
    balance: Decimal
    locked: Decimal


def read_assets(assets: list[dict[str, str]]) -> tuple[AssetBalance, ...]:
    return tuple(AssetBalance(a["asset"], Decimal(a["balance"]), Decimal(a.get("locked") or 0)) for a in assets)


# By the prefix that their values have in the protocols.
ENUMERATIONS: dict[str, tuple[str, object]] = {
    "SIDE_": ("Side | None", Side),
    "OFFSET_": ("Offset | None", Offset),
    "KIND_": ("Kind | None", Kind),
    "TIME_IN_FORCE_": ("TimeInForce | None", TimeInForce),
    "TRIGGER_": ("Trigger | None", Trigger),
    "PHASE_": ("Phase | None", Phase),
    "TRADING_": ("Trading | None", Trading),
    "ROLE_": ("Role | None", Role),
    "CANCEL_REASON_": ("CancelReason | None", CancelReason),
}

# Both are by the annotation of a field.
WRITERS: dict[str, Callable[[Any], str]] = {
    "str": quote,
    "int": write_integer,
    "int | None": write_integer,
    "bool": write_bool,
}
READERS: dict[str, Callable[[Any], Any]] = {
    "str": str,
    "int": int,
    "int | None": int,
    "Id": int,
    "bool": bool,
    "bytes": base64.b64decode,
    "Amount": str,  # see LazyDecimal
    "RequiredAmount": str,
    "Fields": dict,
    "tuple[AssetBalance, ...]": read_assets,
}
for prefix, (annotation, names) in ENUMERATIONS.items():
    WRITERS[annotation] = Names({name: quote(name) for name in get_args(names)}).__getitem__
    READERS[annotation] = name_reader(prefix)
