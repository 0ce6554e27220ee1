"""Checks that a real Trino and our SQL give the same answers about a spot venue's trades. "make trino" runs it."""

import csv
import json
import random
import socket
import subprocess
import sys
import tempfile
import time
import urllib.request
import uuid
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from decimal import Decimal, InvalidOperation
from pathlib import Path
from typing import Any

HOST = "127.0.0.1"
PATIENCE_SECONDS = 600
TRADES, DAYS, AT_ONCE = 50_000, 10, 5000
FIRST_NANOS, DAY_NANOS = 1_600_041_600 * 10**9, 86_400 * 10**9  # 2020-09-14
NAMES = [f"C{k:02}-USD" for k in range(100)]

WHOLE = (
    "instrument, price, quantity, trade_text, maker_order_text, taker_order_text, maker_account_text, taker_account_text, "
    "maker_fee_asset, maker_fee_amount, taker_fee_asset, taker_fee_amount"
)
ONE_DAY = "time >= date '2020-09-17' and time < date '2020-09-18'"
QUERIES = {
    "the newest 100": f"select {WHOLE} from trades order by time desc limit 100",
    "last prices": "select instrument, max_by(price, time) from trades group by 1 order by 1",
    "a trade by its id": f"select {WHOLE} from trades where trade_text = '{{tradeText}}'",
    "an order's fills": f"select {WHOLE} from trades where '{{makerOrderText}}' in (maker_order_text, taker_order_text)",
    "an account's fills": "select trade_text, price from trades "
    "where maker_account_text = 'user-777' or taker_account_text = 'user-777' order by time",
    "a day's fees": f"select taker_fee_asset, sum(taker_fee_amount) from trades where {ONE_DAY} group by 1",
    "a day's top accounts": f"select taker_account_text, sum(quantity) from trades where {ONE_DAY} "
    "group by 1 order by 2 desc, 1 limit 10",
    "a day's hourly bars": "select min_by(price, time), max(price), min(price), max_by(price, time), sum(quantity) from trades "
    f"where instrument = 'C07-USD' and {ONE_DAY} group by hour(time) order by hour(time)",
    "VWAPs": "select instrument, round(sum(price * quantity) / sum(quantity), 2) from trades group by 1 order by 1",
}

Rows = list[list[Decimal | str]]
web = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def call(url: str, body: str | None = None, headers: dict[str, str] | None = None) -> dict[str, Any]:
    request = urllib.request.Request(url, body.encode() if body else None, headers or {"Content-Type": "application/json"})
    with web.open(request, timeout=PATIENCE_SECONDS) as response:
        return json.load(response)


def free_port() -> int:
    with socket.create_server((HOST, 0)) as probe:
        return probe.getsockname()[1]


@contextmanager
def server(command: list[str | Path], log: Path, probe: Callable[[], object]) -> Iterator[None]:
    """Runs a program, and waits until probe raises no error."""
    with log.open("wb") as out, subprocess.Popen(command, stdout=out, stderr=out) as process:
        try:
            end = time.monotonic() + PATIENCE_SECONDS
            while not answers(probe):
                if process.poll() is not None or time.monotonic() > end:
                    sys.exit(f"{command[0]} does not answer:\n{log.read_text()[-4000:]}")
                time.sleep(0.5)
            yield
        finally:
            process.kill()


def answers(probe: Callable[[], object]) -> bool:
    try:
        probe()
    except (OSError, RuntimeError):
        return False
    return True


def spot_trade(dice: random.Random) -> dict[str, object]:
    price = Decimal(dice.randrange(6_000_000, 6_001_000)) / 100
    trade: dict[str, object] = {"price": str(price), "volume": dice.randrange(1, 9000), "takerSide": "SIDE_BUY"}
    for name in "tradeText", "makerOrderText", "takerOrderText":
        trade[name] = str(uuid.UUID(int=dice.getrandbits(128), version=4))
    for side in "maker", "taker":
        trade[side + "AccountText"] = f"user-{dice.randrange(2000)}"
        trade[side + "Fee"], trade[side + "FeeAsset"] = f"0.{dice.randrange(1, 10**6):08}", "TOK"
    return trade


def fill(programs: Path, directory: Path) -> dict[str, object]:
    """Exports trades to a new lake, and returns one of them."""
    data, http, dice = directory / "data", f"{HOST}:{free_port()}", random.Random(1)
    sidecar = [programs / "countinghouse", "sidecar", "--dir", data, "--listen", f"{HOST}:{free_port()}", "--http-listen", http]
    trades = [spot_trade(dice) for _ in range(TRADES)]
    with server(sidecar, directory / "sidecar.log", lambda: call(f"http://{http}/v1/status")):
        listings = [{"instrument": name, "tick": "0.01", "base": name[:3], "quote": "USD", "lot": "0.0001"} for name in NAMES]
        call(f"http://{http}/v1/list", json.dumps({"listings": listings}))
        transactions = [
            {
                "sequence": n + 1,
                "time": FIRST_NANOS + n * DAYS * DAY_NANOS // TRADES,
                "events": [{"instrument": dice.choice(NAMES), "trade": trade}],
            }
            for n, trade in enumerate(trades)
        ]
        for first in range(0, TRADES, AT_ONCE):
            call(
                f"http://{http}/v1/publish", json.dumps({"durable": True, "transactions": transactions[first : first + AT_ONCE]})
            )
            if first % (3 * AT_ONCE) == 0:  # within a day, so that Trino has files to compact
                export(programs, directory)
        export(programs, directory)
    return trades[TRADES // 2]


def export(programs: Path, directory: Path) -> None:
    run(programs / "exporter", "--once", "--shards", directory / "data/shards.yaml", "--lake", directory / "lake")


def run(*command: str | Path) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, timeout=PATIENCE_SECONDS).stdout


def configure(etc: Path, port: int, catalog: str) -> None:
    files = {
        "jvm.config": "-Xmx2G\n-XX:TieredStopAtLevel=1\n-Djdk.attach.allowAttachSelf=true",
        "node.properties": f"node.environment=test\nnode.bind-ip={HOST}\nnode.internal-address={HOST}",
        "config.properties": f"coordinator=true\nhttp-server.http.port={port}\ndiscovery.uri=http://{HOST}:{port}",
        "catalog/lake.properties": f"connector.name=iceberg\niceberg.catalog.type=rest\niceberg.rest-catalog.uri={catalog}",
    }
    (etc / "catalog").mkdir(parents=True)
    for name, text in files.items():
        (etc / name).write_text(text + "\n")


def exact(value: object) -> Decimal | str:
    try:
        return Decimal(str(value))
    except InvalidOperation:
        return str(value)


def ask_trino(port: int, query: str) -> Rows:
    headers = {"X-Trino-User": "reader", "X-Trino-Catalog": "lake", "X-Trino-Schema": "exchange", "X-Trino-Time-Zone": "UTC"}
    page, rows = call(f"http://{HOST}:{port}/v1/statement", query, headers), []
    while True:
        if "error" in page:
            raise RuntimeError(f"{query}: {page['error']['message']}")
        rows += [[exact(value) for value in row] for row in page.get("data", [])]
        if "nextUri" not in page:
            return rows
        page = call(page["nextUri"], headers=headers)


def ask_ours(programs: Path, lake: Path, query: str) -> Rows:
    query = query.replace("from trades", "from stored.trades")
    lines = run(programs / "countinghouse-sql", "--lake", lake, "-o", "csv", "-c", query).splitlines()
    return [[exact(value) for value in row] for row in csv.reader(lines[1:])]


def compare(programs: Path, lake: Path, port: int, trade: dict[str, object]) -> bool:
    agree = True
    for name, template in QUERIES.items():
        query = template.format(**trade)
        ours, theirs = ask_ours(programs, lake, query), ask_trino(port, query)
        if ours and ours == theirs:
            print(f"ok    {name}: {len(ours)} rows", flush=True)
        else:
            print(f"FAIL  {name}: Trino has {theirs[:3]}, and our SQL {ours[:3]}", flush=True)
            agree = False
    return agree


def main(programs: Path, launcher: str) -> bool:
    with ExitStack() as running:
        directory = Path(running.enter_context(tempfile.TemporaryDirectory()))
        lake, catalog, port = directory / "lake", f"{HOST}:{free_port()}", free_port()
        print(f"exporting {TRADES} trades, and starting Trino", flush=True)
        trade = fill(programs, directory)
        clusters = directory / "clusters.yaml"
        clusters.write_text("clusters: [{name: exchange, lake: lake}]\n")
        serving = [programs / "exporter", "catalog", "--clusters", clusters, "--catalog-listen", catalog]
        running.enter_context(server(serving, directory / "catalog.log", lambda: call(f"http://{catalog}/v1/config")))
        configure(directory / "etc", port, f"http://{catalog}")
        in_shell = ["sh", "-c", 'exec "$0" "$@"']  # conda-forge's launcher names no interpreter
        trino: list[str | Path] = [*in_shell, launcher, "run", "--etc-dir", directory / "etc", "--data-dir", directory / "trino"]
        running.enter_context(server(trino, directory / "trino.log", lambda: ask_trino(port, "select max(seq) from terms")))
        agree = compare(programs, lake, port, trade)
        print("after Trino has compacted the trades:", flush=True)
        ask_trino(port, "alter table trades execute optimize")
        report = json.loads(run(programs / "exporter", "lake", "verify", "--lake", lake, "-o", "json"))
        if "unfinished_rows" in report:
            print(f"FAIL  {report['unfinished_rows']} rows no longer count as finished")
            agree = False
        return compare(programs, lake, port, trade) and agree


if __name__ == "__main__":
    sys.exit(0 if main(Path(sys.argv[1]).resolve(), sys.argv[2]) else 1)
