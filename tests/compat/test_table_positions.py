"""The positions in a table, with and without the time that keeps delta-spark from expiring them."""

import time

import pyarrow.parquet as pq

from compat.fixtures import unpack
from forebay_spark.archive.delta.log import DeltaLog
from forebay_spark.archive.destination import Destination
from forebay_spark.runtime.locations import Location
from support.common.environment import DATA
from support.spark.archives import delta_table
from support.spark.ledgers import open_ledger
from support.spark.shared_tables import maintain, positions


def expiring(table):
    """Return the transactions that some `delta.setTransactionRetentionDuration` would remove."""
    transactions = pq.read_table(DeltaLog(table).checkpoint().path)["txn"].drop_null().to_pylist()
    assert len(transactions) == 3
    return [each["appId"] for each in transactions if (each["lastUpdated"] or 0) < time.time() * 1000]


def test_position_of_a_queue_that_no_job_archives_is_protected_by_one_commit(tmp_path):
    """Never record the table again. Release 0.6.0 has archived `idle` and `orders`, and then 0.7.0 only `orders`."""
    unpack(DATA / "table-positions-v1.tar.xz", tmp_path)
    table = Destination.open(Location.of(tmp_path / "lake"), None)
    progress = open_ledger(table, queue="idle").progress
    assert expiring(table) == ["forebay/idle"]

    maintain(table)
    assert expiring(table) == []
    assert (open_ledger(table, queue="idle").progress, positions(table)) == (progress, [0, 1, 2])
    version = delta_table(table.root).version()
    maintain(table)
    assert delta_table(table.root).version() == version
