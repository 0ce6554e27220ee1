"""The package has every field and value of the .proto files."""

import dataclasses
import re
from typing import get_args

import pytest

import countinghouse as ch
from countinghouse._event import CLASSES
from countinghouse._events import PUBLISHED
from countinghouse._values import ENUMERATIONS
from programs import ROOT

SIDECAR, FEED = ((ROOT / f"{name}pb/{name}.proto").read_text() for name in ("sidecar", "feed"))


def messages(proto: str) -> dict[str, dict[str, str]]:
    """Returns the types of the fields of each message."""
    bodies = re.findall(r"^message (\w+) \{(\}|.*?^\})", re.sub("//.*", "", proto), re.S | re.M)
    return {name: {field: kind for kind, field in re.findall(r"([\w>]+) ([a-z_0-9]+) = \d+", body)} for name, body in bodies}


def bodies(proto: str) -> dict[str, set[str]]:
    """Returns the fields of each type of event, with those that stand beside its body."""
    known = messages(proto)
    envelope = {name for name, kind in known["Event"].items() if kind not in known}
    return {name: envelope | set(known[kind]) for name, kind in known["Event"].items() if kind in known}


def taken(cls: type[ch.Event]) -> set[str]:
    return {cls._layout.proto_names[f.name] for f in dataclasses.fields(cls) if f.init}


def test_the_constructors_take_exactly_the_fields_of_the_sidecar() -> None:
    wanted = bodies(SIDECAR)
    for name in "account_opened", "deposit", "withdrawal", "balance":  # the sidecar would drop it
        wanted[name].remove("instrument")
    wanted["account_update"] -= {"long_is_zero", "short_is_zero"}  # JSON can state a 0
    assert {cls.type: taken(cls) for cls in PUBLISHED} == wanted
    assert taken(ch.Listing) - {"data"} == set(messages(SIDECAR)["Listing"])


def test_followed_events_have_all_fields_of_the_feed() -> None:
    assert len(bodies(FEED)) >= 20
    for name, fields in bodies(FEED).items():
        is_none = {"lacks_long", "lacks_short", "lacks_today"}
        assert fields - is_none <= set(CLASSES[name]._layout.proto_names.values()), name


@pytest.mark.parametrize(
    ("proto", "message", "cls", "elsewhere"),
    [
        (SIDECAR, "Status", ch.Status, set()),
        (SIDECAR, "Backup", ch.Backup, set()),
        (FEED, "Transaction", ch.Transaction, {"more", "batch"}),
        (FEED, "Page", ch.Page, {"orders"}),
        (FEED, "Page", ch.OrderPage, {"found", "trimmed"}),
        (FEED, "Found", ch.Found, set()),
        (FEED, "Trimmed", ch.Horizon, set()),
        (FEED, "HoldingsResponse", ch.Holdings, set()),
        (FEED, "HeldBalance", ch.HeldBalance, set()),
        (FEED, "HeldPosition", ch.HeldPosition, set()),
        (FEED, "DepthResponse", ch.Depth, set()),
        (FEED, "DepthLevel", ch.DepthLevel, set()),
        (FEED, "PresentPart", ch.Present, {"cluster"}),
        (FEED, "AssetBalance", ch.AssetBalance, set()),
    ],
    ids=lambda value: getattr(value, "__name__", ""),
)
def test_answers_have_all_fields(proto: str, message: str, cls: type, elsewhere: set[str]) -> None:
    assert {f.name for f in dataclasses.fields(cls)} == set(messages(proto)[message]) - elsewhere


def test_the_other_messages_have_not_grown() -> None:
    """Give a new field to the call that uses its message, and then add it here."""
    lookup = "instrument limit before clusters since until"
    rest = "batches clusters own_positions"
    known = [
        (SIDECAR, "PublishRequest", "transactions durable after engine run author"),
        (SIDECAR, "Transaction", "sequence events time call_time"),
        (SIDECAR, "ListRequest", "listings engine after run"),
        (SIDECAR, "Refusal", "index taken cause last run"),
        (SIDECAR, "StatusRequest", "engine"),
        (FEED, "FillsRequest", f"account account_text {lookup}"),
        (FEED, "TradesRequest", f"trade_id trade_text {lookup}"),
        (FEED, "OrderEventsRequest", f"order_id order_text {lookup}"),
        (FEED, "TransfersRequest", "account account_text limit before clusters since until"),
        (FEED, "FollowRequest", f"after instruments accounts types until_now corrections account_texts {rest}"),
        (FEED, "PositionError", "reason resume lake cluster"),
        (FEED, "Absent", "clusters"),
        (FEED, "Absence", "cluster reason"),
    ]
    for proto, message, fields in known:
        assert list(messages(proto)[message]) == fields.split()


def test_enumerations_have_all_values() -> None:
    for proto in SIDECAR, FEED:
        for body in re.findall(r"enum \w+ \{(.*?)\}", proto, re.S):
            unspecified, *values = re.findall(r"(\w+) = \d+", body)
            prefix = unspecified.removesuffix("UNSPECIFIED")
            assert [prefix + name.upper() for name in get_args(ENUMERATIONS[prefix][1])] == values
