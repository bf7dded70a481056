"""Changes a table as its owner does with another engine, and uses it afterwards as the jobs do."""

import json
import os
import time
from pathlib import Path

from forebay_spark.archive import delete_rows
from forebay_spark.archive.delta.actions import metadata_entry
from forebay_spark.archive.delta.log import DeltaLog
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.maintenance.housekeeping import Maintenance
from forebay_spark.archive.progress import Progress
from forebay_spark.history.snapshot import Snapshot, TableAccess
from forebay_spark.runtime.locations import Location
from support.common.environment import CHECKOUT
from support.spark.archive_files import DAY, create_with_rows, row
from support.spark.archives import committed_bodies, committed_files, delta_table
from support.spark.ledgers import commit_rows, open_ledger

RECORDED = CHECKOUT / "tests" / "data" / "tables-of-delta-spark.tar.xz"
"""Tables that delta-spark has changed. `RECORD_TABLES=1 make test-delta-spark` records them again."""


def shared_table(path):
    """Create a table with the positions 0 to 3 in two files."""
    path.mkdir(exist_ok=True)
    table = Destination.open(Location.of(path), None)
    create_with_rows(table, [row(each, store="main", incarnation="a") for each in (0, 1)])
    commit_rows(table, open_ledger(table), [2, 3])
    return table


def commit_entries(table, *entries):
    """Write the next version, and return its number."""
    version = delta_table(table.root).version() + 1
    Path(table.root.path, "_delta_log", f"{version:020}.json").write_text("\n".join(map(json.dumps, entries)))
    return version


def set_properties(table, properties, *entries):
    """Commit properties without deltalake, which refuses some and respells others."""
    return commit_entries(table, metadata_entry(delta_table(table.root), properties), *entries)


def writer_features(*names):
    return {"protocol": {"minReaderVersion": 1, "minWriterVersion": 7, "writerFeatures": list(names)}}


def maintain(table):
    Maintenance(table, DeltaLog(table), ["orders"]).run(lambda _: None, lambda: False)


def age(files, days):
    for file in files:
        os.utime(file, (time.time() - days * DAY,) * 2)


def positions(table):
    return sorted(map(int, committed_bodies(table.root.path)))


def check_jobs_continue(table):
    """Archive, erase, merge and clean a `shared_table` that has lost position 1, while a stream follows it."""
    access = TableAccess.of(table.root)
    snapshot = Snapshot(access)

    def streamed():
        snapshot.refresh(access)
        found = (piece for each in snapshot.series("orders") for piece in snapshot.pieces(each, range(9), None))
        return sum(piece.rows for piece in found)

    assert streamed() == 3
    ledger = open_ledger(table)
    assert ledger.progress.batch == Progress.initial(table.root).batch + 1
    commit_rows(table, ledger, [4, 5], headers=[("user", "ann")])
    assert delete_rows(table.root, "position = 2") == 1
    assert delete_rows(table.root, "headers['user'] = 'ann' AND position > 4") == 1
    maintain(table)
    age(Path(table.root.path).rglob("*"), 40)
    maintain(table)
    assert (positions(table), streamed(), len(committed_files(table.root))) == ([0, 3, 4], 3, 1)
    assert open_ledger(table).progress == ledger.progress
    log = [file for file in Path(table.root.path, "_delta_log").rglob("[0-9]*") if file.is_file()]
    expired = {file.name[:20] for file in log if file.stat().st_mtime < time.time() - DAY}
    assert len(expired) <= 1, log  # the state at the start of the retention
    assert not [file for file in log if b'"DELETE"' in file.read_bytes()]


def vacuum_like_trino(path):
    """Imitate Trino's vacuum of a table that is older than its retention, and leave no empty directory, as on S3."""
    used = {Path(file.path) for file in committed_files(path)}
    for each in sorted(path.rglob("*"), reverse=True):
        if each.is_relative_to(path / "_delta_log") or each in used:
            continue
        if each.is_file():
            each.unlink()
        elif not any(each.iterdir()):
            each.rmdir()
