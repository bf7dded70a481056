"""The offsets of streaming queries, and the progress record that they rely on, keep their meaning."""

import json
from pathlib import Path

import pytest

from forebay_spark.archive.frontiers import Frontier
from forebay_spark.archive.progress import Progress
from forebay_spark.connector.ranges import QueueRanges
from forebay_spark.connector.schema import SCHEMA
from forebay_spark.connector.stream_reader import StreamReader
from forebay_spark.errors import OptionError
from forebay_spark.history.offsets import Offset, Series

STORED = json.loads((Path(__file__).parents[1] / "data" / "stream-offsets-v1.json").read_text())


def test_table_offset_has_an_end_for_each_series():
    ends = {Series("orders", "@", 0): 3, Series("orders", "a1b2", 0): 7, Series("orders", "a1b2", 1): (1 << 48) + 2}
    offset = Offset(ends, 1_772_323_200_000_000)
    assert (Offset.from_json(STORED["forebay.table"]), offset.to_json()) == (offset, STORED["forebay.table"])


def test_table_offset_has_the_borders_of_its_tasks():
    stored = STORED["forebay.table with cuts"]
    offset = Offset.from_json(stored)
    tasks = [offset.task_ranges(series, span) for series, span in offset.spans_after(Offset()).items()]
    assert ([[len(each) for each in ranges] for ranges in tasks], offset.to_json()) == ([[3, 3, 3], [2, 2]], stored)


def test_offset_of_another_source_or_a_later_release_is_refused():
    with pytest.raises(OptionError, match="use a new checkpoint"):
        Offset.from_json(STORED["forebay.store"])
    with pytest.raises(OptionError, match="upgrade Forebay"):
        Offset.from_json(STORED["forebay.table"] | {"tableOffset": 2})


def test_repeated_batch_has_the_tasks_of_the_run_that_recorded_it(monkeypatch):
    offset = STORED["forebay.store"]
    released = {key: value for key, value in offset.items() if key != "taskRows"}
    reader = StreamReader({"store": "127.0.0.1:1", "queues": "orders", "readOnly": "true"}, SCHEMA, cores=8)
    # This fake leaves out the check against a Store.
    monkeypatch.setattr(reader, "_attach", lambda end: {"orders": QueueRanges.from_json(end["queues"]["orders"])})
    assert [len(reader.partitions(reader.initialOffset(), end)) for end in (offset, released)] == [2, 1]


def test_progress_record_says_whether_replays_are_archived():
    assert Progress.from_json(STORED["progress"]).includes_replays


def test_offsets_have_the_times_of_their_last_messages():
    time = 1_772_323_200_001_000
    offset = Offset.from_json(STORED["forebay.table with last times"])
    ranges = QueueRanges.from_json(STORED["ranges with last times"])
    assert (offset.last_times, ranges.last_times) == ({Series("orders", "a1b2", 0): time}, (time,))
    assert offset.to_json() == STORED["forebay.table with last times"]
    assert ranges.to_json() == STORED["ranges with last times"]


@pytest.mark.parametrize(("name", "attempts"), [("frontier", 0), ("frontier with attempts", 2)])
def test_frontier_names_its_source_and_times(name, attempts):
    stored = json.dumps(STORED[name]).encode() + b"\n"
    frontier = Frontier("eu", "orders", 1_772_323_200.5, 1_772_323_230.5, attempts)
    assert (Frontier.decode(stored), frontier.encode()) == (frontier, stored)
