import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.protocols.conduit.reliability.held_ranges import HeldRanges
from forebay.protocols.conduit.wire.messages import MAX_HELD_RANGES


@pytest.mark.slow
@given(st.lists(st.integers(0, 40), unique=True), st.integers(0, 40))
def test_ranges_are_maximal_and_cover_exactly_the_held_offsets(offsets, delivered):
    ranges = HeldRanges()
    for offset in offsets:
        ranges.add(offset)
    ranges.advance(delivered)
    held = {offset - delivered for offset in offsets if offset >= delivered}
    assert [each for first, stop in ranges.listed() for each in range(first, stop)] == sorted(held)
    assert not any(stop in held for _, stop in ranges.listed())


def test_truncated_range_list_includes_the_first_and_last_range():
    ranges = HeldRanges()
    for offset in range(0, 200, 2):
        ranges.add(offset)
    listed = ranges.listed()
    assert (len(listed), listed[0], listed[-1]) == (MAX_HELD_RANGES, (0, 1), (198, 199))
