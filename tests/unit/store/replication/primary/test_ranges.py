"""Operations on ranges agree with those on sets."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.msgstore.queue_index.records import ranges
from forebay.store.backing.ranges import chunks, intersect, subtract

NUMBERS = st.sets(st.integers(0, 40))


def as_ranges(numbers):
    return list(ranges(sorted(numbers)))


def flat(found):
    assert all(found)
    return [number for each in found for number in each]


@pytest.mark.slow
@given(NUMBERS, NUMBERS)
def test_range_difference_and_intersection_match_set_operations(ours, theirs):
    assert flat(subtract(as_ranges(ours), as_ranges(theirs))) == sorted(ours - theirs)
    assert flat(intersect(as_ranges(ours), as_ranges(theirs))) == sorted(ours & theirs)


@given(NUMBERS, st.integers(1, 9))
def test_chunks_are_full_except_the_last(numbers, size):
    expected = sorted(numbers)
    found = [flat(chunk) for chunk in chunks(as_ranges(numbers), size)]
    assert found == [expected[start : start + size] for start in range(0, len(expected), size)]
