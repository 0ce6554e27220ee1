"""A later release adds two columns to a lake of v0.7. Its programs are built here, from today's source with a few more lines."""

import csv
import json
import subprocess
import time
import zipfile
from pathlib import Path

from pyiceberg.table import StaticTable

from conftest import BIN, PATIENCE_SECONDS, ROOT

# trades gets a column that earlier rows need too, and asset_entries one that is null for them.
# Each entry has a text of a file, and what is put after it.
LINES = {
    "tables/finished.go": {
        "type finishedTrade struct {\n\ttrade\n": 'Taker string `parquet:"taker,optional" refill:"yes"`\n',
        "func (t *finishedTrade) finish(c *cursor) {\n": "defer func() { t.Taker = t.TakerAccountText }()\n",
        "type finishedAssetEntry struct {\n\tassetEntry\n": 'Memo string `parquet:"memo,optional"`\n',
    },
    "tables/ids.go": {'"trades": {': '"taker": 500,', '"busts": {': '"taker": 500,', '"asset_entries": {': '"memo": 500,'},
    "query/unfinished.go": {
        "var topicsOfColumns = map[string]record.Topic{": '"taker": record.TopicTakerAccountText, "memo": \'?\','
    },
}


def build_later(directory: Path) -> Path:
    overlay = {}
    for name, additions in LINES.items():
        source = ROOT / "lake" / name
        text = source.read_text()
        for anchor, added in additions.items():
            assert text.count(anchor) == 1, anchor
            text = text.replace(anchor, anchor + added)
        changed = directory / source.name
        changed.write_text(text)
        overlay[str(source)] = str(changed)
    (directory / "overlay.json").write_text(json.dumps({"Replace": overlay}))
    command = ["go", "build", "-ldflags=-s", "-overlay", directory / "overlay.json", "-o", directory, "./cmd/..."]
    subprocess.run(command, cwd=ROOT / "lake", check=True)
    return directory


def run(*command: str | Path) -> subprocess.CompletedProcess[str]:
    return subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_SECONDS, check=False)


def sql(programs: Path, lake: Path, query: str) -> list[list[str]]:
    done = run(programs / "countinghouse-sql", "--lake", lake, "-o", "csv", "-c", query)
    assert done.returncode == 0, done.stderr
    return list(csv.reader(done.stdout.splitlines()))[1:]


def table(lake: Path, name: str) -> StaticTable:
    versions = (lake / "exchange" / name / "metadata").glob("v*.metadata.json")
    return StaticTable.from_metadata(str(max(versions, key=lambda path: int(path.name[1:].split(".")[0]))))


def files(lake: Path, name: str) -> list[str]:
    return sorted(task.file.file_path.removeprefix("file://") for task in table(lake, name).scan().plan_files())


def test_a_lake_of_the_release_gets_columns(tmp_path: Path) -> None:
    with zipfile.ZipFile(ROOT / "lab/testkit/samples/testdata/up/00eedfed.zip") as sample:
        sample.extractall(tmp_path, [name for name in sample.namelist() if name.startswith("venue/spot/lake/")])
    lake, later = tmp_path / "venue/spot/lake", build_later(tmp_path)
    assert run(BIN / "exporter", "lake", "adopt", "--lake", lake).returncode == 0
    takers = sql(BIN, lake, "SELECT global_seq, taker_account_text FROM stored.trades ORDER BY 1")
    entries, entry_files = sql(BIN, lake, "SELECT count(*) FROM stored.asset_entries"), files(lake, "asset_entries")
    assert any(taker for _, taker in takers) and entry_files

    def rows_with_the_column() -> int:
        """Checks all readers. Today's SQL ignores the columns, and the later one is right at all times."""
        assert sql(BIN, lake, "SELECT global_seq, taker_account_text FROM stored.trades ORDER BY 1") == takers
        assert sql(later, lake, "SELECT global_seq, taker FROM stored.trades ORDER BY 1") == takers
        assert sql(later, lake, "SELECT count(*) FROM stored.asset_entries WHERE memo IS NULL") == entries
        assert [[str(len(table(lake, "asset_entries").scan().to_arrow()))]] == entries
        rows = table(lake, "trades").scan().to_arrow().sort_by("global_seq").to_pylist()
        assert [[str(row["global_seq"]), row["taker_account_text"] or ""] for row in rows] == takers
        assert all(row.get("taker") in (None, row["taker_account_text"]) for row in rows)
        return sum(row.get("taker") is not None for row in rows)

    assert rows_with_the_column() == 0

    export = [later / "exporter", "--once", "--lake", lake]
    versions = lake / "exchange/asset_entries/metadata"
    before, deadline = len(list(versions.glob("v*.json"))), time.monotonic() + PATIENCE_SECONDS
    with subprocess.Popen(export, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as exporter:
        while len(list(versions.glob("v*.json"))) == before:
            assert time.monotonic() < deadline
        exporter.kill()
    rows_with_the_column()

    away = Path(files(lake, "trades")[0])
    away.rename(tmp_path / "away")
    assert str(away) in run(*export).stderr
    (tmp_path / "away").rename(away)
    named = sum(bool(taker) for _, taker in takers)
    assert 0 < rows_with_the_column() < named

    assert run(*export).returncode == 0
    assert rows_with_the_column() == named
    assert table(lake, "trades").current_snapshot().summary.operation.value == "overwrite"
    assert "memo" in table(lake, "asset_entries").schema().column_names
    assert files(lake, "asset_entries") == entry_files
    for programs in BIN, later:
        assert run(programs / "exporter", "lake", "verify", "--lake", lake).returncode == 0
