"""SQLAlchemy reflects the SQL server's tables, and pandas and Polars read them."""

import asyncio
from collections.abc import Iterator
from datetime import date, datetime
from decimal import Decimal

import pandas
import polars
import psycopg
import pytest
import sqlalchemy
from sqlalchemy.ext.asyncio import create_async_engine

from conftest import ALL_TRADES, TRADES, Site, Trade

# SQLAlchemy only warns of a type that it does not know.
pytestmark = pytest.mark.filterwarnings("error::sqlalchemy.exc.SAWarning")

PYTHON_TYPES = {
    "bool": bool,
    "bytea": bytes,
    "date": date,
    "float8": float,
    "int2": int,
    "int4": int,
    "int8": int,
    "numeric": Decimal,
    "text": str,
    "timestamptz": datetime,
}


@pytest.fixture(scope="module", params=["psycopg", "psycopg2"])
def engine(site: Site, request: pytest.FixtureRequest) -> Iterator[sqlalchemy.Engine]:
    made = sqlalchemy.create_engine(site.url(f"postgresql+{request.param}"))
    yield made
    made.dispose()


def test_the_inspector(engine: sqlalchemy.Engine) -> None:
    inspector = sqlalchemy.inspect(engine)
    assert inspector.default_schema_name == "public"
    assert {"public", "stored"} <= set(inspector.get_schema_names())
    assert {"trades", "orders"} <= set(inspector.get_table_names())
    assert "trades" in inspector.get_table_names("public")
    assert "voids" in inspector.get_table_names("stored")
    assert "voids" not in inspector.get_table_names()
    assert inspector.get_view_names() == []
    assert inspector.has_table("trades")
    assert not inspector.has_table("nothing")
    assert inspector.get_pk_constraint("trades")["constrained_columns"] == []
    assert "that stand" in inspector.get_table_comment("trades")["text"]
    assert "busted later" in inspector.get_table_comment("trades", "stored")["text"]
    for none in (
        inspector.get_foreign_keys,
        inspector.get_indexes,
        inspector.get_unique_constraints,
        inspector.get_check_constraints,
    ):
        assert none("trades") == []
    for nothing in (
        inspector.get_sequence_names,
        inspector.get_materialized_view_names,
        inspector.get_enums,
        inspector.get_domains,
    ):
        assert nothing() == []
    with pytest.raises(sqlalchemy.exc.NoSuchTableError):
        inspector.get_columns("nothing")


def test_reflected_columns_are_those_of_queries(engine: sqlalchemy.Engine, connection: psycopg.Connection) -> None:
    metadata = sqlalchemy.MetaData()
    metadata.reflect(engine, views=True)
    metadata.reflect(engine, schema="stored")
    listed = connection.execute("SELECT table_schema || '.' || table_name FROM information_schema.tables")
    assert set(metadata.tables) == {name.removeprefix("public.") for (name,) in listed}
    for name, table in metadata.tables.items():
        sent = connection.execute(f"SELECT * FROM {name} LIMIT 0").description
        assert sent
        assert table.columns.keys() == [column.name for column in sent]
        for reflected, column in zip(table.columns, sent, strict=True):
            info = connection.adapters.types[column.type_code]
            want = list if column.type_code == info.array_oid else PYTHON_TYPES[info.name]
            assert reflected.type.python_type is want, reflected
            if want is Decimal:
                assert (reflected.type.precision, reflected.type.scale) == (column.precision, column.scale), reflected


def query_reflected(connection: sqlalchemy.Connection) -> None:
    trades = sqlalchemy.Table("trades", sqlalchemy.MetaData(), autoload_with=connection)
    total = sqlalchemy.select(sqlalchemy.func.sum(trades.c.price * trades.c.volume))
    chosen = total.where(trades.c.volume > Decimal("1.5"), trades.c.maker_account.in_([7, 8]))
    assert connection.scalar(chosen) == Decimal("0.00002612")


def test_a_reflected_table_is_queried(engine: sqlalchemy.Engine) -> None:
    with engine.connect() as connection:
        query_reflected(connection)


def test_reflection_through_asyncpg(site: Site) -> None:
    async def run() -> None:
        engine = create_async_engine(site.url("postgresql+asyncpg"))
        async with engine.connect() as connection:
            await connection.run_sync(query_reflected)
        await engine.dispose()

    asyncio.run(run())


def test_pandas(engine: sqlalchemy.Engine) -> None:
    frame = pandas.read_sql_query(ALL_TRADES, engine, coerce_float=False)
    assert list(frame.itertuples(index=False)) == TRADES
    frame = pandas.read_sql_table("trades", engine).sort_values("trade_id")
    # For a table, pandas itself asks SQLAlchemy for floats.
    assert list(frame[list(Trade._fields)].itertuples(index=False)) == [t._replace(price=float(t.price)) for t in TRADES]
    assert len(pandas.read_sql_table("trades", engine, schema="stored")) == len(TRADES)


def test_polars(connection: psycopg.Connection) -> None:
    assert polars.read_database(ALL_TRADES, connection).rows() == TRADES
