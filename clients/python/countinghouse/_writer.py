"""Turns an engine's calls into parts for the sender."""

import os
import weakref
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from datetime import datetime, timedelta, timezone
from threading import get_ident
from time import time_ns
from types import TracebackType
from typing import SupportsIndex

from ._batch import Batch
from ._event import Event, write
from ._events import PUBLISHED, Listing, check_published
from ._http import Addresses, Directory, Servers
from ._queue import KEEPING_BYTES, Kind, Outcome, Part
from ._sender import Sender
from ._sidecar import Status
from ._values import NUMBER_MAX, to_integer

BUFFER_BYTES = 64 << 20
EPOCH = datetime.fromtimestamp(0, timezone.utc)
OWN, CHOSEN = Kind.OWN, Kind.CHOSEN


class Writer:
    """Stores the transactions of your engine through a sidecar or "countinghouse up". Any thread may use it, and a forked child.

    address is http://HOST:PORT or https://HOST:PORT, or a list of both sidecars of a pair. For https, key defaults to the
    variable COUNTINGHOUSE_KEY. tls_dir has tls.crt, tls.key and ca.crt, for a sidecar that asks for a certificate.

    The writer keeps each transaction until it is durable, and publishing waits while that takes more than buffer_bytes.
    It sends again after each failure that may pass, and logs a warning. A call gives up after timeout seconds without
    progress; math.inf is for ever. A program that ends without close waits as long until all is durable.

    After WentBack, Fenced or Denied the writer has stopped, and each later call raises that error. Then open a new writer,
    and go on after its sequence.
    """

    def __init__(
        self,
        address: Addresses,
        *,
        engine: str = "",
        key: str | None = None,
        tls_dir: Directory | None = None,
        buffer_bytes: int = BUFFER_BYTES,
        timeout: float = 60,
    ) -> None:
        if buffer_bytes <= 0 or not timeout > 0:
            raise ValueError("buffer_bytes and timeout must be above 0")
        self._sender = Sender(Servers(address, key, tls_dir), engine, buffer_bytes, timeout)
        self._batches = ContextVar[Batch | None]("batch", default=None)
        writers.add(self)

    @property
    def sequence(self) -> int:
        """The number of the last published transaction, 0 for none. In a new writer it is durable: go on after it."""
        batch, head = self._batch(), self._sender.queue.head
        return batch.part.last_after(head) if batch and batch.part else head

    @property
    def durable_sequence(self) -> int:
        """The number of the last durable transaction. The engine may drop its input up to there."""
        return self._sender.queue.durable

    def publish(
        self,
        sequence: SupportsIndex | Event | None,
        /,
        *events: Event,
        time: SupportsIndex | datetime | None = None,
        after: SupportsIndex | None = None,
        durable: bool = False,
    ) -> None:
        """Takes the events as one transaction, and returns when the sidecar has it. Concurrent callers share a request.

        Leave the sequence number out, and the writer takes the next one. Your own numbers rise from 1 on, and may have gaps.
        A transaction whose number is not new is compared with the stored one. after is the number before it, which a
        writer's first call must give if it skips any.

        time is in Unix nanoseconds, or has a zone. By default it is that of this call. With durable, the call returns
        only when the transaction is durable.

        After Refused, BufferFull, a TypeError or a ValueError, the transaction is not stored, and the writer goes on.
        After InDoubt, the writer keeps trying to store it.
        """
        if type(sequence) is int:
            number = sequence
        elif sequence is None:
            number = None
        elif hasattr(sequence, "__index__"):
            number = to_integer(sequence)
        else:
            number, events = None, (sequence, *events)
        if number is not None and not 0 < number <= NUMBER_MAX:
            raise ValueError(f"sequence {number}: use numbers from 1 to 2^63-1")
        follows = None
        try:
            if after is not None:
                follows = predecessor(after, number)
            if not events:
                raise ValueError("the transaction has no events: add one, or skip the number")
            for event in events:
                if type(event) not in PUBLISHED:
                    check_published(event)
            written = write(events[0]) if len(events) == 1 else ",".join(map(write, events))
            if number is None:  # its time is compared, which tells it from an equal transaction of another process
                kind, text = CHOSEN, f'"time":{time_ns() if time is None else nanoseconds(time)},"events":[{written}]}}'
            elif time is None:
                kind, text = OWN, f'{{"sequence":{number},"callTime":{time_ns()},"events":[{written}]}}'
            else:
                kind, text = OWN, f'{{"sequence":{number},"time":{nanoseconds(time)},"events":[{written}]}}'
        except (TypeError, ValueError):
            if number:
                self._sender.skip(number, follows)
            raise
        batch = self._batches.get()
        if batch is None or batch.thread != get_ident():  # as in _batch, whose call a fast loop would feel
            part = Part(kind, Outcome(), [text], [number] if number else [], len(text) + KEEPING_BYTES)
            self._sender.store(part, follows, durable)
        elif durable:
            raise ValueError("a call in a batch does not wait: leave durable out, and call flush")
        else:
            batch.add(kind, number, text, follows)

    @contextmanager
    def batch(self) -> Iterator[None]:
        """Lets this thread's calls of publish return at once, and sends them in large requests.

        The sidecar has them all when the block ends, also if it ends with an exception. If some are refused, the others are
        stored, and the end of the block raises Refused. But after a Conflict over your own number, no later one is stored.
        """
        if self._batch():
            yield
            return
        batch = Batch(self._sender)
        self._batches.set(batch)
        try:
            yield
        finally:
            batch.thread = None
            self._batches.set(None)
            if batch.sender is self._sender:  # or a child has left its parent's block
                batch.end()

    def list(self, *listings: Listing) -> None:
        """States the terms of instruments after the last published transaction, and waits until that is durable."""
        if not all(isinstance(listing, Listing) for listing in listings):
            raise TypeError("give Listings, each as an argument")
        text = ",".join(map(write, listings))
        self._hand_over()
        self._sender.store_listings(Part(Kind.LISTINGS, Outcome(), [text], [], len(text) + KEEPING_BYTES))

    def flush(self) -> None:
        """Waits until all that was published is durable. After Unavailable, the writer keeps trying."""
        self._hand_over()
        self._sender.flush()

    def status(self) -> Status:
        """Asks the sidecar, for example how far the backup is."""
        self._sender.check_open()
        return self._sender.sidecar.status(self._sender.timeout)

    def close(self) -> None:
        """Waits until all that was published is durable, and stops. If it raises, some transactions may not be stored."""
        try:
            self._hand_over()
        finally:
            self._sender.close()

    def __enter__(self) -> "Writer":
        return self

    def __exit__(self, kind: object, raised: BaseException | None, traceback: TracebackType | None) -> None:
        try:
            self.close()
        except Exception as error:
            if error is not raised:
                raise
            error.__traceback__ = traceback

    def __repr__(self) -> str:
        return f"<Writer of {self._sender.sidecar.engine!r}, at {self.sequence}, durable through {self.durable_sequence}>"

    def _batch(self) -> Batch | None:
        """A thread or a task may have inherited its context from a block that is not its own, or has ended."""
        batch = self._batches.get()
        return batch if batch and batch.thread == get_ident() else None

    def _hand_over(self) -> None:
        batch = self._batch()
        if batch:
            batch.hand_over()

    def _begin_in_child(self) -> None:
        self._sender = self._sender.forked()
        self._batches = ContextVar("batch", default=None)


def predecessor(after: SupportsIndex, number: int | None) -> int:
    follows = to_integer(after)
    if number is None or not 0 <= follows < number:
        raise ValueError(f"after={follows} needs a higher sequence number of your own")
    return follows


def nanoseconds(time: SupportsIndex | datetime) -> int:
    if not isinstance(time, datetime):
        if not hasattr(time, "__index__"):
            raise TypeError(f"a {type(time).__name__} is no time: give Unix nanoseconds as an int, or a datetime with a zone")
        stamp = to_integer(time)
    elif time.utcoffset() is None:
        raise ValueError(f"the time {time} has no zone")
    else:
        stamp = (time - EPOCH) // timedelta(microseconds=1) * 1000 + getattr(time, "nanosecond", 0)  # as pandas has it
    if not 0 < stamp <= NUMBER_MAX:
        raise ValueError(f"the time {time} is not between 1970 and 2262")
    return stamp


writers = weakref.WeakSet[Writer]()


def begin_in_child() -> None:
    for writer in writers:
        writer._begin_in_child()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=begin_in_child)
