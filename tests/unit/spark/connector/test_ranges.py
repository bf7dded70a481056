"""Planning of batches."""

from hypothesis import given
from hypothesis import strategies as st

from forebay.pb.store.v1 import store_pb2 as pb
from forebay_spark.connector.ranges import QueueRanges, share_rows


def positions(first, end, *gaps):
    listed = [pb.PositionRange(start=start, end=stop) for start, stop in gaps]
    return pb.GetPositionsResponse(queue_id="id", levels=[pb.LevelPositions(first=first, next=end, gaps=listed)])


def test_version_1_checkpoint_offset_round_trips_through_json():
    stored = {"id": "id", "levels": [[2, 9], [1 << 48, 1 << 48]], "gaps": [[3, 5], [20, 21]]}
    ranges = QueueRanges.from_json(stored)
    assert (ranges.ends, ranges.rows, ranges.to_json()) == ([9, 1 << 48], 5, stored)


def test_preexisting_gaps_are_not_data_loss_and_are_dropped_once_passed():
    start = positions(0, 10, (2, 5))
    batch = QueueRanges.at_head(start).following(start, max_rows=2)
    assert (batch.missing_before([5]), batch.missing_before([7])) == (0, 2)
    assert batch.following(positions(5, 10)) == QueueRanges("id", (range(5, 10),))


def test_a_bounded_run_ends_although_messages_keep_expiring():
    batch = QueueRanges("id", (range(5),)).following(positions(50, 60), ends=[10])
    assert batch.levels == (range(10, 10),)
    assert batch.following(positions(70, 80), ends=[10]) == batch


@given(st.integers(0, 300), st.integers(1, 40))
def test_partitions_cover_a_batch_in_order_within_the_limit(count, limit):
    parts = list(QueueRanges("id", (range(7, 7 + count),)).split(limit))
    assert [position for part in parts for position in part] == list(range(7, 7 + count))
    assert all(0 < len(part) <= limit for part in parts)


def test_short_queue_leaves_its_share_of_the_row_limit_to_the_others():
    assert share_rows({"a": 100, "b": 1, "c": 100}, 10) == {"a": 4, "b": 1, "c": 5}
    assert sum(share_rows({"a": 5, "b": 5, "c": 0}, 1).values()) == 1
