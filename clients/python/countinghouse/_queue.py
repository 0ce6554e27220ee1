"""Decides what a writer sends, and what it keeps until it is durable. It has no lock, and makes no call.

docs/reference/writer.md has the rules, under "Writing a client".
"""

from collections import deque
from dataclasses import dataclass, field, replace
from enum import Enum, auto

from ._errors import Conflict, Refused, WentBack
from ._http import OutOfPlace, log

# While a batch keeps the interpreter busy, a request of any size takes about 50 ms. A larger transaction goes alone.
REQUEST_BYTES_MAX = 4 << 20
REQUEST_COUNT_MAX = 1 << 16
KEEPING_BYTES = 96  # what Python needs for a transaction beside its JSON
REFUSALS_MAX = 1000  # that one batch reports


class Kind(Enum):
    OWN = auto()  # transactions with the caller's numbers
    CHOSEN = auto()  # transactions that the writer numbers; their JSON lacks its start, up to the number
    LISTINGS = auto()


@dataclass(slots=True)
class Outcome:
    """What has gone wrong with one call, or with one batch."""

    is_batch: bool = False
    is_abandoned: bool = False  # its caller no longer waits
    is_ended: bool = False  # nothing more of it is sent
    refusals: list[Refused] = field(default_factory=list)

    def note(self, refusal: Refused) -> None:
        if len(self.refusals) >= REFUSALS_MAX and not self.is_ended:
            return
        self.refusals.append(refusal)
        if self.is_batch or self.is_abandoned:  # nobody may ever ask
            log.warning("countinghouse: %s", refusal)

    def check(self) -> None:
        if self.refusals:
            first = self.refusals[0]
            first.others = self.refusals[1:]
            raise first


@dataclass(slots=True)
class Part:
    """The listings of one call, or transactions of one call or batch. Their numbers rise."""

    kind: Kind
    outcome: Outcome
    texts: list[str]  # the JSON of each
    numbers: list[int]  # of each transaction; empty until they are chosen
    size: int
    index: int = 0  # of the first in its batch
    order: int = 0  # counts the parts of a queue; the pieces of a part share it
    was_taken: bool = False  # so its call may have returned

    def last_after(self, last: int) -> int:
        """Returns the engine's last number, once this part is stored."""
        if self.numbers:
            return max(last, self.numbers[-1])
        return last + len(self.texts) if self.kind is Kind.CHOSEN else last

    def cut_off(self, count: int) -> "Part":
        """Keeps count transactions, and returns the rest."""
        rest = replace(self, texts=self.texts[count:], numbers=self.numbers[count:], index=self.index + count)
        self.texts, self.numbers = self.texts[:count], self.numbers[:count]
        self.size = sum(map(len, self.texts)) + count * KEEPING_BYTES
        rest.size -= self.size
        return rest


@dataclass(slots=True)
class Request:
    """The first parts of a queue. Without any, it waits until all is durable."""

    run: int
    after: int = 0
    parts: list[Part] = field(default_factory=list)
    count: int = 0  # of their texts


class Queue:
    """Has each part from its call until it is durable or refused."""

    def __init__(self, run: int, tip: int, durable: int) -> None:
        self.run = run  # see Status in sidecar.proto
        # Invariant: durable ≤ tip ≤ head.
        self.durable = durable
        self.tip = tip  # the last number that is known to be stored in this run
        self.head = tip  # the last number, once all parts are stored
        self.has_joined = False  # a part was taken at the tip or after it
        # Invariant: kept and then waiting have the parts in the order of their calls.
        self.kept: deque[Part] = deque()  # this run has taken them
        self.waiting: deque[Part] = deque()  # begins with the request that is under way
        self.size = 0  # of all parts
        self.orders = 0
        self._count_max = REQUEST_COUNT_MAX  # low after a refusal, or many refusals would cost quadratic work

    def first_waiting(self) -> int:
        """All parts of a lower order are taken or refused."""
        return self.waiting[0].order if self.waiting else self.orders + 1

    def first_kept(self) -> int:
        """All parts of a lower order are durable or refused."""
        return self.kept[0].order if self.kept else self.first_waiting()

    def add(self, part: Part) -> None:
        head = part.last_after(self.head)
        if part.order:  # a signal handler has added it meanwhile
            return
        # Only the last step is a call, so Ctrl-C cannot leave the part half added.
        self.orders += 1
        part.order, self.head = self.orders, head
        self.size += part.size
        self.waiting.append(part)

    def pack(self) -> Request:
        """Returns the next request. A number that it chooses stays until the sidecar has said that it is not stored."""
        first = self.waiting[0]
        if first.kind is Kind.LISTINGS:
            return Request(self.run, self.tip, [first])
        self._cut(self._count_max)
        request, size, last = Request(self.run), 0, 0
        for part in self.waiting:
            is_full = request.count == self._count_max or size + part.size > REQUEST_BYTES_MAX
            goes_back = bool(part.numbers) and part.numbers[0] <= last
            if part is not first and (is_full or goes_back or part.kind is not first.kind):
                break
            if not part.numbers:
                start = max(self.tip, last) + 1
                part.numbers = list(range(start, start + len(part.texts)))
            request.parts.append(part)
            request.count += len(part.texts)
            size, last = size + part.size, part.numbers[-1]
        request.after = min(self.tip, first.numbers[0] - 1)
        return request

    def note_answer(self, request: Request, durable: int) -> None:
        if request.run != self.run:
            return
        if request.count:
            self._take(request.count)
            self._count_max = min(2 * self._count_max, REQUEST_COUNT_MAX)
        elif request.parts:
            self.size -= self.waiting.popleft().size
        while self.kept and self.kept[0].numbers[-1] <= durable:
            part = self.kept.popleft()
            self.size -= part.size
            self.durable = max(self.durable, part.numbers[-1])

    def note_refusal(self, request: Request, refusal: Refused) -> None:
        """Raises an error if the writer must stop."""
        if request.run != self.run:
            return
        run, last = int(refusal.detail.get("run", 0)), int(refusal.detail.get("last", 0))
        if run not in (0, self.run):
            self._join(run, last)
        elif not request.parts:
            raise refusal
        else:
            self._settle(request, refusal, last)
        self.head = self.tip
        for part in self.waiting:
            self.head = part.last_after(self.head)

    def _join(self, run: int, last: int) -> None:
        """Sends all again that the new run may lack. It compares what it has."""
        if last < self.durable:
            raise WentBack(
                f"the store ends at transaction {last}, although {self.durable} was durable: "
                f"open a new writer, and publish again after {last}",
                last,
            )
        self.run, self.tip = run, last
        self.waiting.extendleft(reversed(self.kept))
        self.kept.clear()

    def _settle(self, request: Request, refusal: Refused, last: int) -> None:
        taken, index = refusal.detail.get("taken", 0), refusal.detail.get("index")
        self._take(taken)
        has_rival, self.tip = last > self.tip, max(self.tip, last)
        if index is not None:
            self._count_max = 2 * index + 2
            self._refuse(index - taken, refusal, last)
        elif isinstance(refusal, OutOfPlace) and refusal.detail:
            first = self.waiting[0]
            if has_rival and first.kind is Kind.OWN and first.numbers[0] > last + 1:
                self._refuse(0, Conflict(f"somebody else publishes as this engine, and has got to {last}"), last)
        elif request.count > 1:  # no transaction is at fault, so a proxy finds the request too large
            self._count_max = request.count // 2
        else:
            self._refuse(0, refusal, last)

    def _refuse(self, place: int, refusal: Refused, last: int) -> None:
        """Settles the waiting transaction at a place, from 0."""
        at = self._cut(place)
        self._cut(place + 1)
        part = self.waiting[at]
        is_free = bool(part.numbers) and part.numbers[0] > last
        if part.kind is Kind.CHOSEN and isinstance(refusal, Conflict) and not is_free:
            self._free_numbers(at)  # another process was first
            return
        number = part.numbers[0] if part.kind is Kind.OWN else None
        error = type(refusal)(refusal.detail.get("cause", refusal.cause), number, part.index if part.outcome.is_batch else None)
        if part.was_taken:
            raise error
        if is_free:
            self._free_numbers(at)
        part.outcome.is_ended = part.kind is Kind.OWN and type(error) is not Refused  # the store has another history
        part.outcome.note(error)
        self._drop(at)

    def _free_numbers(self, start: int) -> None:
        for part in list(self.waiting)[start:]:
            if part.kind is Kind.CHOSEN:
                part.numbers = []

    def _drop(self, at: int) -> None:
        """Removes a refused part, and the rest of its batch if that has ended."""
        parts = list(self.waiting)
        self.waiting = deque(parts[:at])
        for part in parts[at:]:
            if part is parts[at] or part.outcome.is_ended:
                self.size -= part.size
            else:
                self.waiting.append(part)

    def _take(self, count: int) -> None:
        for _ in range(self._cut(count)):
            part = self.waiting.popleft()
            part.was_taken = True
            self.kept.append(part)
            self.has_joined = self.has_joined or part.numbers[-1] >= self.tip
            self.tip = max(self.tip, part.numbers[-1])
        self.head = max(self.head, self.tip)

    def _cut(self, count: int) -> int:
        """Makes a part end after count waiting transactions, and returns how many parts those are."""
        for at, part in enumerate(self.waiting):
            if count == 0:
                return at
            if count < len(part.texts):
                self.waiting.insert(at + 1, part.cut_off(count))
                return at + 1
            count -= len(part.texts)
        return len(self.waiting)
