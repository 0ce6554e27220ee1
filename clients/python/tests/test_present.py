"""An engine gets back its books."""

from decimal import Decimal

import pytest

import countinghouse as ch
from programs import Site


def test_an_engine_restarts_from_the_present(site: Site) -> None:
    url = site.up("--engine spot --engine futures").url
    with ch.Writer(url, engine="spot") as w:
        w.publish(1, *(ch.Order("A", id=name, account="alice", side="buy", price="1.50", quantity=5) for name in ("a", "b")))
        w.publish(2, ch.Amend("A", order_id="a", quantity=6), ch.Balance(account="alice", asset="BTC", total="0.1"))
    with ch.Writer(url, engine="futures") as w:
        w.publish(1, ch.Order("A", id=1, side="sell", price=2, quantity=3, display_quantity=1, fields={"tier": "vip"}))
        w.publish(2, ch.AccountUpdate("A", account="alice", long=4))
    with ch.Lookups(url) as lookups:
        present = lookups.present("spot")
        assert present.sequence == 2
        queue = [(o.id, o.status, o.side, o.remaining_quantity) for o in present.orders]
        assert queue == [("b", "open", "buy", Decimal(5)), ("a", "open", "buy", Decimal(6))]
        assert present.balances == [ch.HeldBalance("alice", "BTC", Decimal("0.1"), None, "", "")]
        assert not list(ch.follow(url, after=present.after, until_now=True))
        assert lookups.present("futures").orders[0].fields == {"tier": "vip"}

        held = lookups.holdings("alice")
        assert [b.cluster for b in held.balances] == ["spot"]
        assert held.positions == [ch.HeldPosition("alice", "A", 4, None, None, None, "", "futures")]
        level = ch.DepthLevel(Decimal(2), Decimal(1), Decimal(2), 1)
        assert lookups.depth("A", clusters=["futures"]) == ch.Depth([], [level], "futures")
        with pytest.raises(ch.Refused, match="name one of"):
            lookups.depth("A")
        with pytest.raises(ch.Refused, match="name one of"):
            lookups.present()
