"""Splitting entries into batches."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.spill.redis.scripts import BATCH_BYTES, batches


def test_batch_holds_at_most_a_thousand_entries() -> None:
    assert [len(batch) for batch in batches([b"x"] * 2500)] == [1000, 1000, 500]


def test_large_entries_make_smaller_batches() -> None:
    assert [len(batch) for batch in batches([b"x" * 400_000] * 4)] == [2, 2]


def test_entry_above_the_batch_byte_limit_gets_its_own_batch() -> None:
    assert [len(batch) for batch in batches([b"x", b"y" * (BATCH_BYTES + 1)])] == [1, 1]


@pytest.mark.slow
@given(st.lists(st.integers(0, 1_500_000), max_size=50))
def test_batching_preserves_all_entries_and_their_order(sizes: list[int]) -> None:
    entries = [bytes(size) for size in sizes]
    assert [entry for batch in batches(entries) for entry in batch] == entries
