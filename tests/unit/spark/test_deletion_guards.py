"""The cases in which a job must not delete a file. The storage is a fake."""

from datetime import timedelta
from pathlib import PurePosixPath
from unittest.mock import Mock

import pytest

from forebay_spark.archive.erasure.deletion import TableDeletion
from forebay_spark.archive.maintenance.vacuum import DATE_PREFIX, QUEUE_PREFIX, Vacuum
from forebay_spark.errors import BusyError
from forebay_spark.storage import s3
from forebay_spark.storage.s3 import StorageError

ORIGINAL = {"size": 10, "last_modified": 5}


def move(monkeypatch, copy):
    monkeypatch.setattr(s3, "_key", str)
    storage = Mock(_head={"source": ORIGINAL, "target": copy}.get)
    return storage, lambda: s3.S3Storage.move(storage, "source", "target")


@pytest.mark.parametrize("copy", [None, ORIGINAL | {"size": 9}, ORIGINAL | {"last_modified": 4}])
def test_source_of_a_move_stays_unless_the_server_has_made_the_copy(monkeypatch, copy):
    storage, run = move(monkeypatch, copy)
    with pytest.raises(StorageError, match="has not made the copy"):
        run()
    assert not storage._delete_object.called


def test_source_of_a_move_is_deleted_after_its_copy(monkeypatch):
    storage, run = move(monkeypatch, ORIGINAL)
    run()
    storage._delete_object.assert_called_once_with("source")


class FakeLocation(PurePosixPath):
    @property
    def path(self):
        return self


def test_vacuum_leaves_what_was_never_a_file_of_the_table(monkeypatch):
    root, day = FakeLocation("/lake/table"), f"{QUEUE_PREFIX}jobs/{DATE_PREFIX}2026-01-01"
    unused, old_part, directory = (f"{day}/part-{name}.parquet" for name in ("unused", "old", "directory"))
    outside = ["../other/part-0.parquet", "/elsewhere/part-0.parquet"]
    listed = [unused, old_part, directory, "notes.txt", *outside]
    table = Mock(vacuum=lambda *_, full, **__: listed if full else outside)
    target = "forebay_spark.archive.maintenance.vacuum.is_unconverted_part"
    monkeypatch.setattr(target, lambda _storage, _root, file: file == root / old_part)
    vacuum = Mock(_root=root, _removed_earlier=lambda _: ())
    vacuum._storage.is_directory = (root / directory).__eq__
    assert Vacuum._expired_files(vacuum, table, timedelta(days=7)) == {root / unused}


def test_deletion_of_rows_discards_neither_its_committed_files_nor_those_of_other_writers():
    failed, committed, foreign = map(FakeLocation, ("part-ours-0", "part-ours-1", "part-theirs-0"))
    task = Mock(target=Mock(directory=FakeLocation("/lake/table"), tag="ours"), changes=None)
    deletion = Mock()
    storage = deletion._destination.storage
    storage.files.return_value = [Mock(location=each) for each in (failed, committed, foreign)]
    TableDeletion._discard(deletion, [task], {committed})
    storage.delete.assert_called_once_with(failed)


@pytest.mark.parametrize(("error", "is_discarded"), [(BusyError, True), (OSError, False)])
def test_deletion_of_rows_keeps_the_files_of_a_commit_that_may_still_arrive(error, is_discarded):
    deletion = Mock(_run=lambda _: [])
    deletion._log.commit.side_effect = error("the commit has failed")
    with pytest.raises(error):
        TableDeletion._replace(deletion, {}, None)
    assert deletion._discard.called == is_discarded
