"""Programs are killed and frozen. Each trade is stored once and followed once, or the caller is told."""

import itertools
import shutil
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest

import countinghouse as ch
from countinghouse import _sidecar
from programs import PATIENCE_SECONDS, Site, each_once, engine, free_addresses, publish, stored, trade, trades_in, until


def test_up_is_killed(site: Site) -> None:
    up = site.up()
    with ch.Writer(up.url, engine="spot") as w, ch.follow(up.url) as feed, ThreadPoolExecutor() as pool:
        followed = []
        for kill in 1, 2:
            publish(w, kill * 4000 - 2000)
            followed += list(itertools.islice(trades_in(feed), 1000))
            publish(w, kill * 4000 - 1000)
            up.kill()
            publishing = pool.submit(publish, w, kill * 4000)
            up.start()
            publishing.result()
        followed += itertools.islice(trades_in(feed), 6000)
    assert followed == stored(up.url) == each_once(8000)


def test_an_idle_writer_sends_again_what_a_sidecar_has_lost(site: Site) -> None:
    storage, sidecar = site.storage(), site.sidecar("--shards shards.yaml --dir data --displace")
    with ch.Writer(sidecar.url, engine="spot") as w:
        publish(w, 2)
        w.flush()
        storage.kill()
        publish(w, 4)
        w.publish(trade(5))
        sidecar.kill()
        lost = time.time_ns()
        shutil.rmtree(site.directory / "data")
        storage.start()
        sidecar.start()
        until(lambda: w.durable_sequence == 5)
    assert stored(sidecar.url) == each_once(5)
    assert max(e.time for t in ch.follow(sidecar.url, types=["trade"], until_now=True) for e in t.events) < lost
    with ch.Writer(sidecar.url, engine="spot") as w, w.batch():
        for n in range(1, 9):  # this engine replays all its input
            w.publish(n, trade(n))
    assert stored(sidecar.url) == each_once(8)


ENDING = """
w = ch.Writer(url, engine="spot", timeout=timeout)
def work():
    print(flush=True)
    os.read(0, 1)
    publish(w, 3)
    threading.Thread(target=lambda: (threading.main_thread().join(), print(flush=True))).start()
if is_child:
    os.dup2(0, 9)
    multiprocessing.get_context("fork").Process(target=lambda: (os.dup2(9, 0), work())).start()
else:
    work()
"""


@pytest.mark.parametrize(("is_child", "timeout"), [(False, PATIENCE_SECONDS), (True, PATIENCE_SECONDS), (True, 2)])
def test_a_program_that_ends_waits_until_all_is_durable(site: Site, is_child: bool, timeout: int) -> None:
    storage, sidecar = site.storage(), site.sidecar("--shards shards.yaml --dir data --displace")
    with ch.Writer(sidecar.url, engine="spot") as w:
        publish(w, 1)  # the listing needs storage
    with engine(sidecar.url, ENDING, is_child=is_child, timeout=timeout) as process:
        assert process.stdin and process.stdout
        process.stdout.readline()  # its writer is open
        storage.kill()
        print(file=process.stdin, flush=True)
        process.stdout.readline()  # its main thread has ended
        if timeout < PATIENCE_SECONDS:
            assert "may be lost" in process.communicate(timeout=PATIENCE_SECONDS)[1]
            return
        sidecar.kill()
        shutil.rmtree(site.directory / "data")
        storage.start()
        sidecar.start()
        process.communicate(timeout=PATIENCE_SECONDS)
    assert stored(sidecar.url) == each_once(3)


def test_a_standby_takes_over(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_sidecar, "ANSWER_SECONDS_MIN", 0.5)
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
            up.start()
            publish(spot, 100)
            publish(futures, 100)
            followed += itertools.islice(feed, 80)
    followed += ch.follow(up.url, after=followed[-1].position, types=["trade"], until_now=True)
    for cluster in "spot", "futures":
        assert list(trades_in(t for t in followed if t.cluster == cluster)) == each_once(100)
    assert {t.cluster for t in ch.follow(up.url, clusters=["futures"], until_now=True)} == {"futures"}


def test_a_full_buffer_and_an_outage_are_reported(site: Site, caplog: pytest.LogCaptureFixture) -> None:
    sidecar = site.sidecar("--dir data")
    w = ch.Writer(sidecar.url, engine="spot", buffer_bytes=500)
    sidecar.kill()
    w._sender.timeout = 0.1
    for n in 1, 2:
        with pytest.raises(ch.InDoubt, match="keeps trying"):
            w.publish(trade(n))
    with pytest.raises(ch.BufferFull, match="the call has no effect"):
        w.publish(trade(3))
    assert w.sequence == 2
    assert "the buffer is full" in caplog.text
    with pytest.raises(ch.Unavailable, match="the last durable transaction is 0"):
        w.flush()
    with pytest.raises(ch.Unavailable, match=sidecar.url):
        ch.Writer(sidecar.url, engine="spot", timeout=0.1)
    with pytest.raises(ch.Unavailable, match=sidecar.url):
        list(ch.follow(sidecar.url, timeout=0.1))
    with pytest.raises(ch.Unavailable, match=sidecar.url):
        ch.Lookups(sidecar.url).fills(1)
    w._sender.timeout = PATIENCE_SECONDS
    restarted = time.time_ns()
    sidecar.start()
    publish(w, 100)
    w.close()
    assert next(ch.follow(sidecar.url, types=["trade"])).events[0].time < restarted
    assert stored(sidecar.url) == each_once(100)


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
