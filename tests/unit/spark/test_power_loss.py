"""What a job has written to a local disk survives a power loss, because the job then deletes or commits its input."""

import errno
import os
from datetime import date

import pyarrow as pa
import pytest
from deltalake.transaction import Transaction

from forebay_spark.archive.delta.log import Change, DeltaLog, create_table
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.files import FileWriter, Target
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import ArrowFiles
from forebay_spark.storage.local import LocalStorage
from support.common.sync_recorder import recorded_syncs

STORAGE = LocalStorage()


def task_output(root):
    """Write a file as Spark does, without a sync."""
    (root / "output").write_bytes(b"new")
    return Location.of(root / "output")


WRITES = {
    "write": lambda target, root: STORAGE.write(target, b"new"),
    "replace": lambda target, root: STORAGE.replace(target, b"new", STORAGE.version(target)),
    "move": lambda target, root: STORAGE.move(task_output(root), target),
    "move_if_unchanged": lambda target, root: STORAGE.move_if_unchanged(
        task_output(root), target, STORAGE.version(target)
    ),
}


def refuse_link(*_):
    raise OSError(errno.EPERM, "no hard links")


@pytest.mark.parametrize("links", [True, False], ids=["hard links", "no hard links"])
@pytest.mark.parametrize("old", [None, b"old"])
@pytest.mark.parametrize("write", WRITES)
def test_file_is_replaced_atomically_and_is_durable_on_return(tmp_path, monkeypatch, write, old, links):
    name = "peer=a/date=1/rows"
    if old:
        STORAGE.write(Location.of(tmp_path / name), old)
    if not links:
        monkeypatch.setattr(os, "link", refuse_link)
    with recorded_syncs(tmp_path) as syncs:
        WRITES[write](Location.of(tmp_path / name), tmp_path)
        assert syncs.durable().get(name) == b"new"
        assert syncs.versions(name) == {old, b"new"}


@pytest.mark.parametrize("name", ["spill/file", "spill"])
def test_deleted_file_or_directory_does_not_return(tmp_path, name):
    STORAGE.write(Location.of(tmp_path / "spill/file"), b"old")
    with recorded_syncs(tmp_path) as syncs:
        STORAGE.delete(Location.of(tmp_path / name))
        assert name not in syncs.durable()


def test_files_that_a_task_reports_are_durable_with_their_new_directories(tmp_path):
    with recorded_syncs(tmp_path) as syncs:
        with FileWriter(Target(ArrowFiles(), Location.of(tmp_path / "queue=a"), by_date=True)) as writer:
            for day in (1, 2):
                writer.write(date(2026, 3, day), pa.table({"position": [day]}))
        assert len(writer.written) == 2
        assert syncs.durable() == syncs.current()


def test_table_version_is_durable_once_it_is_read_or_committed(tmp_path):
    destination = Destination(Location.of(tmp_path), STORAGE)
    with recorded_syncs(tmp_path) as syncs:
        create_table(destination, [], [])
        log = DeltaLog(destination)
        with log.latest():
            assert syncs.durable() == syncs.current()
        log.commit(lambda _: Change(transactions=[Transaction("reader", 1)]))
        assert f"_delta_log/{1:020}.json" in syncs.durable()
        assert syncs.durable() == syncs.current()
