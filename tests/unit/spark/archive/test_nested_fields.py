"""A field that is added to a struct changes only the table's metadata, and is null in earlier files."""

import duckdb
import polars as pl
import pyarrow as pa
import pytest

from forebay.api.jobs.table_schema import parse_schema
from forebay_spark.archive.delta.log import DeltaLog
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.maintenance.housekeeping import Maintenance
from forebay_spark.archive.schemas.changes import apply_options
from forebay_spark.archive.schemas.history import BodySchema
from forebay_spark.archive.schemas.settings import TableOptions
from forebay_spark.runtime.locations import Location
from support.spark.archive_files import create_with_rows, row
from support.spark.archives import committed_files, delta_table

SCHEMA = "one STRUCT<{0}>, many ARRAY<STRUCT<inner: ARRAY<STRUCT<{0}>>>>, named MAP<STRING, STRUCT<{1}>>"
NARROW, WIDE = "a: INT", "b: ARRAY<STRING>, a: INT"


def values(**fields):
    return {"one": fields, "many": [{"inner": [fields]}], "named": [("k", {"a": 1})]}


@pytest.mark.slow
def test_readers_and_merges_find_null_in_the_files_from_before_a_nested_field(tmp_path):
    destination = Destination.open(Location.of(tmp_path), None)
    narrow, wide = (parse_schema(SCHEMA.format(fields, NARROW)) for fields in (NARROW, WIDE))
    create_with_rows(destination, [row(0, **values(a=1))], [row(1, **values(a=1))], columns=narrow)
    before, log = set(committed_files(tmp_path)), DeltaLog(destination)
    apply_options(destination, log, TableOptions(BodySchema(wide)), ["orders"])
    assert set(committed_files(tmp_path)) == before

    names, expected = list(values()), [values(a=1, b=None)] * 2
    table = delta_table(tmp_path)
    assert table.to_pyarrow_dataset().to_table(columns=names).to_pylist() == expected
    assert pa.table(table.scan(names)).to_pylist() == expected
    frame = pl.scan_delta(str(tmp_path))
    assert frame.select("one", "many").collect().to_dicts() == [
        {"one": each["one"], "many": each["many"]} for each in expected
    ]
    assert duckdb.sql("SELECT one.a, one.b FROM frame").fetchall() == [(1, None)] * 2
    Maintenance(destination, log, ["orders"]).run(id, lambda: False)
    assert len(committed_files(tmp_path)) == 1
    assert delta_table(tmp_path).to_pyarrow_dataset().to_table(columns=names).to_pylist() == expected

    apply_options(destination, log, TableOptions(BodySchema(parse_schema(SCHEMA.format(WIDE, WIDE)))), ["orders"])
    assert pa.table(delta_table(tmp_path).scan(["named"]))["named"].to_pylist() == [[("k", {"a": 1, "b": None})]] * 2
