"""Gathers the transactions of one block of Writer.batch."""

import threading

from ._queue import KEEPING_BYTES, Kind, Outcome, Part
from ._sender import Sender

PART_BYTES = 256 << 10


class Batch:
    """Only its thread uses it. The sender works on the full parts while the next one is gathered."""

    def __init__(self, sender: Sender) -> None:
        self.sender = sender
        self.thread: int | None = threading.get_ident()  # None once the block has ended
        self.part: Part | None = None
        self._outcome = Outcome(is_batch=True)
        self._count = 0  # of the transactions that are handed over
        self._order = 0  # of the last part that is
        self._last: int | None = None  # the caller's last number

    def add(self, kind: Kind, number: int | None, text: str, after: int | None) -> None:
        size = len(text) + KEEPING_BYTES
        part = self.part
        is_in_order = number is None or (self._last is not None and number > self._last and after in (None, self._last))
        if part and part.kind is kind and is_in_order and part.size + size <= PART_BYTES:
            # Only the last step is a call, so Ctrl-C cannot leave the transaction half added.
            if number:
                part.numbers += (number,)
            part.size += size
            part.texts.append(text)
        else:
            self._begin(Part(kind, self._outcome, [text], [number] if number else [], size), after, is_in_order)
        self._last = number

    def _begin(self, part: Part, after: int | None, is_in_order: bool) -> None:
        self.hand_over()
        if self._outcome.is_ended:
            self._outcome.check()
        self.sender.await_room()
        part.index = self._count
        if is_in_order or (after is None and self.sender.has_reached(part.numbers[0] - 1)):
            self.part = part
            return
        self.sender.add_in_turn(part, after)  # now, so that a hole fails its own call
        self._count, self._order = self._count + 1, max(self._order, part.order)

    def hand_over(self) -> None:
        """If a signal interrupts it, the next call finishes the work."""
        part = self.part
        if part is None:
            return
        if not part.order:
            self._count = part.index + len(part.texts)  # the sender may cut the part
            self.sender.add(part)
        self._order, self.part = max(self._order, part.order), None

    def end(self) -> None:
        self.hand_over()
        self.sender.await_outcome(self._outcome, self._order)
