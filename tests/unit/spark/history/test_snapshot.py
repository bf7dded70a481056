"""A snapshot that follows the log equals one that is loaded anew, and describes only the files that change."""

import pytest

from forebay_spark.archive import delete_rows
from forebay_spark.archive import table as table_module
from forebay_spark.archive.delta.log import DeltaLog
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.maintenance.housekeeping import Maintenance
from forebay_spark.history.snapshot import Snapshot, TableAccess
from forebay_spark.runtime.locations import Location
from support.spark.archive_files import create_with_rows, row
from support.spark.archives import delta_table
from support.spark.ledgers import commit_rows, open_ledger, write_version

QUEUE = "eu: new+old"


@pytest.fixture
def table(tmp_path):
    destination = Destination.open(Location.of(tmp_path), None)
    create_with_rows(destination, *([row(each, queue=QUEUE, store="main", incarnation="a")] for each in range(3)))
    return destination


def pieces(snapshot, start=0):
    found = (piece for series in snapshot.series(QUEUE) for piece in snapshot.pieces(series, range(start, 99), None))
    return [(piece.file.location, piece.positions) for piece in found]


@pytest.mark.slow
def test_snapshot_follows_every_kind_of_commit(table, tmp_path):
    access, ledger = TableAccess.of(table.root), open_ledger(table, queue=QUEUE)
    snapshot = Snapshot(access)
    changes = [
        lambda: commit_rows(table, ledger, [3, 4], queue=QUEUE),
        lambda: delete_rows(table.root, "position = 3"),
        lambda: Maintenance(table, DeltaLog(table), [QUEUE]).run(id, lambda: False),
        lambda: delta_table(tmp_path).delete("position = 1"),
        lambda: delta_table(tmp_path).restore(2),
        lambda: write_version(table, delta_table(tmp_path).version()),
        lambda: delta_table(tmp_path).delete(),
    ]
    for change in changes:
        before = pieces(snapshot)
        change()
        assert snapshot.refresh(access)
        assert before != pieces(snapshot) == pieces(Snapshot(access))


def test_refresh_describes_only_the_new_files(table, monkeypatch):
    access, described = TableAccess.of(table.root), []
    snapshot = Snapshot(access)
    assert [positions for _, positions in pieces(snapshot, 2)] == [range(2, 3)]
    commit_rows(table, open_ledger(table, queue=QUEUE), [3], queue=QUEUE)
    describe = table_module._describe
    monkeypatch.setattr(table_module, "_describe", lambda *arguments: described.append(1) or describe(*arguments))
    snapshot.refresh(access)
    assert (len(pieces(snapshot)), len(described)) == (4, 1)
