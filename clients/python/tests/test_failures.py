"""Programs are killed and frozen. Each trade is stored once and followed once, or the caller is told."""

import itertools
import os
import shutil
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import pytest

import countinghouse as ch
from programs import PATIENCE_SECONDS, Site, each_once, free_addresses, publish, stored, trade, trades_in, until

TESTS = Path(__file__).parent


def engine(url: str, script: str) -> subprocess.Popen[str]:
    """Runs a script in a process of its own."""
    command = [sys.executable, "-c", f"import os, countinghouse as ch\nfrom programs import *\nurl = {url!r}\n{script}"]
    path = {"PYTHONPATH": os.pathsep.join([str(TESTS), str(Path(ch.__file__).parents[1])])}
    return subprocess.Popen(command, env=os.environ | path, text=True, stdout=subprocess.PIPE, stderr=subprocess.PIPE)


def test_up_is_killed(site: Site) -> None:
    up = site.up()
    with ch.Writer(up.url, engine="spot") as w, closing(ch.follow(up.url)) as feed:
        followed = []
        for kill in 1, 2:
            publish(w, kill * 4000 - 2000)
            followed += list(itertools.islice(trades_in(feed), 1000))
            publish(w, kill * 4000 - 1000)
            up.kill()
            publish(w, kill * 4000)
            assert w.durable_sequence < w.sequence
            up.start()
        followed += itertools.islice(trades_in(feed), 6000)
    assert followed == stored(up.url) == each_once(8000)


def test_the_engine_is_killed(site: Site) -> None:
    url = site.up().url
    script = "w = ch.Writer(url, engine='spot')\npublish(w, w.sequence + 500)\nw.flush()\n"
    script += "publish(w, w.sequence + 2000)\nos.kill(os.getpid(), 9)"
    for _ in range(3):
        with engine(url, script) as process:
            assert process.wait(PATIENCE_SECONDS) == -9, process.communicate()
    with ch.Writer(url, engine="spot") as w:
        assert w.sequence == w.durable_sequence >= 1500
        for n in range(1, 8001):  # this engine replays all its input
            w.publish(n, trade(n))
    assert stored(url) == each_once(8000)


def test_a_standby_takes_over(site: Site) -> None:
    site.storage()
    grpc = free_addresses(2)
    pair = [site.sidecar(f"--shards shards.yaml --dir {i} --partner {grpc[1 - i]}", grpc[i]) for i in (0, 1)]
    with ch.Writer(pair[0].url, engine="spot") as probe:
        until(lambda: probe.status().standby_ready)
        active, standby = pair if probe.status().role == "active" else reversed(pair)
    urls = [active.url, standby.url]
    with ch.Writer(urls, engine="spot") as w, closing(ch.follow(urls)) as feed, ch.Lookups(urls) as lookups:
        publish(w, 2000)
        followed = list(itertools.islice(trades_in(feed), 1000))
        assert lookups.trades("t-1").found
        publish(w, 3000)
        active.freeze()
        publish(w, 4000)
        w.flush()
        active.kill()
        followed += itertools.islice(trades_in(feed), 3000)
        assert lookups.trades("t-4000").found
    assert followed == stored(standby.url) == each_once(4000)


def test_the_common_feed_resumes_all_clusters(site: Site) -> None:
    up = site.up("--engine spot --engine futures")
    with ch.Writer(up.url, engine="spot") as spot, ch.Writer(up.url, engine="futures") as futures:
        publish(spot, 50)
        publish(futures, 50)
        with closing(ch.follow(up.url, types=["trade"])) as feed:
            followed = list(itertools.islice(feed, 70))
            up.kill()
            publish(spot, 100)
            publish(futures, 100)
            up.start()
            followed += itertools.islice(feed, 80)
    followed += ch.follow(up.url, after=followed[-1].position, types=["trade"], until_now=True)
    for cluster in "spot", "futures":
        assert list(trades_in(t for t in followed if t.cluster == cluster)) == each_once(100)
    assert {t.cluster for t in ch.follow(up.url, clusters=["futures"], until_now=True)} == {"futures"}


def test_threads_share_a_writer(site: Site) -> None:
    url = site.up().url
    with ch.Writer(url, engine="spot", buffer_bytes=2000) as w, ThreadPoolExecutor() as pool:
        publishing = pool.submit(publish, w, 300)
        for tick in range(1, 6):
            w.list(ch.Listing("ETH-USD", tick=tick))
        publishing.result()
    assert stored(url) == each_once(300)


@pytest.mark.parametrize(
    ("faulty", "cause"),
    [
        (ch.Trade("BTC-USD", id=1, price="0.0000000000001", quantity=1), "price"),  # the sidecar refuses the whole request
        (ch.Trade("NEW", id=1, price=1, volume=1), "NEW"),  # it stores those before
    ],
)
def test_a_refused_transaction_stops_the_writer_just_before_it(site: Site, faulty: ch.Trade, cause: str) -> None:
    up = site.up()
    w = ch.Writer(up.url, engine="spot")
    up.freeze()
    publish(w, 76)
    w.publish(77, faulty)
    publish(w, 200)
    up.thaw()
    with pytest.raises(ch.Refused, match=f"^transaction 77 is refused: .*{cause}") as refused:
        w.flush()
    assert (refused.value.sequence, w.durable_sequence) == (77, 76)
    with pytest.raises(ch.Refused):
        w.publish(201, trade(201))
    with pytest.raises(ch.Refused):
        w.close()
    assert stored(up.url) == each_once(76)


def test_other_refusals(site: Site) -> None:
    url = site.up().url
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
    with pytest.raises(ch.Conflict) as conflict, ch.Writer(url, engine="spot") as w:
        w.publish(1, trade(1))
        w.publish(2, trade(9))
    assert conflict.value.sequence == 2
    with pytest.raises(ch.Conflict, match="somebody else"), ch.Writer(url, engine="spot") as w:
        with ch.Writer(url, engine="spot") as second:
            publish(second, 4)
        w.publish(10, trade(10))
    with pytest.raises(ch.Denied, match="futures"):
        ch.Writer(url, engine="futures")
    with ch.Writer(url, engine="spot") as w:
        with ch.Writer(url, engine="spot") as killed:  # its request arrives after its successor has started
            publish(killed, 6)
        publish(w, 8)
    assert stored(url) == each_once(8)


def test_a_full_buffer_and_an_outage_are_reported(site: Site, caplog: pytest.LogCaptureFixture) -> None:
    up = site.up()
    w = ch.Writer(up.url, engine="spot", buffer_bytes=10_000)
    up.kill()
    with pytest.raises(ch.BufferFull):
        for n in range(1, 100):
            w.publish(n, trade(n), block=False)
    assert w.sequence == n - 1
    w._timeout = 0.1
    with pytest.raises(ch.BufferFull, match=f"transaction {n} is not taken"):
        w.publish(n, trade(n))
    assert "the buffer is full" in caplog.text
    with pytest.raises(ch.Unavailable, match="the last durable transaction is 0"):
        w.flush()
    with pytest.raises(ch.Unavailable, match=up.url):
        ch.Writer(up.url, engine="spot", timeout=0.1)
    with pytest.raises(ch.Unavailable, match=up.url):
        list(ch.follow(up.url, timeout=0.1))
    with pytest.raises(ch.Unavailable, match=up.url):
        ch.Lookups(up.url).fills(1)
    w._timeout = PATIENCE_SECONDS
    restarted = time.time_ns()
    up.start()
    publish(w, 100)
    w.close()
    assert next(ch.follow(up.url, types=["trade"])).events[0].time < restarted
    assert stored(up.url) == each_once(100)


def test_the_store_goes_back(site: Site) -> None:
    sidecar = site.sidecar("--dir data")
    w = ch.Writer(sidecar.url, engine="spot")
    publish(w, 3)
    w.flush()
    *_, last = ch.follow(sidecar.url, until_now=True)
    sidecar.kill()
    shutil.rmtree(site.directory / "data")
    sidecar.start()
    with pytest.raises(ch.WentBack) as went_back, w:
        publish(w, 4)
    assert went_back.value.sequence == 0
    assert stored(sidecar.url) == []
    with pytest.raises(ch.Rewritten):
        next(ch.follow(sidecar.url, after=last.position))

    other = site.sidecar("--dir other")
    for url in sidecar.url, other.url:
        with ch.Writer(url, engine="spot") as w:
            publish(w, 1)
    with pytest.raises(ch.Refused, match="different clusters"):
        next(ch.follow([sidecar.url, other.url]))


def test_a_displaced_sidecar_fences_its_writer(site: Site) -> None:
    site.storage()
    w = ch.Writer(site.sidecar("--shards shards.yaml --dir first").url, engine="spot")
    publish(w, 1)
    w.flush()
    url = site.sidecar("--shards shards.yaml --dir second --displace").url
    ch.Writer(url, engine="spot").close()
    with pytest.raises(ch.Fenced), w:
        publish(w, 2)
    assert stored(url) == each_once(1)


def test_a_program_that_forgets_to_close_loses_nothing_in_silence(site: Site) -> None:
    url = site.up().url
    forks = "w = ch.Writer(url, engine='spot')\npublish(w, 500)\nif os.fork() == 0:\n    publish(w, 501)\nos.wait()"
    with engine(url, forks) as process:
        assert "open one after the fork" in process.communicate(timeout=PATIENCE_SECONDS)[1]
    assert stored(url) == each_once(500)
    with engine(url, "ch.Writer(url, engine='spot').publish(1, trade(2))") as process:
        assert "may be lost: transaction 1 is refused" in process.communicate(timeout=PATIENCE_SECONDS)[1]
