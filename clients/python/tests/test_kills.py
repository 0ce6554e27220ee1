"""Engines and sidecars are killed at random moments. SWEEP_SEED chooses other moments."""

import os
import random
import subprocess
from collections import Counter
from contextlib import ExitStack
from pathlib import Path

import countinghouse as ch
from programs import PATIENCE_SECONDS, Program, Site, engine, free_addresses, stored, until

# Two threads publish until the input ends. Each notes a trade's id once its call has returned.
ENGINE = """
w, is_over = ch.Writer(url, engine="spot"), threading.Event()
notes = os.open(path, os.O_WRONLY | os.O_APPEND)
def work(thread):
    for n in itertools.count():
        id = f"{os.path.basename(path)}-{thread}-{n}"
        w.publish(next(numbers), ch.Trade("BTC-USD", id=id, price=1, quantity=1))
        os.write(notes, f"{id}\\n".encode())
        if is_over.is_set():
            return
numbers = itertools.count(w.sequence + 1) if has_numbers else itertools.repeat(None)
with w, ThreadPoolExecutor() as pool:
    done = pool.map(work, "ab")
    sys.stdin.read()
    is_over.set()
    list(done)
"""


class Engine:
    def __init__(self, pair: list[Program], notes: Path, has_numbers: bool) -> None:
        self.notes = notes
        notes.touch()
        self.process: subprocess.Popen[str] = engine([p.url for p in pair], ENGINE, path=str(notes), has_numbers=has_numbers)

    def returned(self) -> list[str]:
        return self.notes.read_text().split("\n")[:-1]

    def await_calls(self, count: int) -> None:
        count += len(self.returned())
        until(lambda: len(self.returned()) >= count or self.process.poll() is not None)

    def finish(self) -> None:
        _, said = self.process.communicate(timeout=PATIENCE_SECONDS)
        assert self.process.returncode == 0, said


def test_every_call_that_has_returned_is_stored_once(site: Site) -> None:
    dice = random.Random(os.environ.get("SWEEP_SEED", ""))
    site.storage()
    grpc = free_addresses(2)
    pair = [site.sidecar(f"--shards shards.yaml --dir {i} --partner {grpc[1 - i]}", grpc[i]) for i in (0, 1)]
    promised, excused = list[str](), list[str]()
    rounds = [{"engine"}, {"active"}, {"standby"}, {"engine", "active"}]
    for turn, victims in enumerate(dice.sample(rounds, len(rounds))):
        with ch.Writer(pair[0].url, engine="spot") as probe:  # all that it finds is durable
            until(lambda: probe.status().standby_ready)
            roles = dict(zip(("active", "standby"), pair if probe.status().role == "active" else pair[::-1], strict=True))
        has_numbers = turn % 2 == 1
        with ExitStack() as running:
            names = "x" if has_numbers else "xy"
            engines = [Engine(dice.sample(pair, 2), site.directory / f"{name}{turn}", has_numbers) for name in names]
            for e in engines:
                running.enter_context(e.process)
                running.callback(e.process.kill)
            for e in engines:
                e.await_calls(dice.randint(1, 100))
            killed = [roles[role] for role in roles if role in victims]
            for sidecar in killed:
                sidecar.kill()
            if "engine" in victims:
                engines[0].process.kill()
                engines[0].process.wait()
                (excused if killed else promised).extend(engines.pop(0).returned())
            for sidecar in killed:
                sidecar.start()
            for e in engines:
                e.await_calls(20)
                e.finish()
                promised += e.returned()
    ch.Writer(pair[0].url, engine="spot").close()
    counts = Counter(id for _, id in stored(pair[0].url))
    assert [id for id in promised if counts[id] != 1] == []
    assert [id for id, count in counts.items() if count > 1] == []
    assert excused
