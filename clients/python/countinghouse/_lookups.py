"""Finds fills, trades and the events of orders by an id."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from ._errors import Unavailable
from ._event import Event, read_event
from ._feed import joined
from ._http import Addresses, Directory, Servers
from ._present import Depth, Holdings, Present, read_depth, read_holdings, read_present
from ._values import READERS, Id, Role, Side, to_integer

ANSWER_SECONDS = 20  # a live server gives up before that


@dataclass(frozen=True)
class Found:
    """An event that a lookup has found."""

    event: Event
    role: Role | None  # in a trade of an account or an order: which fields are theirs
    side: Side | None  # and whether they bought or sold
    bust: Event | None  # None if the trade stands
    bust_is_doubtful: bool  # the bust may mean a trimmed trade with the same id; only SQL can tell
    cluster: str  # in the common feed


@dataclass(frozen=True)
class Horizon:
    """An answer is whole after this global sequence number and this time. SQL has the earlier events."""

    global_seq: int
    time: int
    lake: str
    cluster: str


@dataclass(frozen=True)
class Page:
    """A part of an answer, the newest event first. Nothing was found only if all four fields are empty."""

    found: list[Found]
    next: str  # pass it as before for the older events
    trimmed: list[Horizon]  # set if the page may lack events that only the lake has
    omission: str  # tells a person what else it may lack


class Lookups:
    """Any thread may use it. Keep it for all calls. address, key and tls_dir are as in Writer.

    An answer has all that was durable when the call began. A call asks each server at most once, and then raises Unavailable.
    Where the engine has given both a number and a text for an id, either finds it, or the text is refused.
    limit goes up to 1,000.
    """

    def __init__(self, address: Addresses, *, key: str | None = None, tls_dir: Directory | None = None) -> None:
        self._servers = Servers(address, key, tls_dir)

    def fills(
        self, account: Id, *, instrument: str = "", limit: int = 50, before: str = "", clusters: Iterable[str] = ()
    ) -> Page:
        """Finds the trades of an account. A trade with itself is found once for each side."""
        return self._find("/v1/fills", keyed(account, "account", "accountText"), instrument, limit, before, clusters)

    def trades(self, id: Id, *, instrument: str = "", limit: int = 50, before: str = "", clusters: Iterable[str] = ()) -> Page:
        """Finds the trades with an id, which may repeat."""
        return self._find("/v1/trades", keyed(id, "tradeId", "tradeText"), instrument, limit, before, clusters)

    def order_events(
        self, id: Id, *, instrument: str = "", limit: int = 50, before: str = "", clusters: Iterable[str] = ()
    ) -> Page:
        """Finds all events that name an order, including its trades and rejections."""
        return self._find("/v1/order-events", keyed(id, "orderId", "orderText"), instrument, limit, before, clusters)

    def holdings(self, account: Id, *, clusters: Iterable[str] = ()) -> Holdings:
        """Returns the balances and positions that were last stated for an account."""
        query = {"account": account if isinstance(account, str) else to_integer(account)}
        return read_holdings(self._ask("/v1/holdings", query | selecting(clusters)))

    def depth(self, instrument: str, *, limit: int = 50, clusters: Iterable[str] = ()) -> Depth:
        """Returns up to 5,000 levels of each side of a book. It is not for traders."""
        return read_depth(self._ask("/v1/depth", {"instrument": instrument, "limit": limit} | selecting(clusters)))

    def present(self, cluster: str = "") -> Present:
        """Returns all open orders, balances and positions. Name the cluster if the common feed has several.

        It has only durable transactions. So an engine that restarts calls Writer.flush first.
        """
        return read_present(self._ask("/v1/present", selecting([cluster] if cluster else [])))

    def close(self) -> None:
        self._servers.close()

    def __enter__(self) -> "Lookups":
        return self

    def __exit__(self, *raised: object) -> None:
        self.close()

    def _find(self, path: str, id: dict[str, object], instrument: str, limit: int, before: str, clusters: Iterable[str]) -> Page:
        """Skips the pages that say nothing."""
        options = {"instrument": instrument, "limit": limit, "clusters": joined("clusters", clusters)}
        query = id | {name: value for name, value in options.items() if value}
        while True:
            page = read_page(self._ask(path, query | {"before": before or ""}))
            says_something = page.found or page.trimmed or page.omission
            if says_something or not page.next:
                return page
            before = page.next

    def _ask(self, path: str, query: Mapping[str, object]) -> dict[str, Any]:
        failures = []
        for _ in self._servers.addresses:
            try:
                return self._servers.call(path, query, None, ANSWER_SECONDS)
            except Unavailable as failure:
                failures.append(str(failure))
        raise Unavailable("; ".join(failures))


def selecting(clusters: Iterable[str]) -> dict[str, object]:
    names = joined("clusters", clusters)
    return {"clusters": names} if names else {}


def keyed(id: Id, number_name: str, text_name: str) -> dict[str, object]:
    return {text_name: id} if isinstance(id, str) else {number_name: to_integer(id)}


def read_page(page: Mapping[str, Any]) -> Page:
    found = [
        Found(
            event=read_event(f["event"]),
            role=READERS["Role | None"](f.get("role", "unspecified")),
            side=READERS["Side | None"](f.get("side", "unspecified")),
            bust=read_event(f["bust"]) if f.get("bust") else None,
            bust_is_doubtful=f.get("bustIsDoubtful", False),
            cluster=f.get("cluster", ""),
        )
        for f in page.get("found", ())
    ]
    trimmed = [
        Horizon(int(t.get("globalSeq", 0)), int(t.get("time", 0)), t.get("lake", ""), t.get("cluster", ""))
        for t in page.get("trimmed", ())
    ]
    return Page(found, page.get("next", ""), trimmed, page.get("omission", ""))
