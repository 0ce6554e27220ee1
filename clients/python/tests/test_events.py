"""Every event comes back as it was sent, from the feed and from lookups."""

import dataclasses
import pickle
import uuid
from datetime import datetime, timezone
from decimal import Decimal
from typing import Any

import pytest

import countinghouse as ch
from countinghouse._events import PUBLISHED
from programs import Site, publish, trade

WIDE = "12345678901234567890.123456789012345678"
TRADE: dict[str, Any] = {
    "id": 't "1" 沪', "price": Decimal("1.2E-7"), "quantity": 3, "taker_side": "sell",
    "maker_order_id": "o-1", "maker_account": "alice", "maker_fee": "-0.5", "maker_fee_asset": "SOL", "maker_offset": "open",
    "taker_order_id": 2**63 - 1, "taker_account": "42", "taker_fee": WIDE, "taker_fee_asset": "BNB", "taker_offset": "close",
    "taker_order_text": "beside", "fields": {"tier": "<vip>\n", "face": "😀"}, "data": b"\0\xff",
}  # fmt: skip
ORDER: dict[str, Any] = {"client_order_id": "c-1", "account": "alice", "side": "buy", "price": "0", "offset": "reduce"}
EVENTS: list[ch.Event] = [
    ch.AccountOpened(account=7, participant="acme"),
    ch.Order("A", id="o-1", quantity="5", display_quantity="1", trigger="rise", trigger_price="-2", **ORDER),
    ch.Order("L", id=3, side="sell", price="1.25", volume=9, display=2, time_in_force="gtd", valid_until=20991218),
    ch.Triggered("A", id="o-1"),
    ch.Amend("A", order_id="o-1", quantity="4", old_quantity="5", old_price="1", kept_priority=True, **ORDER),
    ch.Amend("L", order_id=3, side="sell", price="1.5", volume=8, old_volume=9),
    ch.Trade("A", **TRADE),
    ch.Bust("A", **TRADE),
    ch.Cancel("A", order_id="o-1", quantity="1", reason="self_trade", **ORDER),
    ch.Rejection("Z", request="submit", cause="funds", order_id=8, kind="market", time_in_force="fok", trigger_price=1, **ORDER),
    ch.AccountUpdate("A", account=7, balance="001.25", frozen="2.", margin=".5", realised=-4, fees="1_0", long=6, short=0),
    ch.Deposit(account="alice", asset="ETH", amount=WIDE, reference="0xabc"),
    ch.Withdrawal(account=7, account_text="seven", amount="1", reference=5),
    ch.Balance(account=7, asset="ETH", total=WIDE, locked="0.000000000000000001"),
    ch.Adjustment("A", account=7, amount="-12.5", reason="funding"),
    ch.Other("Z", kind="recall-request", account="bob", order_id="o-9", fields={"why": "late"}),
    ch.TradingState("A", halted=True, phase="auction", phase_ends=4_000_000_000_000_000_001, last_trading_day=20991218),
    ch.Settlement("A", day=20261218, price="100.013", final=True),
    ch.Delisting("A"),
]  # fmt: skip


def test_every_event_comes_back(site: Site) -> None:
    assert {type(e) for e in EVENTS} == PUBLISHED
    url, at = site.up().url, datetime(2026, 1, 2, 3, 4, 5, 678901, timezone.utc)
    listing = ch.Listing("L", tick="0.25", base="L", quote="USD", lot="0.01", fields={"strike": "7"})
    with ch.Writer(url, engine="spot") as w:
        w.list(listing)
        w.publish(5, *EVENTS, time=at, after=0)
    assert w.durable_sequence == 5
    first, *_, last = ch.follow(url, corrections=True, until_now=True)
    assert (last.sequence, last.cluster) == (5, "spot")
    assert {e.time for e in last.events} == {1_767_323_045_678_901_000}
    *followed, delisting = last.events
    for sent, got in zip([listing, *EVENTS[:-1]], first.events + followed, strict=True):
        assert type(got) is type(sent)
        stated = {f.name: value for f in dataclasses.fields(sent) if (value := getattr(sent, f.name)) not in (f.default, {})}
        assert {name: getattr(got, name) for name in stated} == stated
    assert isinstance(delisting, ch.Delisting)
    assert isinstance(followed[1], ch.Order) and (followed[1].kind, followed[1].time_in_force) == (None, None)
    triggered = followed[3]
    assert isinstance(triggered, ch.Triggered)
    assert (triggered.price, triggered.side, triggered.trigger, triggered.id_text) == (None, None, None, "o-1")
    assert pickle.loads(pickle.dumps(last)) == last

    with ch.Writer(url, engine="spot") as w:  # what was followed is equal to what is stored
        w.publish(6, followed[15])
        w.publish(6, EVENTS[15])
    with ch.Lookups(url) as lookups:
        [fill] = lookups.fills("alice").found
        assert (fill.event, fill.bust, fill.role, fill.side) == (followed[6], followed[7], "maker", "buy")
        assert [found.event for found in lookups.trades(TRADE["id"], instrument="A").found] == [followed[7], followed[6]]
        assert [found.event.type for found in lookups.order_events(3).found] == ["amend", "order"]
        assert lookups.fills(ch.text_id("alice")).found == [fill]
        assert [found.event for found in lookups.transfers(7).found] == [followed[14], followed[12]]
        assert [found.event for found in lookups.trades(instrument="A").found] == [followed[6]]
        long_ago = datetime(2001, 1, 1, tzinfo=timezone.utc)
        assert (lookups.fills("alice", since=long_ago).found, lookups.fills("alice", until=long_ago).found) == ([fill], [])
        assert lookups.fills("alice", since=long_ago.date()).found == [fill]
        [order] = lookups.order_states("alice").orders
        assert (order.id, order.status, order.filled_quantity) == ("o-1", "cancelled", Decimal(3))
        assert lookups.order_states(id="o-1").orders == lookups.order_states("alice", client_order_id="c-1").orders == [order]
        assert lookups.order_states("alice", open=True).orders == []
        assert [(o.status, o.remaining_volume) for o in lookups.order_states(id=3).orders] == [("open", 8)]


def test_a_read_until_now_leaves_out_what_comes_later(site: Site, caplog: pytest.LogCaptureFixture) -> None:
    url = site.up().url
    with ch.Writer(url, engine="spot") as w:
        publish(w, 3)
        w.flush()
        read = []
        for transaction in ch.follow(url, types=["trade"], until_now=True):
            read.append(transaction.sequence)
            assert len(read) <= 3
            w.publish(w.sequence + 1, trade(w.sequence + 1))
            w.flush()
    assert read == [1, 2, 3]
    assert "interrupted" not in caplog.text


def test_pages_and_filters(site: Site) -> None:
    url = site.up().url
    with ch.Writer(url, engine="spot") as w, ch.Lookups(url) as lookups:
        publish(w, 5)
        w.publish(6, ch.Trade("ETH-USD", id=6, price=1, quantity=1, taker_account="a,b", fields={"n": 1, "b": True, "x": None}))
        w.flush()
        first = lookups.fills("alice", limit=3)
        second = lookups.fills("alice", limit=3, before=first.next)
        assert [vars(f.event)["id"] for f in first.found + second.found] == ["t-5", "t-4", "t-3", "t-2", "t-1"]
        assert (second.next, second.trimmed, second.omission) == ("", [], "")
        with pytest.raises(ch.Refused, match="limit"):
            lookups.fills("alice", limit=1001)

        [other] = ch.follow(url, accounts=["a,b"], instruments="ETH-USD", types=["trade"], until_now=True)
        assert other.events[0].fields == {"n": "1", "b": "true"}
        w.publish(7, ch.Bust("BTC-USD", id="t-1", price="64000.5", quantity=1, taker_side="buy", taker_account="alice"))
    with pytest.raises(ch.Refused, match="corrections"):
        list(ch.follow(url, after=other.position, types=["trade"], until_now=True))
    start, *_, end = ch.follow(url, after="now", until_now=True, progress=True)
    assert (start.events, start.position) == ([], end.position)


@pytest.mark.parametrize(
    ("change", "error", "words"),
    [
        ({"price": 0.1}, TypeError, "Trade.price: the float 0.1"),
        ({"price": "NaN"}, ValueError, "Trade.price"),
        ({"price": None}, TypeError, "Trade.price"),
        ({"quantity": "1,5"}, ValueError, "Trade.quantity"),
        ({"quantity": True}, TypeError, "Trade.quantity"),
        ({"volume": 1.0}, TypeError, "Trade.volume"),
        ({"id": 2**63}, ValueError, "give it as a text"),
        ({"id": uuid.UUID(int=1)}, TypeError, "give an int or a str"),
        ({"id_text": "other"}, ValueError, "another text"),
        ({"taker_side": "BUY"}, ValueError, "none of buy, sell"),
        ({"instrument": 5}, TypeError, "Trade.instrument"),
        ({"data": "text"}, TypeError, "Trade.data"),
        ({"side": "buy"}, TypeError, "takes no side"),
    ],
)
def test_a_faulty_event_names_its_field(change: dict[str, Any], error: type[Exception], words: str) -> None:
    with pytest.raises(error, match=words):
        dataclasses.replace(trade(1), **change)


def test_amounts_are_decimals() -> None:
    made = ch.Trade("A", id=1, price="0.10", quantity=3)
    assert [repr(amount) for amount in (made.price, made.quantity, made.maker_fee)] == ["Decimal('0.10')", "Decimal('3')", "None"]
    assert made == ch.Trade("A", id=1, price=Decimal("0.1"), quantity="3")
    with pytest.raises(TypeError, match="needs its price"):
        ch.Trade("A", id=1)  # type: ignore[call-arg]


def test_an_asset_is_not_taken_for_an_instrument() -> None:
    deposit: Any = ch.Deposit  # a type checker refuses it too
    with pytest.raises(TypeError, match=r"Deposit\.instrument: this event has none"):
        deposit("ETH", account=1, amount=1)
