"""Three writers share a model of a sidecar, whose answers get lost, whose requests come late, and whose standby takes over."""

import random
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial

import pytest

import countinghouse as ch
from countinghouse._http import OutOfPlace
from countinghouse._queue import KEEPING_BYTES, Kind, Outcome, Part, Queue, Request


@dataclass
class Model:
    """Has the rules of writer/sidecar/publish.go. It refuses "form" before it stores anything, and "terms" when it gets there."""

    stored: dict[int, str] = field(default_factory=dict)
    durable: int = 0
    run: int = 1

    @property
    def last(self) -> int:
        return max(self.stored, default=0)

    def publish(self, run: int, after: int, transactions: list[tuple[int, str]]) -> int | ch.Refused:
        if run != self.run:
            return self.refuse(OutOfPlace)
        for index, (_, text) in enumerate(transactions):
            if text.endswith("form"):
                return self.refuse(ch.Refused, index=index)
        if after > self.last:
            return self.refuse(OutOfPlace)
        for index, (number, text) in enumerate(transactions):
            if number > self.last and after != self.last:
                return self.refuse(OutOfPlace, taken=index)
            if text.endswith("terms"):
                return self.refuse(ch.Refused, index=index, taken=index)
            if number <= self.last and self.stored.get(number) != text:
                return self.refuse(ch.Conflict, index=index, taken=index)
            self.stored[number], after = text, number
        if not transactions:
            self.durable = self.last
        return self.durable

    def refuse(self, kind: type[ch.Refused], **detail: int) -> ch.Refused:
        refusal = kind("no")
        refusal.detail = {"run": self.run, "last": self.last, **detail}
        return refusal

    def take_over(self, dice: random.Random) -> None:
        end = dice.randint(self.durable, self.last)
        self.stored = {number: text for number, text in self.stored.items() if number <= end}
        self.run, self.durable = self.run + 1, self.last


class Client:
    def __init__(self, name: str, kind: Kind, model: Model) -> None:
        self.name, self.kind, self.model = name, kind, model
        self.queue, self.outcome = Queue(model.run, 0, 0), Outcome()
        self.published: list[str] = []

    def publish(self, dice: random.Random) -> None:
        first = len(self.published)
        numbers = list(range(first + 1, first + 1 + dice.randint(1, 4)))
        texts = [f"{self.name}-{n}-{dice.choice(['good'] * 8 + ['form', 'terms'])}" for n in numbers]
        self.published += texts
        size = sum(len(text) + KEEPING_BYTES for text in texts)
        self.queue.add(Part(self.kind, self.outcome, texts, numbers if self.kind is Kind.OWN else [], size))

    def prepare(self, confirms: bool) -> tuple[Request, Callable[[], int | ch.Refused]]:
        request = Request(self.queue.run) if confirms or not self.queue.waiting else self.queue.pack()
        transactions = [pair for part in request.parts for pair in zip(part.numbers, part.texts, strict=True)]
        return request, partial(self.model.publish, request.run, request.after, transactions)

    def exchange(self, confirms: bool = False) -> None:
        request, deliver = self.prepare(confirms)
        answer = deliver()
        if isinstance(answer, ch.Refused):
            self.queue.note_refusal(request, answer)
        else:
            self.queue.note_answer(request, answer)


@pytest.mark.parametrize(("kind", "names"), [(Kind.OWN, "a"), (Kind.CHOSEN, "a"), (Kind.CHOSEN, "abc")])
def test_each_good_transaction_is_stored_once_and_in_order(kind: Kind, names: str) -> None:
    for seed in range(300):
        dice, model = random.Random(seed), Model()
        clients = [Client(name, kind, model) for name in names]
        late: list[Callable[[], object]] = []
        for _ in range(80):
            client, luck = dice.choice(clients), dice.random()
            if luck < 0.25:
                client.publish(dice)
            elif luck < 0.65:
                client.exchange(confirms=luck < 0.3)
            elif luck < 0.8:
                late.append(client.prepare(confirms=False)[1])
            elif luck < 0.93 and late:
                late.pop(dice.randrange(len(late)))()
            elif luck > 0.93:
                model.take_over(dice)
        for client in clients:
            while client.queue.waiting or client.queue.kept:
                client.exchange()
        for deliver in late:
            deliver()
        for client in clients:
            good = [text for text in client.published if text.endswith("good")]
            assert [text for text in model.stored.values() if text.startswith(client.name)] == good, seed
            assert len(client.outcome.refusals) == len(client.published) - len(good), seed
            assert client.queue.size == 0, seed
