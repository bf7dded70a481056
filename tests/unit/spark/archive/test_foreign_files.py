"""Maintenance treats every file of a table alike, whatever its engine has called it."""

import json
import os
import string
import time
from datetime import timedelta
from pathlib import Path

import polars as pl
import pytest
from deltalake import DeltaTable

from forebay_spark.archive.delta.actions import logged_path
from forebay_spark.archive.delta.properties import RETENTION_PROPERTY
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.files import DataFile
from forebay_spark.archive.maintenance import vacuum as delta_vacuum
from forebay_spark.archive.progress import QueueLayout
from forebay_spark.archive.table import table_files
from forebay_spark.runtime.locations import Location
from support.spark.archive_files import DAY, create_with_rows, row
from support.spark.archives import committed_bodies, committed_files
from support.spark.maintenance import maintain

pytestmark = pytest.mark.usefixtures("without_syncs")


@pytest.fixture
def table(tmp_path):
    return Destination.open(Location.of(tmp_path), None)


def rename_file(root, name):
    """Give the first file another name, on the disk and in the log."""
    commit = root / "_delta_log" / f"{0:020}.json"
    old = next(entry["add"]["path"] for entry in map(json.loads, commit.read_text().splitlines()) if "add" in entry)
    (root / name).parent.mkdir(exist_ok=True)
    (root / old).rename(root / name)
    commit.write_text(commit.read_text().replace(old, name))


def test_new_files_are_logged_as_deltalake_spells_them(table, tmp_path):
    create_with_rows(table, [row(0, queue="é " + "".join(sorted(set(string.punctuation) - set("/\\%="))))])
    [file] = table_files(DeltaTable(tmp_path), table.root)
    assert logged_path(table.root, DataFile(file.location, file.date, 0, None)) == file.logged_path


def logged_directories(table):
    return [file.logged_path.partition("/")[0] for file in table_files(DeltaTable(str(table.root)), table.root)]


@pytest.mark.slow
def test_colons_are_escaped_because_java_takes_them_for_a_scheme(table, tmp_path):
    create_with_rows(table, [row(0, queue="shop::history")])
    assert logged_directories(table) == ["queue=shop%253A%253Ahistory"]
    assert pl.read_delta(str(tmp_path))["queue"].to_list() == ["shop::history"]


def test_file_with_colons_in_its_path_is_read_and_moved(table, tmp_path, monkeypatch):
    with monkeypatch.context() as earlier_release:
        earlier_release.setattr(QueueLayout, "table_data", QueueLayout.data)
        create_with_rows(table, [row(0, queue="shop::history")])
    assert (logged_directories(table), committed_bodies(tmp_path)) == (["queue=shop::history"], [b"0"])
    maintain(table, "shop::history")
    assert (logged_directories(table), committed_bodies(tmp_path)) == (["queue=shop%253A%253Ahistory"], [b"0"])


@pytest.mark.slow
def test_file_with_another_spelling_is_merged(table, tmp_path):
    create_with_rows(table, [row(0)], [row(1)])
    rename_file(tmp_path, "ab/é*.parquet")
    maintain(table, "orders")
    assert (len(committed_files(tmp_path)), committed_bodies(tmp_path)) == (1, [b"0", b"1"])


@pytest.mark.slow
@pytest.mark.parametrize("queue", ["shop::history", pytest.param("é+b", marks=pytest.mark.slow)])
def test_deleted_values_leave_the_files_and_the_log_after_the_retention(table, tmp_path, monkeypatch, queue):
    create_with_rows(table, [row(n, queue=queue, address=name) for n, name in enumerate(["secret-a", "secret-b", "x"])])
    settings = {"delta.enableChangeDataFeed": "true", "delta.logRetentionDuration": "interval 1 days"}
    DeltaTable(tmp_path).alter.set_table_properties(settings)
    for name in ("secret-a", "secret-b"):  # the second finds its row in a file of deltalake
        DeltaTable(tmp_path).delete(f"address = '{name}'")
    maintain(table)  # no job archives this queue any more

    for file in tmp_path.rglob("*"):
        os.utime(file, (time.time() - 2 * DAY,) * 2)
    monkeypatch.setattr(delta_vacuum, "retention", lambda _: timedelta())
    maintain(table)

    assert {Location.of(file) for file in tmp_path.rglob("[pc]*.parquet")} == set(committed_files(tmp_path))
    assert not [file for file in tmp_path.rglob("*") if file.is_file() and b"secret" in file.read_bytes()]
    assert pl.read_delta(str(tmp_path))["address"].to_list() == ["x"]


def test_removed_file_is_deleted_although_a_checkpoint_has_forgotten_it(table, tmp_path):
    create_with_rows(table, [row(0)])
    rename_file(tmp_path, "ab/other-engine.parquet")
    stranger = Path(tmp_path, "ab", "part-0.parquet")
    stranger.write_bytes(b"never in the table")
    DeltaTable(tmp_path).alter.set_table_properties({RETENTION_PROPERTY: "interval 1 days"})
    removal = {"path": "ab/other-engine.parquet", "dataChange": True, "deletionTimestamp": 1}
    (tmp_path / "_delta_log" / f"{2:020}.json").write_text(json.dumps({"remove": removal}))
    DeltaTable(tmp_path).create_checkpoint()
    for file in tmp_path.rglob("*"):
        os.utime(file, (time.time() - 2 * DAY,) * 2)

    maintain(table)

    assert list(stranger.parent.iterdir()) == [stranger]
