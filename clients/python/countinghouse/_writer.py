"""Keeps an engine's transactions until they are durable. A thread sends them, one request at a time."""

import atexit
import math
import os
import re
import threading
from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from datetime import datetime, timedelta, timezone
from time import monotonic, time_ns
from types import TracebackType

from ._errors import BufferFull, Conflict, Error, Refused, Unavailable
from ._event import Event, write
from ._events import PUBLISHED, Listing, check_published
from ._http import WARN_EVERY_SECONDS, Addresses, Directory, Servers, log
from ._sidecar import Sidecar, Status
from ._values import NUMBER_MAX, to_integer

BUFFER_BYTES = 64 << 20
REQUEST_BYTES_MAX = 2 << 20  # a larger transaction goes alone
KEEPING_BYTES = 96  # what Python needs for a transaction beside its JSON
EPOCH = datetime.fromtimestamp(0, timezone.utc)
OWN_TIME = re.compile(r'^\{"time":\d+,')  # a time that the caller has given stands after the number


@dataclass(slots=True)
class Request:
    """Transactions that follow each other, or the listings of one call."""

    after: int
    transactions: dict[int, str] = field(default_factory=dict)  # the JSON of each, by its number
    listings: str = ""
    size: int = 0
    is_answered: bool = False
    refusal: Refused | None = None  # of listings


class Writer:
    """Stores the transactions of your engine through a sidecar or "countinghouse up". Any thread may use it.

    address is http://HOST:PORT or https://HOST:PORT, or a list of both sidecars of a pair. For https, key defaults to the
    variable COUNTINGHOUSE_KEY. tls_dir has tls.crt, tls.key and ca.crt, for a sidecar that asks for a certificate.

    The writer sends again after each failure that may pass, and logs a warning. A call that must wait raises Unavailable
    after timeout seconds without progress; math.inf is for ever. Any other failure stops the writer, and each later call
    raises it. Then open a new writer, and go on after its sequence.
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
        self._buffer_bytes, self._timeout = buffer_bytes, timeout
        self._failure: BaseException | None = None
        self._sidecar = Sidecar(Servers(address, key, tls_dir), engine, is_stopped=lambda: self._failure is not None)
        try:
            stored = self._sidecar.open(timeout)
        except BaseException:
            self._sidecar.servers.close()
            raise

        self._lock = threading.RLock()  # guards _failure and all below, but only the thread changes _durable
        self._changed = threading.Condition(self._lock)
        # Invariant: _durable ≤ _sequence, and _kept has all transactions between them, in the order of their calls.
        self._sequence = self._durable = stored
        self._kept: deque[Request] = deque()
        self._filling: Request | None = None  # the last of _kept, while it may take more transactions
        self._kept_bytes = 0
        self._previous = stored  # the number in the last call of publish, which may have been a repeat
        self._done = 0  # how many requests have left _kept
        self._warned = -math.inf
        self._is_closed = False
        open_writers.add(self)
        threading.Thread(target=self._run, name="countinghouse writer", daemon=True).start()

    @property
    def sequence(self) -> int:
        """The number of the last published transaction, 0 for none. In a new writer it is durable: go on after it."""
        return self._sequence

    @property
    def durable_sequence(self) -> int:
        """The number of the last durable transaction. The engine may drop its input up to there."""
        return self._durable

    def publish(self, sequence: int, *events: Event, time: int | datetime | None = None, block: bool = True) -> None:
        """Takes the events as one transaction, and returns before it is stored.

        time is in Unix nanoseconds, or has a zone. By default it is that of this call, however late the transaction is sent.
        Numbers rise from 1 on, and may have gaps. A transaction whose number is not new is compared with the stored one.

        Only a full buffer makes the call wait. It raises BufferFull after the timeout, or at once without block. After that,
        a TypeError or a ValueError, the transaction is not taken and the writer goes on.
        """
        if type(sequence) is not int:
            sequence = to_integer(sequence)
        if not 0 < sequence <= NUMBER_MAX:
            raise ValueError(f"sequence {sequence}: use numbers from 1 to 2^63-1")
        if not events:
            raise ValueError(f"transaction {sequence} has no events: add one, or skip the number")
        for event in events:
            if type(event) not in PUBLISHED:
                check_published(event)
        written = write(events[0]) if len(events) == 1 else ",".join(map(write, events))
        if time is not None:
            text = f'{{"sequence":{sequence},"time":{nanoseconds(time)},"events":[{written}]}}'
        elif sequence > self._sequence:
            text = f'{{"time":{time_ns()},"sequence":{sequence},"events":[{written}]}}'  # see OWN_TIME
        else:
            text = f'{{"sequence":{sequence},"events":[{written}]}}'
        size = len(text) + KEEPING_BYTES
        with self._lock:
            if self._kept_bytes + size > self._buffer_bytes:
                self._await_room(sequence, size, block)
            if self._failure or self._is_closed:
                self._check_open()
            is_new = sequence > self._sequence
            after = self._sequence if is_new else min(self._previous, sequence - 1)
            request = self._filling
            if request is None or after != self._previous or request.size + size > REQUEST_BYTES_MAX:
                request = Request(after)
                self._changed.notify_all()
            # Only the last step is a call, so Ctrl-C cannot leave the transaction half taken.
            request.transactions[sequence] = text
            request.size += size
            self._kept_bytes += size
            self._previous = sequence
            if is_new:
                self._sequence = sequence
            if request is not self._filling:
                self._filling = request
                self._kept.append(request)

    def list(self, *listings: Listing) -> None:
        """States the terms of instruments after the last published transaction, and waits until that is durable.

        If it raises Refused, the writer goes on.
        """
        if not all(isinstance(listing, Listing) for listing in listings):
            raise TypeError("give Listings, each as an argument")
        text = ",".join(map(write, listings))
        with self._lock:
            self._check_open()
            call, self._filling = Request(self._sequence, listings=text), None
            self._changed.notify_all()
            self._kept.append(call)
            self._await(lambda: call.is_answered, Unavailable, "the listings are not durable yet")
        if call.refusal:
            raise call.refusal

    def flush(self) -> None:
        """Waits until all that was published is durable. After Unavailable, the writer keeps trying."""
        with self._lock:
            if self._failure and not self._is_closed:
                self._check_open()
            target = self._done + len(self._kept)
            self._await(lambda: self._done >= target, Unavailable, f"transaction {self._sequence} is not durable")

    def status(self) -> Status:
        """Asks the sidecar, for example how far the backup is."""
        self._check_open()
        return self._sidecar.status(self._timeout)

    def close(self) -> None:
        """Waits until all that was published is durable, and stops. If it raises, some transactions may not be stored."""
        with self._lock:
            if self._is_closed:
                return
            self._is_closed = True
            try:
                self.flush()
            finally:
                self._failure = self._failure or Error("the writer is closed")
                self._changed.notify_all()
                open_writers.discard(self)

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
        return f"<Writer of {self._sidecar.engine!r}, at {self._sequence}, durable through {self._durable}>"

    def _check_open(self) -> None:
        if self._failure:
            raise self._failure.with_traceback(None)
        if self._is_closed:
            raise Error("the writer is closed")

    def _await_room(self, sequence: int, size: int, block: bool) -> None:
        def has_room() -> bool:
            return self._kept_bytes + size <= self._buffer_bytes or not self._kept

        self._check_open()
        if has_room():
            return
        problem = f"the buffer of {self._buffer_bytes} bytes is full, so transaction {sequence} is not taken"
        if not block:
            raise BufferFull(self._explain(problem))
        if monotonic() - self._warned >= WARN_EVERY_SECONDS:
            log.warning("countinghouse: %s", self._explain("the buffer is full, so publishing waits"))
            self._warned = monotonic()
        self._await(has_room, BufferFull, problem)

    def _await(self, is_reached: Callable[[], bool], late: type[Unavailable], problem: str) -> None:
        """The caller holds the lock. The timeout begins anew whenever something becomes durable."""
        done, end = self._done, monotonic() + self._timeout
        while not is_reached():
            if self._failure:
                self._check_open()
            if self._done != done:
                done, end = self._done, monotonic() + self._timeout
            left = end - monotonic()
            if left <= 0:
                raise late(self._explain(f"{problem} after {self._timeout:g} s"))
            self._changed.wait(min(left, threading.TIMEOUT_MAX))

    def _explain(self, problem: str) -> str:
        trouble = self._sidecar.trouble or "the sidecar has not answered yet"
        return f"{problem}; the last durable transaction is {self._durable}: {trouble}"

    # The rest runs in the writer's thread.

    def _run(self) -> None:
        try:
            while self._send_next():
                pass
        except BaseException as failure:
            with self._lock:
                is_news = self._failure is None
                self._failure = self._failure or failure
                self._changed.notify_all()
            if is_news:  # the engine may not call again for hours
                log.error("countinghouse: the writer has stopped after transaction %d: %s", self._durable, failure)
        finally:
            self._sidecar.servers.close()

    def _send_next(self) -> bool:
        with self._lock:
            self._changed.wait_for(lambda: self._kept or self._failure)
            if self._failure:
                return False
            request = self._kept[0]
            if request is self._filling:
                self._filling = None
        if request.transactions:
            self._send(request.after, [*request.transactions], [*request.transactions.values()])
        else:
            try:
                self._sidecar.list(request.after, request.listings, self._durable)
            except Refused as refusal:
                request.refusal = refusal
        with self._lock:
            request.is_answered = True
            self._kept.popleft()
            self._kept_bytes -= request.size
            self._done += 1
            self._changed.notify_all()
        return True

    def _send(self, after: int, sequences: Sequence[int], texts: Sequence[str]) -> None:
        """If a request is refused, its halves are sent. That finds the refused transaction, and stores all before it."""
        try:
            self._store(after, texts)
        except Refused as refusal:
            if len(sequences) == 1:
                cause = re.sub(rf"^(countinghouse: )?(sequence {sequences[0]}: )?", "", refusal.cause)
                raise type(refusal)(cause, sequences[0]) from None
        else:
            self._durable = max(self._durable, sequences[-1])
            return
        half = len(sequences) // 2
        self._send(after, sequences[:half], texts[:half])
        self._send(sequences[half - 1], sequences[half:], texts[half:])

    def _store(self, after: int, texts: Sequence[str]) -> None:
        try:
            self._sidecar.publish(after, ",".join(texts), self._durable)
        except Conflict:
            # The last request of a killed engine may have arrived late. Its transactions differ only in the times that we gave.
            self._sidecar.publish(after, ",".join(OWN_TIME.sub("{", text) for text in texts), self._durable)


def nanoseconds(time: int | datetime) -> int:
    if not isinstance(time, datetime):
        stamp = to_integer(time)
    elif time.utcoffset() is None:
        raise ValueError(f"the time {time} has no zone")
    else:
        stamp = (time - EPOCH) // timedelta(microseconds=1) * 1000 + getattr(time, "nanosecond", 0)  # as pandas has it
    if not 0 < stamp <= NUMBER_MAX:
        raise ValueError(f"the time {time} is not between 1970 and 2262")
    return stamp


open_writers: set[Writer] = set()


@atexit.register
def close_all() -> None:
    """Finishes the writers that a program has left open. Python keeps its exit code whatever happens here."""
    for writer in list(open_writers):
        try:
            writer.close()
        except Exception as error:
            log.critical("countinghouse: transactions after %d may be lost: %s", writer.durable_sequence, error)


def disown_all() -> None:
    """A forked child has no thread that would send its transactions."""
    while open_writers:
        writer = open_writers.pop()
        writer._lock = threading.RLock()
        writer._failure, writer._is_closed = Error("the writer belongs to the parent process: open one after the fork"), True


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=disown_all)
