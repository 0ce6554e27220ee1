"""What a call of publish promises, to threads, processes and batches."""

import itertools
import threading
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime
from decimal import Decimal
from typing import Any
from unittest import mock

import numpy
import pytest

import countinghouse as ch
from countinghouse import _sender
from programs import PATIENCE_SECONDS, Site, each_once, engine, publish, stored, trade, until

FAULTY = [
    (ch.Trade("BTC-USD", id=1, price=Decimal(100) / 3, quantity=1), "price"),  # the sidecar stores nothing of the request
    (ch.Trade("NEW", id=1, price=1, volume=1), "NEW"),  # it stores those before
    (ch.Settlement("BTC-USD", day=-1, price=1), "day"),  # it cannot decode the request
]


@pytest.fixture
def url(site: Site) -> str:
    return site.sidecar("--dir data").url


@pytest.fixture
def short_turns(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_sender, "TURN_SECONDS", 0.01)


def ids_in(url: str) -> list[ch.Id]:
    ch.Writer(url, engine="spot").close()  # it waits until all is durable
    return [id for _, id in stored(url)]


def test_a_process_loses_nothing_however_it_ends(url: str) -> None:
    script = "w = ch.Writer(url, engine='spot')\npublish(w, w.sequence + 50)\nw.publish(trade(w.sequence + 1))\n"
    for end in "os.kill(os.getpid(), 15)", "os._exit(0)", "":
        with engine(url, script + end) as process:
            assert process.communicate(timeout=PATIENCE_SECONDS)[1] == ""
    assert ids_in(url) == [id for _, id in each_once(153)]


def test_a_daemon_thread_that_publishes_does_not_keep_its_program_alive(url: str) -> None:
    script = """
w = ch.Writer(url, engine="spot")
threading.Thread(target=lambda: [w.publish(trade(n)) for n in itertools.count(1)], daemon=True).start()
until(lambda: w.durable_sequence)
"""
    with engine(url, script) as process:
        assert process.communicate(timeout=PATIENCE_SECONDS)[1] == ""


def test_forked_children_go_on_with_their_parents_writer(url: str) -> None:
    script = """
w = ch.Writer(url, engine="spot")
def work():
    for n in range(30):
        w.publish(trade(7), time=10**18)
with w, w.batch():
    w.publish(trade(1))
    children = [multiprocessing.get_context("fork").Process(target=work) for _ in range(3)]
    for child in children: child.start()
    for child in children: child.join()
"""
    with engine(url, script) as process:
        assert process.wait(PATIENCE_SECONDS) == 0, process.communicate()
    assert stored(url) == list(enumerate(["t-7"] * 90 + ["t-1"], 1))


@pytest.mark.parametrize("has_numbers", [True, False])
def test_a_bad_event_fails_only_its_own_call_in_a_shared_request(site: Site, has_numbers: bool) -> None:
    sidecar = site.sidecar("--dir data")
    faulty = dict(zip((5, 12, 13), FAULTY, strict=True))
    with ch.Writer(sidecar.url, engine="spot") as w, ThreadPoolExecutor(20) as pool:
        sidecar.freeze()
        calls = {}
        for n in range(1, 21):
            calls[n] = pool.submit(w.publish, n if has_numbers else None, faulty[n][0] if n in faulty else trade(n))
            until(lambda: w.sequence == len(calls))
        sidecar.thaw()
        for n, (_, cause) in faulty.items():
            with pytest.raises(ch.Refused, match=cause) as refused:
                calls.pop(n).result()
            assert refused.value.sequence == (n if has_numbers else None)
        assert [call.result() for call in calls.values()] == [None] * 17
    assert stored(sidecar.url) == [(n if has_numbers else i, f"t-{n}") for i, n in enumerate(calls, 1)]


def test_a_batch_stores_its_good_transactions_and_names_the_others(url: str) -> None:
    with ch.Writer(url, engine="spot") as w:
        with pytest.raises(ValueError, match=r"^transaction 4 is refused: event 0: price") as refused, w.batch():
            for n in range(1, 5001):
                w.publish(n, FAULTY[0][0] if n in (4, 4500) else trade(n))
        assert isinstance(refused.value, ch.Refused)
        assert [(r.sequence, r.index) for r in refused.value.others] == [(4500, 4499)]
        with pytest.raises(ch.Refused, match=r"index 1 is refused: .*NEW"), w.batch():
            for event in trade(5001), FAULTY[1][0], trade(5002):
                w.publish(event)
        with pytest.raises(KeyError), w.batch():
            w.publish(trade(5003))
            raise KeyError
        with pytest.raises(ch.Conflict, match="transaction 5003"), w.batch():
            for n in range(5003, 9000):
                w.publish(n, trade(n + 1))
        assert w.sequence == 5003
    assert stored(url) == [pair for pair in each_once(5003) if pair[0] not in (4, 4500)]


def test_ctrl_c_costs_a_batch_nothing(url: str) -> None:
    with ch.Writer(url, engine="spot") as w, pytest.raises(KeyboardInterrupt), w.batch():
        w.publish(trade(1))
        with mock.patch.object(w._sender, "add", side_effect=KeyboardInterrupt):
            w.flush()
    assert stored(url) == each_once(1)


def test_a_batch_is_only_its_threads(url: str) -> None:
    with ch.Writer(url, engine="spot") as w, ThreadPoolExecutor() as pool, w.batch():
        w.publish(trade(2))
        pool.submit(w.publish, trade(1)).result()
        assert (w.status().sequence, w.sequence) == (1, 2)
        w.flush()
        assert stored(url) == each_once(2)


@pytest.mark.usefixtures("short_turns")
def test_a_run_leaves_no_hole_but_may_have_gaps(url: str, monkeypatch: pytest.MonkeyPatch) -> None:
    with ch.Writer(url, engine="spot") as w, ch.Writer(url, engine="spot") as late:
        for n in 5, 6:
            with pytest.raises(ch.Hole, match=f"follows {n - 1}, but the last one is 0"):
                w.publish(n, trade(n))
        with w.batch(), pytest.raises(ch.Hole):
            w.publish(5, trade(5))
        w.publish(5, trade(5), after=0)
        with pytest.raises(ch.Hole):
            w.publish(9, trade(9), after=7)
        with pytest.raises(ch.Conflict, match="follows 3"):
            w.publish(9, trade(9), after=3)
        w.publish(9, trade(9))
        monkeypatch.setattr(_sender, "TURN_SECONDS", 10 * PATIENCE_SECONDS)  # only the first gap waits
        w.publish(20, trade(20))
        monkeypatch.setattr(_sender, "TURN_SECONDS", 0.01)
        late.publish(21, trade(21))
    assert stored(url) == [(n, f"t-{n}") for n in (5, 9, 20, 21)]


@pytest.mark.usefixtures("short_turns")
def test_a_call_that_fails_in_the_client_has_had_its_turn(url: str) -> None:
    with ch.Writer(url, engine="spot") as w:
        for n in 2, 1, 50:
            with pytest.raises(ValueError, match="no zone"):
                w.publish(n, trade(n), time=datetime(2026, 1, 1))
        with pytest.raises(ch.Hole):
            w.publish(51, trade(51))
        w.publish(3, trade(3))
    assert stored(url) == [(3, "t-3")]


@pytest.mark.usefixtures("short_turns")
def test_a_conflict_does_not_allow_a_hole(url: str) -> None:
    with ch.Writer(url, engine="spot") as early:
        with ch.Writer(url, engine="spot") as first:
            publish(first, 2)
        with ch.Writer(url, engine="spot") as late:
            for w, n in (early, 1), (late, 2):
                with pytest.raises(ch.Conflict):
                    w.publish(n, trade(9))
                with pytest.raises(ch.Hole):
                    w.publish(1000, trade(1000))
    assert stored(url) == each_once(2)


def test_threads_with_their_own_numbers_need_no_lock(url: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_sender, "TURN_SECONDS", PATIENCE_SECONDS)
    with ch.Writer(url, engine="spot", buffer_bytes=2000) as w, ThreadPoolExecutor(16) as pool:
        list(pool.map(lambda n: w.publish(n, trade(n)), range(16, 0, -1)))
        calls = pool.map(lambda n: w.publish(n, trade(n)), range(17, 301))
        for tick in range(1, 6):
            w.list(ch.Listing("ETH-USD", tick=tick))
        list(calls)
    assert stored(url) == each_once(300)


@pytest.mark.usefixtures("short_turns")
def test_other_refusals(url: str) -> None:
    with ch.Writer(url, engine="spot") as w:
        w.list(ch.Listing("ETH-USD", base="ETH", quote="USD"))
        with pytest.raises(ch.Conflict):
            w.list(ch.Listing("ETH-USD", base="BTC"))
        with pytest.raises(TypeError, match=r"Trade\.fields: the float"):
            w.publish(1, ch.Trade("A", id=1, price=1, quantity=1, fields={"rate": 0.1}))  # type: ignore[dict-item]
        with pytest.raises(TypeError, match=r"Writer\.list"):
            w.publish(1, ch.Listing("A"))
        publish(w, 3)
    with pytest.raises(ch.Error, match="closed"):
        w.publish(4, trade(4))
    with ch.Writer(url, engine="spot") as w:
        w.publish(3, trade(3))
        with w.batch(), pytest.raises(ValueError, match="leave durable out"):
            w.publish(trade(4), durable=True)
        with pytest.raises(ch.Conflict) as conflict:
            w.publish(2, trade(9))
        assert conflict.value.sequence == 2
        with ch.Writer(url, engine="spot") as second:
            publish(second, 4)
        with pytest.raises(ch.Conflict, match="somebody else"):
            w.publish(10, trade(10))
    with pytest.raises(ch.Denied, match="futures"):
        ch.Writer(url, engine="futures")
    with ch.Writer(url, engine="spot") as w:
        with ch.Writer(url, engine="spot") as killed:  # its request arrives after its successor has started
            publish(killed, 6)
        publish(w, 8)
        w.publish(ch.AccountOpened(account=7, participant="one"), durable=True)
        assert w.durable_sequence == 9
        with pytest.raises(ch.Conflict):
            w.publish(ch.AccountOpened(account=7, participant="other"), durable=True)
    assert stored(url) == each_once(8)


def test_the_values_of_numpy(url: str) -> None:
    row: dict[str, Any] = {"id": numpy.uint64(3), "price": numpy.str_("1.5"), "quantity": numpy.int32(2), "no_taker": numpy.True_}
    fields: Any = {"leg": numpy.int64(12), "on": numpy.False_, "desk": numpy.str_("x")}
    account: Any = numpy.int64(7)
    with ch.Writer(url, engine="spot") as w:
        w.publish(numpy.int64(1), ch.Trade("A", taker_account=account, fields=fields, **row), time=numpy.int64(10**18))
        for inexact in numpy.float32(0.1), numpy.datetime64(1, "ns"):
            with pytest.raises(TypeError, match="give a"):
                w.publish(ch.Trade("A", fields=fields | {"rate": inexact}, **row))
    [transaction] = ch.follow(url, accounts=account, types=["trade"], until_now=True)
    [got] = transaction.events
    assert isinstance(got, ch.Trade)
    assert (got.id, got.price, got.quantity, got.no_taker, got.time) == (3, Decimal("1.5"), 2, True, 10**18)
    assert got.fields == {"leg": "12", "on": "false", "desk": "x"}


def test_another_thread_closes_a_feed(site: Site) -> None:
    sidecar = site.sidecar("--dir data")
    with ThreadPoolExecutor() as pool:
        for fail in sidecar.freeze, sidecar.kill:
            has_begun = threading.Event()

            def read(feed: ch.Feed, has_begun: threading.Event = has_begun) -> None:
                for _ in feed:
                    has_begun.set()

            sidecar.thaw()
            with ch.follow(sidecar.url, after="now", progress=True) as feed:
                reading = pool.submit(read, feed)
                assert has_begun.wait(PATIENCE_SECONDS)
                fail()
            reading.result(timeout=20)  # a silent server would be left after 25 s
            assert list(itertools.islice(feed, 1)) == []
