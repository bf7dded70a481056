"""How tasks write files, and which files of a table are merged."""

from datetime import date, timedelta
from pathlib import PurePosixPath

import pyarrow as pa
import pyarrow.parquet as pq

from forebay_spark.archive import files
from forebay_spark.archive.files import FileWriter, Target
from forebay_spark.archive.maintenance.housekeeping import plan_merges
from forebay_spark.archive.table import TableFile
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import ArrowFiles

DAY = date(2026, 3, 1)
MIB = 1 << 20


def test_rows_of_more_dates_than_open_files_are_all_written_in_order(tmp_path, monkeypatch):
    monkeypatch.setattr(files, "ROW_GROUP_BYTES", 16)
    monkeypatch.setattr(files, "MAX_OPEN_FILES", 2)
    with FileWriter(Target(ArrowFiles(), Location.of(tmp_path), by_date=True)) as writer:
        for position in range(20):
            writer.write(DAY + timedelta(position % 5), pa.table({"position": [position]}))

    found = {}
    for file in writer.written:
        found.setdefault(file.location.parent.name, []).extend(
            pq.read_table(str(file.location))["position"].to_pylist()
        )
    assert found == {f"date={DAY + timedelta(day)}": list(range(day, 20, 5)) for day in range(5)}
    assert len(writer.written) > 5


def file(position, size=1, store="eu"):
    location = Location(PurePosixPath(f"/{store}-{position}"))
    return TableFile(location, size, 1, "orders", DAY, store, "a", range(position, position + 1), None)


def merged(*table_files):
    return [[each.location.name for each in group] for group in plan_merges(table_files, 128 * MIB)]


def test_only_adjacent_files_of_one_store_and_priority_are_merged():
    others = file(1, store="us"), file(1 << 48), file(3, 64 * MIB), file(4)
    assert merged(file(2), file(1), *others) == [["eu-1", "eu-2"]]


def test_a_file_is_rewritten_only_if_that_doubles_its_size():
    assert merged(file(1, 8 * MIB), file(2, MIB), file(3, MIB)) == [["eu-2", "eu-3"]]
    assert merged(file(1, 2 * MIB), file(2, MIB), file(3, MIB)) == [["eu-1", "eu-2", "eu-3"]]
