"""pyiceberg and Polars read the lake's files."""

import polars
import psycopg
import pytest
from pyiceberg.table import StaticTable

from conftest import TRADES, Site, Trade


@pytest.mark.parametrize("lake", ["lake", "trade history", "行情"])
def test_trades_come_back(site: Site, lake: str) -> None:
    path = str(site.export(lake) / "exchange/trades")
    rows = StaticTable.from_metadata(path).scan(selected_fields=Trade._fields).to_arrow().to_pylist()
    assert sorted(Trade(**row) for row in rows) == TRADES
    assert polars.scan_iceberg(path).select(Trade._fields).sort("trade_id").collect().rows() == TRADES


def test_filters_and_sums_are_exact(site: Site) -> None:
    path = str(site.directory / "lake/exchange/trades")
    assert len(StaticTable.from_metadata(path).scan(row_filter="instrument = 'SHIB/USDT'").to_arrow()) == 2
    assert polars.scan_iceberg(path).collect()["price"].sum() == sum(t.price for t in TRADES)


def test_each_table_has_the_rows_of_sql(site: Site, connection: psycopg.Connection) -> None:
    tables = {path.parent for path in (site.directory / "lake/exchange").glob("*/metadata")}
    assert {"trades", "terms"} <= {table.name for table in tables}
    for table in tables:
        stored = StaticTable.from_metadata(str(table)).scan().to_arrow()["global_seq"].to_pylist()
        rows = connection.execute(f"SELECT global_seq FROM stored.{table.name} ORDER BY 1")
        assert sorted(stored) == [seq for (seq,) in rows], table
