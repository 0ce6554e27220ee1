"""The calls of sidecar.proto."""

import json
import math
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from ._errors import Unavailable, Unsupported
from ._http import Outage, Servers, Silent
from ._queue import Kind, Request

# A silent server is left after ANSWER_SECONDS_MIN. That time doubles with each silence, in case the work is only slow.
ANSWER_SECONDS_MIN, ANSWER_SECONDS_MAX = 3.0, 48.0


@dataclass(frozen=True)
class Backup:
    """How far the lake is."""

    exported: int
    lag_records: int
    problem: str
    unfinished_rows: int


@dataclass(frozen=True)
class Status:
    """What a sidecar says of itself. sidecar.proto explains the fields."""

    sequence: int
    durable_sequence: int
    published: int
    durable: int
    delivered: int
    refused: int
    delay: str
    backup: Backup
    engine: str
    instrument_faults: list[str]
    role: str
    standby_ready: bool
    takes: list[str]
    run: int


def read_status(s: dict[str, Any]) -> Status:
    b = s.get("backup") or {}
    return Status(
        sequence=int(s.get("sequence", 0)),
        durable_sequence=int(s.get("durableSequence", 0)),
        published=int(s.get("published", 0)),
        durable=int(s.get("durable", 0)),
        delivered=int(s.get("delivered", 0)),
        refused=int(s.get("refused", 0)),
        delay=s.get("delay", ""),
        backup=Backup(
            int(b.get("exported", 0)), int(b.get("lagRecords", 0)), b.get("problem", ""), int(b.get("unfinishedRows", 0))
        ),
        engine=s.get("engine", ""),
        instrument_faults=s.get("instrumentFaults", []),
        role=s.get("role", ""),
        standby_ready=s.get("standbyReady", False),
        takes=s.get("takes", []),
        run=int(s.get("run", 0)),
    )


class Sidecar:
    """Repeats each call until it has a verdict."""

    def __init__(self, servers: Servers, engine: str, is_stopped: Callable[[], bool]) -> None:
        self.servers = servers
        self.engine = engine
        self.is_stopped = is_stopped
        self.trouble = ""  # why the last attempt has failed

    def open(self, seconds: float) -> Status:
        """Returns when all that is stored is durable."""
        status = self.call("/v1/publish", self.body(0, '"durable":true'), seconds)
        if not status.run:
            raise Unsupported(f"{self.servers.present.url} is of v0.8 or earlier: upgrade it before this package")
        return status

    def last(self, seconds: float) -> int:
        return self.call("/v1/publish", self.body(0, '"durable":false'), seconds).sequence

    def status(self, seconds: float) -> Status:
        return self.call("/v1/status", None, seconds)

    def send(self, request: Request, author: int) -> Status:
        parts, path = request.parts, "/v1/publish"
        if not parts:
            members = '"durable":true'
        elif parts[0].kind is Kind.LISTINGS:
            path, members = "/v1/list", f'"listings":[{parts[0].texts[0]}]'
        elif parts[0].kind is Kind.OWN:
            members = f'"transactions":[{",".join([",".join(part.texts) for part in parts])}]'
        else:
            texts = [f'{{"sequence":{n},{text}' for part in parts for n, text in zip(part.numbers, part.texts, strict=True)]
            members = f'"author":{author},"transactions":[{",".join(texts)}]'
        return self.call(path, self.body(request.after, f'"run":{request.run},{members}'), math.inf)

    def body(self, after: int, members: str) -> bytes:
        return f'{{"engine":{json.dumps(self.engine)},"after":{after},{members}}}'.encode()

    def call(self, path: str, body: bytes | None, seconds: float) -> Status:
        query = {"engine": self.engine} if body is None else {}
        outage, patience, end = Outage("the call of the sidecar"), ANSWER_SECONDS_MIN, time.monotonic() + seconds
        while True:
            try:
                left = max(end - time.monotonic(), outage.pause, 0.05)
                answer = self.servers.call(path, query, body, min(patience, left))
            except Unavailable as failure:
                self.trouble = str(failure)
                if time.monotonic() >= end or self.is_stopped():
                    raise Unavailable(f"no sidecar has answered in time: {failure}") from None
                if isinstance(failure, Silent):
                    patience = min(2 * patience, ANSWER_SECONDS_MAX)
                time.sleep(outage.note(failure))
                if self.is_stopped():
                    raise
            else:
                self.trouble = ""
                return read_status(answer)
