"""The batches of a round share one commit, and none of them stops the others."""

from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

import pytest

from forebay_spark.archive.destination import Destination
from forebay_spark.archive.sources import Source
from forebay_spark.errors import BusyError
from forebay_spark.runtime.locations import Location
from support.spark.archive_files import create_with_rows
from support.spark.archives import committed_bodies, delta_table
from support.spark.ledgers import commit_rows, open_ledger, start_job

pytestmark = pytest.mark.usefixtures("without_syncs")
QUEUES = ("orders", "returns", "stale")


@pytest.fixture
def table(tmp_path):
    destination = Destination.open(Location.of(tmp_path), None)
    create_with_rows(destination)
    return destination


def test_round_adds_one_version_without_the_batch_that_fails(table, tmp_path):
    job = start_job(table)
    ledgers = {queue: open_ledger(table, queue=queue, job=job) for queue in QUEUES}
    ledgers["stale"].progress = replace(ledgers["stale"].progress, batch=7)
    before = delta_table(tmp_path).version()
    job.group.expect([Source("main", queue, None) for queue in (*QUEUES, "idle")], 600)
    with ThreadPoolExecutor() as pool:
        results = [pool.submit(commit_rows, table, ledgers[each], [at], queue=each) for at, each in enumerate(QUEUES)]
        job.group.withdraw(Source("main", "idle", None))
    assert [result.exception() for result in results[:2]] == [None, None]
    assert isinstance(results[2].exception(), BusyError)
    assert (delta_table(tmp_path).version(), committed_bodies(tmp_path)) == (before + 1, [b"0", b"1"])


def test_batch_waits_for_a_slow_queue_only_until_the_deadline(table, tmp_path):
    job = start_job(table)
    job.group.expect(["slow"], 0.01)
    commit_rows(table, open_ledger(table, job=job), [0])
    assert committed_bodies(tmp_path) == [b"0"]


def test_log_gets_checkpoints_at_the_interval_of_the_table(table, tmp_path):
    delta_table(tmp_path).alter.set_table_properties({"delta.checkpointInterval": "4"})
    ledger = open_ledger(table)
    commit_rows(table, ledger, [0])
    assert [file.name for file in tmp_path.glob("_delta_log/*.parquet")] == [f"{3:020}.checkpoint.parquet"]
    assert open_ledger(table).progress == ledger.progress
