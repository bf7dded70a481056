"""A Parquet archive holds exactly the batches that its progress records, also after a crash or a conversion."""

import itertools
import math
import shutil
from contextlib import contextmanager, suppress
from dataclasses import replace
from types import SimpleNamespace

import pyarrow as pa
import pytest

from forebay_spark.archive import conversion
from forebay_spark.archive.columns import PARQUET_FILE_SCHEMA
from forebay_spark.archive.conversion import convert_archive
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.files import FileWriter, verify_files
from forebay_spark.archive.parquet_archive import ParquetArchive
from forebay_spark.archive.progress import ArchiveError
from forebay_spark.errors import BusyError
from forebay_spark.runtime.locations import Location
from forebay_spark.storage.local import LocalStorage
from support.spark.archive_files import DAY, row, write_part
from support.spark.archives import Killed, committed_bodies, read_file

FIRST, SECOND = [row(0)], [row(1), row(2, DAY)]
BODIES = [b"0", b"1", b"2"]

pytestmark = pytest.mark.usefixtures("without_syncs")


class DyingStorage:
    """A fake storage that kills the run after some changes."""

    def __init__(self, changes):
        self._changes = changes

    def __getattr__(self, name):
        if name in ("replace", "move", "delete"):
            if not self._changes:
                raise Killed
            self._changes -= 1
        return getattr(LocalStorage(), name)


def destination(root, storage=None):
    return Destination(Location.of(root), storage or LocalStorage())


@contextmanager
def opened(root, storage=None, queue="orders"):
    with ParquetArchive(destination(root, storage), fenced=True).open(SimpleNamespace(queue=queue), None) as ledger:
        yield ledger


def commit(ledger, rows):
    """Commit a batch. Its `largest_body` stands for its positions, and counts the rows so far."""
    target, before = ledger.target(), ledger.progress
    with FileWriter(target) as writer:
        for each in rows:
            writer.write(each["date"], pa.Table.from_pylist([each], PARQUET_FILE_SCHEMA))
    progress = replace(before, batch=before.batch + 1, largest_body=before.largest_body + len(rows))
    ledger.commit(progress, verify_files(target.files, writer.written))


def visible_bodies(root):
    """Return what a reader finds that knows nothing of the progress."""
    files = root.glob("queue=*/date=*/*.parquet")
    return sorted(body for file in files for body in read_file(Location.of(file))["body"].to_pylist())


@pytest.mark.quick("deleted")
@pytest.mark.parametrize("staging", ["kept", "deleted"])
def test_next_run_finds_each_recorded_row_once_after_a_kill_at_any_change(tmp_path, staging):
    with opened(tmp_path / "start") as ledger:
        commit(ledger, FIRST)
    for changes in itertools.count():
        root = shutil.copytree(tmp_path / "start", tmp_path / str(changes))
        with suppress(Killed), opened(root, DyingStorage(changes)) as ledger:
            commit(ledger, SECOND)
            ledger.compact(lambda _: None)
            break
        if staging == "deleted":
            shutil.rmtree(root / "_forebay/orders/staging")
        with opened(root) as ledger:
            assert visible_bodies(root) == committed_bodies(root) == BODIES[: ledger.progress.largest_body], changes
    assert changes >= 10
    assert visible_bodies(root) == BODIES


def test_move_of_a_killed_run_that_arrives_after_the_next_run_adds_no_rows(tmp_path):
    storage, delayed = LocalStorage(), []

    def delay_move(source, target):
        delayed.extend((target, storage.read(source)))  # a server can read the source long before it writes the copy
        raise Killed

    network = DyingStorage(math.inf)
    network.move = delay_move
    with opened(tmp_path, network) as ledger, pytest.raises(Killed):
        commit(ledger, FIRST)
    with opened(tmp_path) as ledger:
        storage.write(*delayed)
        assert visible_bodies(tmp_path) == BODIES[: ledger.progress.largest_body]


def test_run_that_has_lost_its_lock_commits_nothing_once_another_has_started(tmp_path, monkeypatch):
    monkeypatch.setattr("fcntl.flock", lambda *_: None)
    with opened(tmp_path) as stale, opened(tmp_path), pytest.raises(BusyError):
        commit(stale, FIRST)
    assert visible_bodies(tmp_path) == []


def test_files_that_are_newer_than_a_restored_progress_are_refused_and_kept(tmp_path):
    record = tmp_path / "_forebay/orders/progress.json"
    with opened(tmp_path) as ledger:
        commit(ledger, FIRST)
        backup = record.read_bytes()
        commit(ledger, SECOND)
    record.write_bytes(backup)
    with pytest.raises(ArchiveError, match="is newer than"), opened(tmp_path):
        pass
    assert visible_bodies(tmp_path) == BODIES


@pytest.mark.parametrize(
    ("name", "problem"),
    [("mine.parquet", "was not written by the archive job"), (f"part-{'0' * 32}.parquet", "files of a Delta table")],
)
def test_conversion_refuses_a_file_that_the_table_would_omit(tmp_path, name, problem):
    file = write_part(tmp_path, FIRST, 0)
    shutil.copy(file, file.with_name(name))
    with pytest.raises(ArchiveError, match=problem):
        convert_archive(destination(tmp_path))


def test_conversion_keeps_every_row_and_admits_no_parquet_run_that_the_table_would_omit(tmp_path, monkeypatch):
    describe = conversion._add_actions

    def add_queue(*arguments):
        with opened(tmp_path, queue="returns") as ledger:
            commit(ledger, [row(3)])
        return describe(*arguments)

    with opened(tmp_path) as ledger:
        commit(ledger, FIRST + SECOND)
    with monkeypatch.context() as patch:
        patch.setattr(conversion, "_add_actions", add_queue)
        with pytest.raises(BusyError, match="has added a queue"):
            convert_archive(destination(tmp_path))
    with pytest.raises(ArchiveError, match="is being converted"), opened(tmp_path):
        pass

    convert_archive(destination(tmp_path))
    with pytest.raises(ArchiveError, match="has become a Delta table"), opened(tmp_path, queue="new"):
        pass
    assert committed_bodies(tmp_path) == [*BODIES, b"3"]
