"""Puts the callers that bring their own numbers in order. It has no lock."""

import bisect
import threading
from dataclasses import dataclass, field

from ._queue import Part


@dataclass(eq=False)
class Early:
    """A call that waits for lower numbers. If its outcome has ended, it only keeps its place."""

    part: Part
    follows: int  # the number that it waits for
    is_stated: bool  # its caller has given that number, so it is no gap
    is_added: threading.Event = field(default_factory=threading.Event)


class Turns:
    """A call that skips numbers has overtaken another, or leaves a gap. Only a wait can tell."""

    def __init__(self) -> None:
        self.passed = 0  # the highest number that has had its turn, also if it was refused
        self.early: list[Early] = []  # by their numbers
        # It is false from a wait in vain until two calls overlap. So an engine with gaps waits only once.
        self.expects_overtaking = True

    def enter(self, call: Early) -> None:
        bisect.insort(self.early, call, key=lambda other: other.part.numbers[0])

    def leave(self, call: Early) -> None:
        if call in self.early:
            self.early.remove(call)

    def give_up(self, call: Early) -> None:
        """Ends the wait of a call, and of those with lower numbers that may leave a gap too."""
        self.expects_overtaking = False
        before = self.early[: self.early.index(call)]
        due = [other for other in before if not other.is_stated] + [call]
        for other in due:
            other.follows = 0
        self.early = due + [other for other in self.early if other not in due]

    def next_due(self, head: int) -> Early | None:
        is_due = self.early and self.early[0].follows <= max(head, self.passed)
        return self.early.pop(0) if is_due else None
