"""A DELETE also reaches the rows that a table's constraints have kept out."""

import json
import time
from datetime import UTC, date, datetime

import pyarrow as pa
import pyarrow.parquet as pq
import pytest
from deltalake import DeltaTable

from forebay.api.jobs.table_schema import parse_schema
from forebay_spark.archive import delete_rows
from forebay_spark.archive.columns import TABLE_SCHEMA, file_schema, full_schema
from forebay_spark.archive.delta.log import DeltaLog
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.erasure.rejected_rows import RejectedRows
from forebay_spark.archive.files import FileWriter, Target
from forebay_spark.archive.progress import QueueLayout
from forebay_spark.archive.schemas.changes import apply_options
from forebay_spark.archive.schemas.history import BodySchema
from forebay_spark.archive.schemas.settings import TableOptions
from forebay_spark.archive.table import EVENT_TIME_PROPERTY, SCHEMA_PROPERTY
from forebay_spark.errors import MissedRowsError, OptionError, StorageError
from forebay_spark.runtime.locations import Location
from support.spark.archive_files import create_with_rows, row
from support.spark.maintenance import maintain

pytestmark = pytest.mark.usefixtures("without_syncs")

LATER = datetime(2999, 1, 1, tzinfo=UTC)


@pytest.fixture
def table(tmp_path):
    table = Destination.open(Location.of(tmp_path), None)
    create_with_rows(table, [row(0, address="ann"), row(1, address="bob")])
    target = Target(table.arrow_files(), QueueLayout(table.root, "orders").rejected, by_date=False)
    files = (
        [row(2, address="ann"), row(3, address="eve"), row(4, address="ann", timestamp=LATER)],
        [row(5, address="ann")],
    )
    for rows in files:
        with FileWriter(target) as writer:
            writer.write(date.min, pa.Table.from_pylist(rows, file_schema(TABLE_SCHEMA)))
    return table


def rejected(tmp_path):
    return sorted(pq.read_table(tmp_path / "_delta_log/.forebay/orders/rejected")["position"].to_pylist())


def log_delete(tmp_path, predicate):
    """Log a DELETE as delta-spark does, or without a condition, as Trino does."""
    parameters = {"predicate": json.dumps([predicate])} if predicate else {"queryId": "1"}
    commit = {"timestamp": int(time.time() * 1000), "operation": "DELETE", "operationParameters": parameters}
    (tmp_path / "_delta_log" / f"{1:020}.json").write_text(json.dumps({"commitInfo": commit}))


def test_delete_keeps_the_rows_that_do_not_match_or_were_rejected_after_it(table, tmp_path):
    log_delete(tmp_path, "position#7L IN (2,4)")
    RejectedRows(table.storage, table.root).follow(DeltaTable(tmp_path))
    assert rejected(tmp_path) == [3, 4, 5]


def test_empty_condition_is_refused(tmp_path):
    with pytest.raises(OptionError, match="the condition is empty"):
        delete_rows(str(tmp_path), " ")


@pytest.mark.slow
@pytest.mark.parametrize("engine", ["deltalake", "spark"])
def test_job_applies_a_delete_to_the_rows_that_were_rejected_before_it(table, tmp_path, engine):
    if engine == "spark":
        log_delete(tmp_path, "((date#12 > 2026-02-01) AND position#7L IN (2,4,5))")
    else:
        DeltaTable(tmp_path).delete("address = 'ann' AND queue = 'orders'")
    maintain(table)
    assert rejected(tmp_path) == [3, 4]


@pytest.mark.slow
@pytest.mark.parametrize("condition", ["(address#12 = secret)", "(address#12 = address)", "(secret#1 = 1)", None])
def test_condition_that_cannot_be_applied_is_reported_without_its_text(table, tmp_path, caplog, condition):
    log_delete(tmp_path, condition)
    maintain(table)
    assert ("version 1 cannot be applied" in caplog.text, "secret" in caplog.text) == (True, False)
    assert rejected(tmp_path) == [2, 3, 4, 5]


@pytest.mark.slow
def test_delete_rows_also_finds_what_only_rejected_rows_have(table, tmp_path):
    assert [delete_rows(str(tmp_path), f"address = '{name}'") for name in ("eve", "bob")] == [1, 1]
    assert rejected(tmp_path) == [2, 4, 5]
    with pytest.raises(StorageError, match="nobody"):
        delete_rows(str(tmp_path), "nobody = 1")


@pytest.mark.slow
def test_date_that_spark_logs_without_quotes_is_no_subtraction(table, tmp_path, caplog):
    log_delete(tmp_path, "(date#2 > 2026-06-01)")
    maintain(table)
    assert (rejected(tmp_path), caplog.text) == ([2, 3, 4, 5], "")


@pytest.mark.slow
def test_rejected_row_has_the_date_of_its_event(tmp_path):
    table, columns = Destination.open(Location.of(tmp_path), None), parse_schema("at TIMESTAMP")
    create_with_rows(table, [row(0)], columns=columns)
    properties = {SCHEMA_PROPERTY: "at TIMESTAMP", EVENT_TIME_PROPERTY: "at"}
    DeltaTable(tmp_path).alter.set_table_properties(properties, raise_if_not_exists=False)
    rows = [row(1, at=datetime(2026, 2, 1, tzinfo=UTC)), row(2)]
    with FileWriter(Target(table.arrow_files(), QueueLayout(table.root, "orders").rejected, by_date=False)) as writer:
        writer.write(date.min, pa.Table.from_pylist(rows, file_schema(full_schema(columns))))
    delete_rows(str(tmp_path), "date = '2026-03-01'")
    assert rejected(tmp_path) == [1]


def test_rejected_row_whose_value_is_only_in_its_body_counts_as_missed(tmp_path):
    table, columns = Destination.open(Location.of(tmp_path), None), parse_schema("id INT")
    create_with_rows(table, [row(0, id=1)], columns=columns)
    rows = [row(1, body=b'{"id": -1}', body_error="column id: violates the constraint positive"), row(2, id=2)]
    with FileWriter(Target(table.arrow_files(), QueueLayout(table.root, "orders").rejected, by_date=False)) as writer:
        writer.write(date.min, pa.Table.from_pylist(rows, file_schema(full_schema(columns))))
    with pytest.raises(MissedRowsError, match=r"may miss 1 rejected row in .*/QUEUE/rejected"):
        delete_rows(str(tmp_path), "id = -1")
    assert delete_rows(str(tmp_path), "queue = 'orders' AND position = 1") == 1
    assert rejected(tmp_path) == [2]


def test_column_that_was_added_later_is_read_from_the_bodies_of_rejected_rows(table, tmp_path):
    target = Target(table.arrow_files(), QueueLayout(table.root, "orders").rejected, by_date=False)
    rows = [row(6, body=b'{"id": 42}'), row(7, body=b'{"id": 43}'), row(8, body=None)]
    with FileWriter(target) as writer:
        writer.write(date.min, pa.Table.from_pylist(rows, file_schema(TABLE_SCHEMA)))
    apply_options(table, DeltaLog(table), TableOptions(BodySchema(parse_schema("id INT"))), ["orders"])
    assert delete_rows(table.root, "id = 42") == 1
    assert rejected(tmp_path) == [2, 3, 4, 5, 7, 8]


@pytest.mark.slow
def test_rejected_row_that_spark_would_not_select_stops_the_deletion(table, tmp_path):
    condition = "position > 1 AND address <> 42"
    with pytest.raises(OptionError, match=r"selects 4 rejected rows in .* that Spark SQL would not select"):
        delete_rows(table.root, condition)
    assert delete_rows(table.root, condition, force=True) == 4
