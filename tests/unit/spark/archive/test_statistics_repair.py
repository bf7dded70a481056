"""Logging a file again with complete statistics changes none of the table's rows."""

import pytest

from forebay_spark.archive.delta.log import DeltaLog
from forebay_spark.archive.delta.statistics import STATISTICS_PROPERTY
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.maintenance.repair import repair_statistics
from forebay_spark.runtime.locations import Location
from support.spark.archive_files import append_to_table, create_with_rows, row
from support.spark.archives import delta_table, table_rows

pytestmark = pytest.mark.usefixtures("without_syncs")


@pytest.fixture
def table(tmp_path):
    """A table whose statistics cover too few columns."""
    destination = Destination.open(Location.of(tmp_path), None)
    create_with_rows(destination, [row(0)], [row(1)])
    delta_table(tmp_path).alter.set_table_properties({STATISTICS_PROPERTY: "position"})
    return destination


def test_repair_does_not_restore_a_file_that_was_deleted_meanwhile(table, tmp_path):
    def delete_and_continue():
        delta_table(tmp_path).delete("position = 0")
        return False

    repair_statistics(table, DeltaLog(table), delete_and_continue)
    assert table_rows(tmp_path, "position", "queue") == [(1, "orders")]


def test_repair_gives_no_partition_to_a_file_without_one(table, tmp_path):
    append_to_table(tmp_path, [row(2, date=None)])
    commit = max(tmp_path.glob("_delta_log/*.json"))
    commit.write_text(commit.read_text().replace("minValues", "otherValues"))  # so that its bounds are missing
    repair_statistics(table, DeltaLog(table), lambda: False)
    assert table_rows(tmp_path, "position", "date")[-1] == (2, None)
