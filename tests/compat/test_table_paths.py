"""A table with both spellings of a virtual host's queue, and with the key that signs its replays."""

import pyarrow as pa
import pytest

from compat.fixtures import unpack
from forebay_spark.archive.delta.log import DeltaLog
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.maintenance.housekeeping import Maintenance
from forebay_spark.archive.replay_key import read_marks
from forebay_spark.runtime.locations import Location
from support.common.environment import DATA
from support.spark.archives import committed_bodies, committed_files
from support.spark.table_streams import TableQuery

FIXTURE = DATA / "table-paths-v1.tar.xz"
"""Never record it again. Release 0.4.0 wrote positions 0 to 2, and position 3 has an escaped path."""
OLD, ESCAPED = "queue=shop::history", "queue=shop%3A%3Ahistory"


def directories(lake):
    return sorted(file.parent.parent.name for file in committed_files(lake))


@pytest.mark.slow
def test_stream_reads_each_row_once_while_old_files_are_moved_and_deleted(tmp_path):
    unpack(FIXTURE, tmp_path)
    lake = tmp_path / "lake"
    table = Destination.open(Location.of(lake), None)
    assert directories(lake) == [ESCAPED, OLD, OLD]
    query = TableQuery(lake, maxRowsPerTrigger=1)
    rows = query.rows(query.plan())
    planned = query.plan()

    Maintenance(table, DeltaLog(table), ["shop::history"]).run(lambda _: None, lambda: False)
    for file in list((lake / OLD).rglob("*.parquet")):
        file.unlink()

    rows += query.rows(planned)
    query.restart(maxRowsPerTrigger=None)
    rows += query.rows(query.plan())
    assert [(row["queue"], row["position"]) for row in rows] == [("shop::history", each) for each in range(4)]
    assert (directories(lake), committed_bodies(lake)) == ([ESCAPED] * 3, [b"0", b"1", b"2", b"3"])


def test_recorded_key_recognizes_a_recorded_copy(tmp_path):
    copy = unpack(FIXTURE, tmp_path)["copy"]
    table = Destination.open(Location.of(tmp_path / "lake"), None)
    headers = pa.array([copy["headers"]] * 2, pa.map_(pa.string(), pa.string()))
    rows = pa.record_batch({"address": [copy["address"]] * 2, "body": [copy["body"].encode(), b"other"]})
    copies = read_marks(table.storage, table.root).find_copies(rows.append_column("headers", headers), "dead_letter")
    assert copies.to_pylist() == [True, False]
