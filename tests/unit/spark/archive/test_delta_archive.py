"""A Delta table's vacuum deletes only what nobody can still need, and its commits lose and repeat nothing."""

import os
import shutil
import time
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest

from forebay_spark.archive.columns import TABLE_SCHEMA
from forebay_spark.archive.delta import ledger as delta_ledger
from forebay_spark.archive.delta.actions import add_action
from forebay_spark.archive.delta.log import Change, DeltaLog
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.maintenance.housekeeping import Maintenance
from forebay_spark.archive.maintenance.vacuum import Vacuum
from forebay_spark.archive.progress import ArchiveError
from forebay_spark.errors import BusyError
from forebay_spark.runtime.locations import Location
from support.spark.archive_files import DAY, create_with_rows, row, write_part, write_rows
from support.spark.archives import committed_bodies, delta_table
from support.spark.ledgers import advance, open_ledger

pytestmark = pytest.mark.usefixtures("without_syncs")


@pytest.fixture
def table(tmp_path):
    destination = Destination.open(Location.of(tmp_path), None)
    create_with_rows(destination, [row(0)])
    return destination


def vacuum(table):
    Maintenance(table, DeltaLog(table), ["orders"]).run(lambda _: None, lambda: False)


def files_of(table):
    """Return the data files and records."""
    root = Path(table.root.path)
    return {*root.glob("queue=*/*/*"), *root.glob("_forebay/*/positions/*")}


def age(files, days):
    for file in files:
        os.utime(file, (time.time() - days * DAY,) * 2)


@pytest.mark.quick("6-False")
@pytest.mark.parametrize(("days", "is_deleted"), [(6, False), (8, True)])
def test_vacuum_deletes_only_abandoned_files_and_former_records_after_the_retention(table, tmp_path, days, is_deleted):
    ledger = open_ledger(table)
    abandoned = Path(write_rows(table, [row(1)]).location.path)
    unneeded = {abandoned, *tmp_path.glob("_forebay/*/positions/*")}
    advance(ledger)
    shutil.copy(abandoned, abandoned.with_name("another-program.parquet"))
    write_part(tmp_path, [row(2)], 0)  # as an earlier release would, which does not know tables
    age(files_of(table), days)
    write_rows(table, [row(3)])  # of a batch in progress
    delta_table(tmp_path).delete()  # readers of the previous version still need its old file
    before, version = files_of(table), delta_table(tmp_path).version()

    vacuum(table)
    assert before - files_of(table) == (unneeded if is_deleted else set())
    assert open_ledger(table).progress == ledger.progress
    # The new version makes every writer check its files again.
    assert delta_table(tmp_path).version() == version + is_deleted


def test_vacuum_keeps_a_file_that_is_committed_while_it_lists_the_table(table, tmp_path, monkeypatch):
    file = write_rows(table, [row(1)])
    expired_files = Vacuum._expired_files

    def list_and_commit(*arguments):
        expired = expired_files(*arguments)
        DeltaLog(table).commit(lambda _: Change([add_action(table.root, "orders", file, TABLE_SCHEMA)]))
        return expired

    age(files_of(table), 8)
    monkeypatch.setattr(Vacuum, "_expired_files", list_and_commit)
    vacuum(table)
    assert committed_bodies(tmp_path) == [b"0", b"1"]


def test_batch_that_a_vacuum_could_have_deleted_is_not_committed(table, monkeypatch):
    ledger = open_ledger(table)
    monkeypatch.setattr(delta_ledger, "time", SimpleNamespace(time=lambda: time.time() + 4 * DAY))
    with pytest.raises(ArchiveError, match="raise --retention"):
        advance(ledger, write_rows(table, [row(1)]))


def test_commit_replaces_neither_the_progress_of_a_later_run_nor_that_of_another_store(table):
    stale, current, other = open_ledger(table), open_ledger(table), open_ledger(table, "other")
    advance(current)
    with pytest.raises(BusyError, match="another run"):
        stale.commit(replace(stale.progress, batch=5))
    other.check_current()


def test_repeated_commit_adds_its_files_once(table, tmp_path):
    """A commit whose reply was lost is prepared again."""
    ledger = open_ledger(table)
    before, file = ledger.progress, write_rows(table, [row(1)])
    for _ in range(2):
        ledger.progress = before
        advance(ledger, file)
    assert committed_bodies(tmp_path) == [b"0", b"1"]


def test_vacuum_cleans_the_log_with_a_table_that_it_has_opened_after_the_deletions(table, monkeypatch):
    """The credentials with which it began may have expired."""
    module = "forebay_spark.archive.maintenance.vacuum"
    abandoned = Path(write_rows(table, [row(1)]).location.path)
    age([abandoned], 8)
    opened, cleaned = [], []

    def open_table(*_):
        opened.append((delta_table(table.root), abandoned.exists()))
        return opened[-1][0]

    monkeypatch.setattr(f"{module}.open_table", open_table)
    monkeypatch.setattr(f"{module}.clean_log", lambda _storage, _root, used, _stopping: cleaned.append(used))
    vacuum(table)
    assert opened[-1] == (cleaned[0], False)
