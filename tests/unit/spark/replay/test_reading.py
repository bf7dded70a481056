"""The selection of an archive's files, the order of their rows, and the batches that a replay makes of them."""

import random
from datetime import date, timedelta
from unittest.mock import patch

import pyarrow as pa
import pyarrow.parquet as pq
import pytest
from deltalake import DeltaTable

from forebay_spark.archive import read_archive, reading
from forebay_spark.archive.progress import ArchiveError
from forebay_spark.archive.reading import TimeRange, select_files
from forebay_spark.archive.table import EVENT_TIME_PROPERTY
from forebay_spark.errors import OptionError
from forebay_spark.replay import batches, ordering
from forebay_spark.replay.batches import divide, identify
from forebay_spark.replay.ordering import OrderedReader
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import ArrowFiles
from forebay_spark.storage.local import LocalStorage
from support.spark.archive_files import START, append_to_table, row, write_part

DAY = 86_400
ALWAYS = TimeRange()
SECOND_DAY = TimeRange.between(date(2026, 3, 2), date(2026, 3, 3))


def selected(root, times=ALWAYS, queues=()):
    return select_files(None, Location.of(root), queues, times).files


def read(root, times=ALWAYS):
    return OrderedReader(ArrowFiles()).read(selected(root, times), times)


def positions(tables):
    return [position for table in tables for position in table["position"].to_pylist()]


@pytest.mark.slow
def test_a_date_range_lists_only_its_own_directories(tmp_path, monkeypatch):
    files = [write_part(tmp_path, [row(day, day * DAY)], day) for day in range(3)]
    listed, list_files = set(), LocalStorage.files
    monkeypatch.setattr(LocalStorage, "files", lambda self, path: listed.add(path) or list_files(self, path))
    assert [file.location for file in selected(tmp_path, SECOND_DAY)] == [Location.of(files[1])]
    assert listed == {Location.of(files[1].parent)}


def test_a_listing_that_overlaps_a_merge_omits_no_rows(tmp_path, monkeypatch):
    inputs = [write_part(tmp_path, [row(index)], index) for index in range(2)]
    list_files = LocalStorage.files

    def list_during_merge(self, directory):
        monkeypatch.setattr(LocalStorage, "files", list_files)
        found = list_files(self, directory)
        write_part(tmp_path, [row(0), row(1)], 0, 1)
        for file in inputs:
            file.unlink()
        return found[:1]

    monkeypatch.setattr(LocalStorage, "files", list_during_merge)
    assert positions(read(tmp_path)) == [0, 1]


def test_table_partitioned_by_event_time_is_still_selected_by_receipt_time(tmp_path):
    rows = [row(0, 0, date=date(2026, 3, 2)), row(1, DAY, date=date(2020, 1, 1)), row(2, DAY, queue="returns")]
    append_to_table(tmp_path, rows)
    DeltaTable(tmp_path).alter.set_table_properties({EVENT_TIME_PROPERTY: "at"}, raise_if_not_exists=False)
    assert [file.location.parent.name for file in selected(tmp_path, SECOND_DAY, ["orders"])] == ["date=2020-01-01"]
    with pytest.raises(OptionError, match="has no queue ordres: use one of orders, returns"):
        selected(tmp_path, queues=["ordres"])


def test_read_archive_refuses_a_time_as_text():
    with pytest.raises(OptionError, match="since is '2026-03-01': pass a date"):
        read_archive(None, "lake", since="2026-03-01")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("memory", "options"),
    [(1 << 30, {}), (4000, {}), (4000, {"write_statistics": False}), (1, {"use_deprecated_int96_timestamps": True})],
)
def test_rows_are_read_in_order_of_receipt_whatever_the_layout(tmp_path, monkeypatch, memory, options):
    monkeypatch.setattr(ordering, "MAX_BUFFERED_BYTES", memory)
    generator = random.Random(0)
    rows = [row(position, generator.randrange(20)) for position in generator.sample(range(300), 300)]
    rows[100:] = sorted(rows[100:], key=lambda each: each["timestamp"])
    for index in range(3):
        write_part(tmp_path, rows[index * 100 : index * 100 + 100], index, row_group_size=30, **options)
    since, until = START + timedelta(seconds=2), START + timedelta(seconds=18)
    expected = sorted((each["timestamp"], each["position"]) for each in rows if since <= each["timestamp"] < until)
    assert positions(read(tmp_path, TimeRange.between(since, until))) == [position for _, position in expected]


@pytest.mark.slow
def test_files_that_overlap_in_time_are_merged_in_bounded_memory(tmp_path, monkeypatch):
    monkeypatch.setattr(ordering, "MAX_BUFFERED_BYTES", 200_000)
    for index in range(20):
        write_part(tmp_path, [row(n, n, body=bytes(1000)) for n in range(index, 2000, 20)], index)
    before, peak, found = pa.total_allocated_bytes(), 0, []
    for table in read(tmp_path):
        peak = max(peak, pa.total_allocated_bytes() - before)
        found += positions([table])
    assert found == list(range(2000))
    assert peak < 1_000_000


def test_corrupt_archive_file_is_named_in_the_error(tmp_path):
    file = write_part(tmp_path, [row(0)], 0)
    backup = file.read_bytes()
    file.write_bytes(b"damaged")
    with pytest.raises(ArchiveError, match=r"cannot read .*part-00000001-00000\.parquet.* from a backup"):
        positions(read(tmp_path))
    file.write_bytes(backup)
    assert positions(read(tmp_path)) == [0]


def test_archive_is_read_once_a_file_without_its_columns_is_removed(tmp_path):
    write_part(tmp_path, [row(0)], 0)
    file = write_part(tmp_path, [row(1)], 1)
    pq.write_table(pa.table({"other": [1]}), file)
    with pytest.raises(ArchiveError, match="remove it from the archive"):
        positions(read(tmp_path))
    file.unlink()
    assert positions(read(tmp_path)) == [0]


def test_archive_is_listed_once_its_merges_have_finished(tmp_path):
    write_part(tmp_path, [row(0)], 0)
    merging = patch.object(reading, "_list_parts", side_effect=lambda *_: [object()])
    with merging, pytest.raises(ArchiveError, match="try again when the archive job has finished"):
        selected(tmp_path)
    assert len(selected(tmp_path)) == 1


@pytest.fixture
def small_batches(monkeypatch):
    for name, value in (("POSITION_INTERVAL", 10), ("MAX_ROWS", 7), ("MAX_BYTES", 100)):
        monkeypatch.setattr(batches, name, value)


@pytest.mark.usefixtures("small_batches")
def test_batches_are_the_same_after_files_were_merged(tmp_path):
    rows = [row(position, position, body=bytes(60 if position in (13, 14) else 1)) for position in range(1, 24)]
    for part in (rows[:3], rows[3:10], rows[10:13], rows[13:]):
        append_to_table(tmp_path, part)
    before = list(divide(read(tmp_path)))
    DeltaTable(tmp_path).optimize.compact()
    assert len(selected(tmp_path)) == 1
    assert list(divide(read(tmp_path))) == before
    assert [positions([batch])[-1] for batch in before] == [7, 10, 14, 20, 23]
    assert positions(before) == list(range(1, 24))


@pytest.mark.usefixtures("small_batches")
def test_deleting_old_rows_changes_only_the_batches_next_to_them(tmp_path):
    first = write_part(tmp_path, [row(position, body=b"") for position in range(1, 4)], 0)
    write_part(tmp_path, [row(position, DAY, body=b"") for position in range(4, 31)], 1)
    before = list(map(identify, divide(read(tmp_path))))
    first.unlink()
    assert list(map(identify, divide(read(tmp_path))))[1:] == before[2:]
    assert len(set(before)) == len(before) == 6
