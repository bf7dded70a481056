"""The files of a table that must outlast another engine's vacuum. Trino's rule is imitated.

Never record the tables again. Each has a position, a cleared gap, a replay key, the complete replay `once:march`, and
the rejected row 9. The table `earlier` has them only outside `_delta_log`, as 0.11.0 wrote them.
"""

import shutil
import tarfile
from unittest.mock import Mock

import pyarrow.parquet as pq
import pytest
from deltalake import DeltaTable

from forebay_spark.archive import delete_rows
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.replay_key import read_marks
from forebay_spark.archive.upgrades import protect_files
from forebay_spark.replay.receipts import Receipt
from forebay_spark.runtime.locations import Location
from support.common.archives import extract_all
from support.common.environment import DATA
from support.spark.jobs import run_job
from support.spark.ledgers import commit_rows, open_ledger
from support.spark.shared_tables import maintain, positions, vacuum_like_trino


@pytest.fixture
def tables(tmp_path):
    with tarfile.open(DATA / "table-protected-files-v1.tar.xz") as archive:
        extract_all(archive, tmp_path)
    return tmp_path


@pytest.mark.slow
@pytest.mark.parametrize("name", ["earlier", "protected"])
def test_vacuum_of_another_engine_destroys_none_of_the_files_of_the_jobs(tables, name):
    path = tables / name
    table = Destination.open(Location.of(path), None)
    progress, key = open_ledger(table).progress, read_marks(table.storage, table.root).key
    if name == "earlier":
        maintain(table)
    vacuum_like_trino(path)

    assert not (path / "_forebay").exists()
    assert key
    assert read_marks(table.storage, table.root).key == key
    assert Receipt(table.storage, table.root, "once:march").exists()
    assert [gap["cleared"] for gap in run_job(None, "gaps", "--output", path).details["recorded"]] == [True]
    assert pq.read_table(path / "_delta_log/.forebay/orders/rejected")["position"].to_pylist() == [9]
    ledger = open_ledger(table)
    assert ledger.progress == progress
    commit_rows(table, ledger, [6])
    maintain(table)
    assert positions(table) == [0, 1, 2, 3, 6]
    assert len(list(path.glob("_delta_log/.forebay/orders/positions/*"))) == 1


def test_deletion_finds_the_rows_that_an_earlier_release_has_rejected(tables):
    assert delete_rows(str(tables / "earlier"), "position = 9") == 1
    assert not list((tables / "earlier").glob("**/rejected/*"))


def test_dry_run_examines_the_rows_that_an_earlier_release_has_rejected_and_leaves_them_in_place(tables, caplog):
    files = set(tables.rglob("*"))
    delete_rows(str(tables / "earlier"), "position = 9 AND queue <> 42", dry_run=True)
    assert "1 rejected row" in caplog.text
    assert set(tables.rglob("*")) == files


def rejected_files(path):
    """Return whether each file of rejected rows is protected."""
    return sorted("_delta_log" in file.parts for file in path.glob("**/rejected/*"))


@pytest.mark.parametrize("was_copied", [False, True], ids=["at first", "after a kill"])
def test_rejected_rows_of_an_earlier_release_end_in_their_protected_place_alone(tables, was_copied):
    path = tables / "earlier"
    if was_copied:
        [directory] = path.glob("**/rejected")
        shutil.copytree(directory, path / "_delta_log/.forebay/orders/rejected")
    table = Destination.open(Location.of(path), None)
    protect_files(table.storage, table.root, DeltaTable(path))
    assert rejected_files(path) == [True]


def test_rejected_rows_stay_if_their_move_fails(tables, monkeypatch):
    path = tables / "earlier"
    table = Destination.open(Location.of(path), None)
    monkeypatch.setattr(type(table.storage), "move_if_unchanged", Mock(side_effect=FileNotFoundError))
    protect_files(table.storage, table.root, DeltaTable(path))
    assert rejected_files(path) == [False]
