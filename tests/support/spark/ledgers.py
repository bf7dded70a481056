"""Commits batches to a table as the job does, without a Store, and commits as other engines do."""

import json
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

from forebay_spark.archive.delta.ledger import DeltaLedger, TableCommits
from forebay_spark.archive.delta.log import DeltaLog
from forebay_spark.archive.schemas.settings import TableOptions
from forebay_spark.archive.sources import Source
from forebay_spark.archive.table import commit_file
from support.spark.archive_files import row, write_rows
from support.spark.archives import delta_table


def start_job(destination):
    commits = TableCommits(destination, DeltaLog(destination))
    commits.audit.run(thorough=True)
    return commits


def open_ledger(destination, store="main", queue="orders", job=None):
    ledger = DeltaLedger(job or start_job(destination), Source(store, queue, None), TableOptions().rows)
    ledger.load(lambda *_: False)
    ledger.rules()
    ledger.target()
    return ledger


def advance(ledger, *files):
    ledger.commit(replace(ledger.progress, batch=ledger.progress.batch + 1), files)


def commit_rows(destination, ledger, positions, **columns):
    """Commit a batch, and return its version."""
    columns = {"store": "main", "incarnation": "a", **columns}
    advance(ledger, write_rows(destination, [row(each, **columns) for each in positions]))
    return delta_table(destination.root).version()


@contextmanager
def overwriting(destination, operation):
    """Let deltalake prepare the next version before a block, and write it without a condition afterwards."""
    table = delta_table(destination.root)
    version = table.version() + 1
    file = commit_file(destination.root, version)
    operation(table)
    data = destination.storage.read(file)
    destination.storage.delete(file)
    yield version
    destination.storage.write(file, data)


def write_version(destination, version, **summary):
    """Write a commit that changes nothing, whether the version is taken or not."""
    summary = {"timestamp": 1, "operation": "VACUUM START"} | summary
    Path(destination.root.path, "_delta_log", f"{version:020}.json").write_text(json.dumps({"commitInfo": summary}))
