"""Follows the feed's server-sent events through failures."""

import json
import math
import threading
from collections.abc import Generator, Iterable, Iterator, Mapping
from contextlib import closing
from dataclasses import dataclass
from datetime import date, datetime
from typing import Any, TypeAlias

from urllib3 import HTTPResponse

from ._errors import Error, PositionError, Refused, Unavailable, Unsupported
from ._event import Event, read, read_event
from ._events import Act
from ._http import Address, Addresses, Directory, Hangup, Outage, Servers, error_of, log
from ._values import Id, text_id, to_integer

SILENCE_SECONDS = 25  # a live server sends a message, or gives up on storage, before that
COMPARE_SECONDS = 3
UNTIL_NOW_SECONDS = 60
INCOMPLETE = "the feed is incomplete"  # begins the error of a common feed that has waited in vain for a cluster

Moment = date | int | str | None


@dataclass(frozen=True)
class Transaction:
    """The selected events of one request to the engine. feed.proto explains the fields."""

    position: str  # store it together with the effects of the events, and follow after it
    events: list[Event]
    sequence: int  # the engine's own number
    cluster: str  # in the common feed
    act: Act | None
    absent: dict[str, str]  # the clusters that the common feed cannot read, and why; only without events


Stream: TypeAlias = Generator[Transaction, None, None]


class Feed(Iterator[Transaction]):
    """What follow returns. Any thread may close it, and the reader's loop then ends."""

    def __init__(self, stream: Stream, hangup: Hangup) -> None:
        self._stream, self._hangup = stream, hangup
        self._reading = threading.Lock()  # a generator cannot be closed while it runs

    def __next__(self) -> Transaction:
        with self._reading:
            if not self._hangup.is_asked.is_set():
                transaction = next(self._stream)
                if not self._hangup.is_asked.is_set():
                    return transaction
            self._stream.close()
        raise StopIteration

    def close(self) -> None:
        self._hangup.ask()
        if self._reading.acquire(blocking=False):
            try:
                self._stream.close()
            finally:
                self._reading.release()

    def __enter__(self) -> "Feed":
        return self

    def __exit__(self, *raised: object) -> None:
        self.close()


def follow(
    address: Addresses,
    *,
    after: str | int | datetime | None = None,
    instruments: Iterable[str] = (),
    accounts: Iterable[Id] = (),
    types: Iterable[str] = (),
    clusters: Iterable[str] = (),
    corrections: bool = False,
    until_now: bool = False,
    progress: bool = False,
    key: str | None = None,
    tls_dir: Directory | None = None,
    timeout: float | None = None,
) -> Feed:
    """Yields final transactions in order, each once. address, key and tls_dir are as in Writer.

    after is a position, a global sequence number, a time, "oldest" or "now"; by default the feed is read from its beginning.
    An event must pass all filters, and an empty filter passes everything.

    corrections says that you handle busts and adjustments. Otherwise Refused is raised before one that concerns you.
    progress adds transactions without events. Store their positions too if the filters seldom pass anything.

    After a failure it logs a warning and resumes, at the next address. It raises Unavailable after timeout seconds without
    progress: by default 60 with until_now, and otherwise never. Trimmed and Rewritten mean that the position no longer works.
    """
    ids = accounts if isinstance(accounts, Iterable) and not isinstance(accounts, str) else [accounts]
    lists = {
        "instruments": joined("instruments", instruments),
        "accounts": ",".join(str(text_id(a) if isinstance(a, str) else to_integer(a)) for a in ids),
        "types": joined("types", types),
        "clusters": joined("clusters", clusters),
    }
    query = {name: value for name, value in (lists | {"corrections": corrections, "untilNow": until_now}).items() if value}
    if timeout is None:
        timeout = UNTIL_NOW_SECONDS if until_now else math.inf
    hangup = Hangup()
    return Feed(resume(Servers(address, key, tls_dir), query, moment("after", after), progress, timeout, hangup), hangup)


def joined(name: str, values: Iterable[str]) -> str:
    texts = [values] if isinstance(values, str) else list(values)
    for text in texts:
        if not text or "," in text:
            raise ValueError(f"{name}: {text!r}: a filter takes no empty name, and none with a comma")
    return ",".join(texts)


def moment(name: str, given: Moment) -> str:
    """Returns the value of a parameter that takes a time, a number or a text."""
    if isinstance(given, datetime) and given.utcoffset() is None:
        raise ValueError(f"{name}: the time {given} has no zone")
    if isinstance(given, date):
        return given.isoformat()
    if given is None or isinstance(given, str):
        return given or ""
    return str(to_integer(given))


def resume(servers: Servers, query: Mapping[str, object], after: str, progress: bool, timeout: float, hangup: Hangup) -> Stream:
    outage, absent = Outage("the feed"), dict[str, str]()
    are_compared = len(servers.addresses) == 1
    while not hangup.is_asked.is_set():
        are_compared = are_compared or compare(servers, query, hangup)
        address, seconds = servers.present, min(SILENCE_SECONDS, timeout + 5)
        try:
            with closing(receive(servers, address, {**query, "after": after}, seconds, hangup)) as stream:
                for count, transaction in enumerate(stream):
                    if count > 0:  # even a server without storage may send the first message
                        outage.end()
                    after = transaction.position
                    if not transaction.events:
                        for cluster in transaction.absent.keys() - absent.keys():
                            log.warning("countinghouse: the feed goes on without %s: %s", cluster, transaction.absent[cluster])
                        absent = transaction.absent
                    if transaction.events or progress:
                        yield transaction
            return
        except Unavailable as failure:
            if hangup.is_asked.is_set():
                return
            if str(failure).startswith(INCOMPLETE):  # another attempt would move "now"
                raise
            servers.leave(address)
            hangup.is_asked.wait(outage.note(failure, timeout))


def receive(servers: Servers, address: Address, query: Mapping[str, object], seconds: float, hangup: Hangup) -> Stream:
    """Makes one call. It returns only at the end of a read with untilNow."""
    has_ended = False
    with servers.stream(address, "/v1/feed", query, seconds, hangup) as response:
        if not response.headers.get("Content-Type", "").startswith("text/event-stream"):
            raise Unsupported(f"{address.url} serves no feed: check the address")
        for name, data in messages_in(response):
            if name == b"error":
                raise error_of(json.loads(data))
            if name in (b"", b"position"):
                transaction = read_transaction(json.loads(data))
                has_ended = bool(response.chunked) or not transaction.events  # a cut in chunks raises an error
                yield transaction
    if not (has_ended and query.get("untilNow")):
        raise Unavailable(f"{address.url} has stopped sending")


def messages_in(response: HTTPResponse) -> Iterator[tuple[bytes, bytes]]:
    """Yields the name and the data of each whole event. Unlike readline, read1 raises an error if the stream is cut."""
    unread = bytearray()
    while chunk := response.read1(1 << 16):
        searched = max(len(unread) - 1, 0)
        unread += chunk
        end = unread.rfind(b"\n\n", searched)
        if end < 0:
            continue
        whole = bytes(unread[:end])
        del unread[: end + 2]
        for message in whole.split(b"\n\n"):
            lines = dict(line.partition(b": ")[::2] for line in message.split(b"\n"))
            if b"data" in lines:
                yield lines.get(b"event", b""), lines[b"data"]


def read_transaction(t: Mapping[str, Any]) -> Transaction:
    return Transaction(
        position=t["position"],
        events=[read_event(event) for event in t.get("events", ())],
        sequence=int(t.get("sequence", 0)),
        cluster=t.get("cluster", ""),
        act=read(Act, t["act"]) if t.get("act") else None,
        absent={a["cluster"]: a["reason"] for a in t.get("absent", {}).get("clusters", ())},
    )


def compare(servers: Servers, query: Mapping[str, object], hangup: Hangup) -> bool:
    """Raises Refused if two servers refuse each other's position. It returns whether any server has answered.

    One refusal proves nothing, because a replica may lag.
    """
    selection = {"clusters": query["clusters"]} if "clusters" in query else {}

    def ask(address: Address, after: str) -> str | Error:
        try:
            with closing(receive(servers, address, {**selection, "after": after}, COMPARE_SECONDS, hangup)) as stream:
                return next(stream).position
        except Error as error:
            return error

    def is_foreign(address: Address, position: str) -> bool:
        answer = ask(address, position)
        return not answer.resume if isinstance(answer, PositionError) else isinstance(answer, Refused)

    ends = [(address, end) for address in servers.addresses if isinstance(end := ask(address, "now"), str)]
    if not ends:
        return False
    (first, first_end), *others = ends
    for other, other_end in others:
        is_one_common = (":" in first_end) != (":" in other_end)
        if is_one_common or (is_foreign(first, other_end) and is_foreign(other, first_end)):
            raise Refused(f"{first.url} and {other.url} have the feeds of different clusters: name servers of one feed")
    servers.present = first
    return True
