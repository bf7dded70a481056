"""A DELETE also reaches the rows that a table's constraints have kept out."""

import json
import time
from datetime import UTC, date, datetime

import pyarrow as pa
import pyarrow.parquet as pq
import pytest
from deltalake import DeltaTable

from forebay_spark.archive import delete_rows
from forebay_spark.archive.columns import TABLE_SCHEMA, file_schema
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.files import FileWriter, Target
from forebay_spark.archive.progress import QueueLayout
from forebay_spark.errors import OptionError, StorageError
from forebay_spark.runtime.locations import Location
from support.spark.archive_files import create_with_rows, row
from unit.spark.archive.test_foreign_files import maintain

pytestmark = [pytest.mark.usefixtures("without_syncs"), pytest.mark.slow]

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
    return sorted(pq.read_table(tmp_path / "_forebay/orders/rejected")["position"].to_pylist())


def commit_as_spark(tmp_path, predicate):
    parameters = {"predicate": json.dumps([predicate])}
    commit = {"timestamp": int(time.time() * 1000), "operation": "DELETE", "operationParameters": parameters}
    (tmp_path / "_delta_log" / f"{1:020}.json").write_text(json.dumps({"commitInfo": commit}))


@pytest.mark.parametrize("engine", ["deltalake", "spark"])
def test_job_applies_a_delete_to_the_rows_that_were_rejected_before_it(table, tmp_path, engine):
    if engine == "spark":
        commit_as_spark(tmp_path, "((address#12 = 'ann') AND (position#7L < 9))")
    else:
        DeltaTable(tmp_path).delete("address = 'ann' AND queue = 'orders'")
    maintain(table)
    assert rejected(tmp_path) == [3, 4]


def test_condition_that_cannot_be_applied_is_reported_without_its_text(table, tmp_path, caplog):
    commit_as_spark(tmp_path, "(address#12 = secret)")
    maintain(table)
    assert ("version 1 cannot be applied" in caplog.text, "secret" in caplog.text) == (True, False)
    assert rejected(tmp_path) == [2, 3, 4, 5]


def test_delete_rows_also_finds_what_only_rejected_rows_have(table, tmp_path):
    assert [delete_rows(str(tmp_path), f"address = '{name}'") for name in ("eve", "bob")] == [1, 1]
    assert rejected(tmp_path) == [2, 4, 5]
    with pytest.raises(OptionError, match="the condition is empty"):
        delete_rows(str(tmp_path), " ")
    with pytest.raises(StorageError, match="nobody"):
        delete_rows(str(tmp_path), "nobody = 1")
