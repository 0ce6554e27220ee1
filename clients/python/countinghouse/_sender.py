"""Lets callers wait for their parts, while two threads make the calls.

One thread sends all parts that have gathered, one request at a time. The other asks when they are durable, so slow storage
holds up nobody who only publishes. Both are daemons. A third, which is none, lives only until all is durable: Python waits
for it when a program or a child of multiprocessing ends.
"""

import math
import secrets
import threading
from collections.abc import Callable
from contextlib import suppress
from time import monotonic, sleep

from ._errors import BufferFull, Conflict, Error, Hole, InDoubt, Refused, Unavailable
from ._http import WARN_EVERY_SECONDS, Servers, log
from ._queue import Kind, Outcome, Part, Queue, Request
from ._sidecar import Sidecar
from ._turns import Early, Turns

TURN_SECONDS = 0.5  # as long as a sidecar waits for an earlier request
CONFIRM_SECONDS = 0.1  # if nobody flushes
SKIPPED_MAX = 4096  # failed calls that keep their place


class Waiters:
    """The callers that wait until the queue has passed a part. Each is woken only then."""

    def __init__(self, front: Callable[[], int]) -> None:
        self.front = front  # returns the order of the first part that is not passed
        self.orders: dict[threading.Condition, int] = {}
        self.moved = -math.inf  # when the front last did
        self._last = 0

    def wake(self, is_over: bool) -> None:
        front = self.front()
        if front != self._last:
            self._last, self.moved = front, monotonic()
        for waiter in [waiter for waiter, order in self.orders.items() if order < front or is_over]:
            del self.orders[waiter]
            waiter.notify()


class Sender:
    """Any thread may use it. It belongs to one process."""

    def __init__(self, servers: Servers, engine: str, buffer_bytes: int, timeout: float, queue: Queue | None = None) -> None:
        """Without a queue, it asks the sidecar where to begin."""
        self.buffer_bytes, self.timeout = buffer_bytes, timeout
        self.failure: BaseException | None = None
        self.is_closed = False
        self.sidecar = Sidecar(servers, engine, is_stopped=lambda: self.failure is not None)
        if queue is None:
            stored = self.sidecar.open(timeout)
            queue = Queue(stored.run, stored.sequence, stored.sequence)
        self._author = secrets.randbits(63) | 1
        self._storing: set[int] = set()  # has a member for each call of store that is under way

        # It guards failure, is_closed and all below. A signal handler may close the writer while its thread holds the lock.
        self._lock = threading.RLock()
        self.queue, self._turns = queue, Turns()
        self._takers, self._flushers = Waiters(queue.first_waiting), Waiters(queue.first_kept)
        self._may_send, self._may_confirm = threading.Condition(self._lock), threading.Condition(self._lock)
        self._unstarted = [self._next_request, self._next_confirmation]
        self._held = 0  # the order of the last part that the program's end waits for; 0 if no thread sees to that
        self._warned = -math.inf

    def forked(self) -> "Sender":
        """Returns the sender of a child process. The parent alone looks after what it has published."""
        old, sidecar = self.queue, self.sidecar
        child = Sender(sidecar.servers, sidecar.engine, self.buffer_bytes, self.timeout, Queue(old.run, old.tip, old.durable))
        child.failure, child.is_closed = self.failure, self.is_closed
        return child

    def check_open(self) -> None:
        if self.failure:
            raise self.failure.with_traceback(None)
        if self.is_closed:
            raise Error("the writer is closed")

    def store(self, part: Part, after: int | None, durable: bool) -> None:
        """Returns when the sidecar has the part, or when that is durable."""
        self._storing.add(id(part))
        try:
            self.await_room()
            self.add_in_turn(part, after)
            self.await_outcome(part.outcome, part.order, durable)
        finally:
            self._storing.discard(id(part))

    def store_listings(self, part: Part) -> None:
        with self._lock:
            self.await_room()
            self.add(part)
            if not self._await(self._flushers, part.order):
                part.outcome.is_abandoned = True
                raise Unavailable(self._explain(f"the listings are not durable after {self.timeout:g} s"))
        part.outcome.check()

    def await_room(self) -> None:
        self.check_open()
        while self.queue.size >= self.buffer_bytes:
            with self._lock:
                if monotonic() - self._warned >= WARN_EVERY_SECONDS:
                    log.warning("countinghouse: %s", self._explain("the buffer is full, so publishing waits"))
                    self._warned = monotonic()
                if self.queue.size and not self._await(self._flushers, self.queue.first_kept()):
                    raise BufferFull(self._explain(f"the buffer of {self.buffer_bytes} bytes is full, so the call has no effect"))

    def has_reached(self, number: int) -> bool:
        return number <= self.queue.head or number <= self._turns.passed

    def add_in_turn(self, part: Part, after: int | None) -> None:
        """Is add for a part that may skip numbers."""
        with self._lock:
            if part.kind is not Kind.OWN:
                self.add(part)
                return
            number, head, turns = part.numbers[0], self.queue.head, self._turns
            if after is not None and after < head < number:
                raise Conflict(f"it follows {after}, but the last one is {head}", number)
            if len(self._storing) > 1:
                turns.expects_overtaking = True
            follows = number - 1 if after is None else after
            is_gap = self._may_skip(after is not None) and not turns.expects_overtaking
            if is_gap or self.has_reached(follows):
                self.add(part)
                return
        self._await_turn(Early(part, follows, is_stated=after is not None))

    def skip(self, number: int, after: int | None) -> None:
        """Gives a call that has failed before store its turn, so that the next one need not wait for it."""
        part = Part(Kind.OWN, Outcome(is_ended=True), [], [number], 0)
        with self._lock:
            if len(self._turns.early) < SKIPPED_MAX and not self.failure:
                self._turns.enter(Early(part, number - 1 if after is None else after, is_stated=after is not None))
                self._add_due()

    def _await_turn(self, call: Early) -> None:
        try:
            with self._lock:
                self._turns.enter(call)
                self._add_due()
            while not call.is_added.wait(TURN_SECONDS):
                if self.queue.size >= self.buffer_bytes:
                    self.await_room()  # the call before it may be waiting for room too
                else:
                    self._end_wait(call)
        except Error:
            if self._withdraw(call):
                raise
        finally:
            self._withdraw(call)

    def _withdraw(self, call: Early) -> bool:
        """Returns false if the call has had its turn meanwhile."""
        with self._lock:
            self._turns.leave(call)
            return not call.is_added.is_set()

    def _may_skip(self, is_stated: bool) -> bool:
        """Only after its own transactions does a writer know that missing numbers are skipped, and not lost."""
        return self.queue.has_joined and not is_stated

    def _end_wait(self, call: Early) -> None:
        self.check_open()
        if not self._may_skip(call.is_stated):
            last = self.sidecar.last(self.timeout)  # another process may have published
            if call.follows > last:
                remedy = f"publish from there, or give after={last} if your numbers have a gap"
                raise Hole(f"it follows {call.follows}, but the last one is {last}: {remedy}", call.part.numbers[0])
        with self._lock:
            if not call.is_added.is_set():
                self._turns.give_up(call)
                self._add_due()

    def add(self, part: Part) -> None:
        with self._lock:
            self.check_open()
            if not part.outcome.is_ended:
                self._append(part)
                self._add_due()

    def await_outcome(self, outcome: Outcome, order: int, durable: bool = False) -> None:
        """Waits until all parts up to an order are taken, or durable. It raises the outcome's refusals."""
        with self._lock:
            try:
                is_reached = self._await(self._flushers if durable else self._takers, order)
            finally:
                outcome.is_abandoned = True
        if is_reached or (outcome.refusals and not outcome.is_batch):
            outcome.check()
            return
        problem = f"it is not stored after {self.timeout:g} s, and the writer keeps trying: do not publish it again"
        raise InDoubt(self._explain(problem))

    def flush(self) -> None:
        with self._lock:
            if self.failure and not self.is_closed:
                self.check_open()
            if not self._await(self._flushers, self.queue.orders):
                raise Unavailable(self._explain(f"transaction {self.queue.head} is not durable after {self.timeout:g} s"))

    def close(self) -> None:
        with self._lock:
            if self.is_closed:
                return
            self.is_closed = True
            try:
                self.flush()
            finally:
                self._stop(Error("the writer is closed"))

    # The callers of the following methods hold the lock.

    def _append(self, part: Part) -> None:
        while self._unstarted:
            threading.Thread(target=self._run, args=[self._unstarted.pop()], name="countinghouse writer", daemon=True).start()
        if not part.outcome.is_ended:
            self._hold_exit(self.queue.orders + 1)
            self._may_send.notify()
            self.queue.add(part)
        if part.kind is Kind.OWN:
            self._turns.passed = max(self._turns.passed, part.numbers[-1])

    def _hold_exit(self, order: int) -> None:
        if threading.current_thread().daemon and not threading.main_thread().is_alive():
            return  # it may publish for ever
        if not self._held:
            with suppress(RuntimeError):  # the interpreter is shutting down, and waits for no new thread
                threading.Thread(target=self._outlast, name="countinghouse writer", daemon=False).start()
        self._held = order

    def _add_due(self) -> None:
        while call := self._turns.next_due(self.queue.head):
            self._append(call.part)
            call.is_added.set()

    def _await(self, waiters: Waiters, order: int) -> bool:
        """Returns false after the timeout, which begins anew with each progress."""
        waiter, began = threading.Condition(self._lock), monotonic()
        try:
            while order >= waiters.front():
                if self.failure:
                    self.check_open()
                left = max(began, waiters.moved) + self.timeout - monotonic()
                if left <= 0:
                    return False
                if waiters is self._flushers and not waiters.orders:
                    self._may_confirm.notify()
                waiters.orders[waiter] = order
                waiter.wait(min(left, threading.TIMEOUT_MAX))
        finally:
            waiters.orders.pop(waiter, None)
        return True

    def _explain(self, problem: str) -> str:
        trouble = self.sidecar.trouble or "the sidecar has not answered yet"
        return f"{problem}; the last durable transaction is {self.queue.durable}: {trouble}"

    def _stop(self, failure: BaseException) -> None:
        self.failure = self.failure or failure
        self._wake()
        self.sidecar.servers.close()

    def _wake(self) -> None:
        is_over = self.failure is not None
        self._takers.wake(is_over)
        self._flushers.wake(is_over)
        if self.queue.waiting or is_over:
            self._may_send.notify()
        if self.queue.kept or is_over:
            self._may_confirm.notify()

    # The rest runs in the threads.

    def _outlast(self) -> None:
        """It does not flush, which would cost a running program more requests."""
        began = monotonic()
        while True:
            sleep(CONFIRM_SECONDS)
            with self._lock:
                is_open = not self.failure and self.queue.first_kept() <= min(self._held, self.queue.orders)
                if is_open and monotonic() < max(began, self._flushers.moved) + self.timeout:
                    continue
                if is_open:
                    problem = f"nothing has become durable for {self.timeout:g} s: transactions may be lost if the program ends"
                    log.error("countinghouse: %s", self._explain(problem))
                self._held = 0
                return

    def _run(self, next_request: Callable[[], Request | None]) -> None:
        try:
            while request := next_request():
                self._exchange(request)
        except BaseException as failure:
            with self._lock:
                if self.failure is None:  # the engine may not call again for hours
                    log.error("countinghouse: the writer has stopped after transaction %d: %s", self.queue.durable, failure)
                self._stop(failure)

    def _next_request(self) -> Request | None:
        with self._lock:
            self._may_send.wait_for(lambda: self.queue.waiting or self.failure)
            return None if self.failure else self.queue.pack()

    def _next_confirmation(self) -> Request | None:
        """The request also shows a takeover to a writer that is idle."""
        with self._lock:
            while not self.failure:
                self._may_confirm.wait_for(lambda: self.queue.kept or self.failure)
                self._may_confirm.wait_for(lambda: self._flushers.orders or self.failure, CONFIRM_SECONDS)
                if self.queue.kept and not self.failure:
                    return Request(self.queue.run)
            return None

    def _exchange(self, request: Request) -> None:
        try:
            durable = self.sidecar.send(request, self._author).durable_sequence
        except Refused as refusal:
            with self._lock:
                self.queue.note_refusal(request, refusal)
                self._wake()
        else:
            with self._lock:
                self.queue.note_answer(request, durable)
                self._wake()
