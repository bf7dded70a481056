"""A bounded batch has the earliest messages of all lanes."""

from hypothesis import given
from hypothesis import strategies as st

from forebay_spark.connector.time_order import Prefix, cut_by_time


class FakeLane:
    def __init__(self, times):
        self.times = times
        self.lookups = 0

    def prefix(self, rows):
        self.lookups += 1
        rows = min(rows, len(self.times))
        return Prefix(rows, rows, self.times[rows - 1]) if rows else Prefix()


LANES = st.lists(st.lists(st.integers(0, 50), max_size=40), max_size=5)


@given(LANES, st.integers(1, 120))
def test_batch_has_the_earliest_messages(lanes, max_rows):
    lanes = [sorted(times) for times in lanes]
    taken = cut_by_time(dict(enumerate(map(FakeLane, lanes))), max_rows)
    batch = sorted(time for key, times in enumerate(lanes) for time in times[: taken[key].rows])
    assert batch == sorted(time for times in lanes for time in times)[:max_rows]


@given(LANES, st.integers(1, 120))
def test_clock_that_steps_back_neither_stops_nor_enlarges_a_batch(lanes, max_rows):
    taken = cut_by_time(dict(enumerate(map(FakeLane, lanes))), max_rows)
    assert sum(prefix.rows for prefix in taken.values()) == min(sum(map(len, lanes)), max_rows)


def test_million_rows_need_few_lookups():
    lanes = {first: FakeLane(range(first, 10**8, 10)) for first in range(10)}
    assert {prefix.rows for prefix in cut_by_time(lanes, 10**6).values()} == {10**5}
    assert sum(lane.lookups for lane in lanes.values()) < 500
