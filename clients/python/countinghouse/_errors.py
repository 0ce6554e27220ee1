"""The failures that the package cannot mend."""

from typing import Any


class Error(Exception):
    """The base of all errors below. A server's refusal that has no class of its own is a plain Error."""


class Unavailable(Error):
    """No server has done the work in time. It may still get done, and the same call may be made again."""


class BufferFull(Unavailable):
    """The writer has not taken the transaction. Publish it again later."""


class InDoubt(Error):
    """A transaction was not taken in time, or is not durable in time. The writer keeps trying, so do not publish it again."""


class Denied(Error):
    """A key or a certificate is not accepted, or the cluster belongs to another engine."""


class Unsupported(Error):
    """The server is too old, or is of another kind."""


class Fenced(Error):
    """Another writer has taken over from the sidecar. Stop."""


class Refused(Error, ValueError):
    """The server does not take a transaction or a request, and will not on another attempt. A writer goes on."""

    def __init__(self, cause: str, sequence: int | None = None, index: int | None = None) -> None:
        if sequence is not None:
            super().__init__(f"transaction {sequence} is refused: {cause}")
        elif index is not None:
            super().__init__(f"the batch's transaction at index {index} is refused: {cause}")
        else:
            super().__init__(cause)
        self.cause = cause
        self.sequence = sequence  # your own number of a refused transaction
        self.index = index  # its place in a batch, from 0
        self.others: list[Refused] = []  # the batch's further refusals, up to about 1,000
        self.detail: dict[str, Any] = {}  # the Refusal of sidecar.proto, if the server has sent one


class Hole(Refused):
    """The transactions before this one are missing."""


class Conflict(Refused):
    """Something else is stored under the number, or the terms of an instrument or the owner of an account would change."""


class NotCompared(Refused):
    """A repeated transaction is only in the lake, so nobody knows whether it equals the stored one."""


class WentBack(Error):
    """The store has lost durable transactions, as after a restore. Open a new writer, and publish again after its sequence."""

    def __init__(self, message: str, sequence: int = 0) -> None:
        super().__init__(message)
        self.sequence = sequence  # the last one that the store has


class PositionError(Error):
    """The feed cannot go on from a position."""

    def __init__(self, message: str, resume: str = "", lake: str = "", cluster: str = "") -> None:
        super().__init__(message)
        self.resume = resume  # the position that works instead; empty if it is unknown
        self.lake = lake  # where trimmed records are
        self.cluster = cluster  # in the common feed, the cluster that cannot go on


class Trimmed(PositionError):
    """The records after the position are only in the lake."""


class Rewritten(PositionError):
    """A restore or an accepted loss has undone the position."""
