"""The format of blocks, and the record of the entries that have left them."""

from unittest.mock import Mock

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.spill import SpillAnswerError, blocks
from forebay.spill.blocks import Block, DamagedBlockError
from forebay.spill.spool.removed_positions import RemovedPositions

BLOCK = Block(5, [1000, 1000, 1002], [b"one", b"", b"three"])
POSITIONS = st.sets(st.integers(1, 30))


@pytest.mark.slow
@given(st.lists(st.tuples(st.integers(0, 2**63), st.binary(max_size=9)), min_size=1), st.integers(0, 6))
def test_block_returns_its_entries_for_any_header_width(rows, width):
    block = Block(3, sorted(time for time, _ in rows), [data for _, data in rows])
    assert blocks.decode(block.id, blocks.encode(block, width)) == block


def test_block_has_the_id_of_its_last_entry():
    assert BLOCK.entry_ids() == [b"1000-5", b"1000-6", b"1002-7"]
    assert BLOCK.id == b"1002-7"


def test_any_changed_or_missing_byte_is_detected_or_harmless():
    data = blocks.encode(BLOCK)
    for index in range(1, len(data)):
        flipped = data[:index] + bytes([data[index] ^ 1]) + data[index + 1 :]
        for damaged in (flipped, data[:index]):
            try:
                decoded = blocks.decode(BLOCK.id, damaged)
            except DamagedBlockError:
                continue
            assert decoded == BLOCK


def test_block_of_a_later_release_is_not_taken_for_damaged():
    with pytest.raises(SpillAnswerError, match="format version 2") as raised:
        blocks.decode(BLOCK.id, b"\2" + blocks.encode(BLOCK)[1:])
    assert not isinstance(raised.value, DamagedBlockError)


def test_blocks_are_limited_by_count_and_by_size():
    sizes = [1, 1, 1, 1, 600_000, 600_000, 2_000_000, 1]
    gathered = blocks.gather(((0, bytes(size)) for size in sizes), max_entries=3)
    assert [list(map(len, entries)) for _, entries in gathered] == [
        [1, 1, 1],
        [1, 600_000],
        [600_000],
        [2_000_000],
        [1],
    ]


def test_times_never_decrease_across_blocks():
    gathered = blocks.gather([(5, b""), (9, b""), (7, b"")], max_entries=2)
    assert [times for times, _ in gathered] == [[5, 9], [9]]


@given(POSITIONS, POSITIONS, st.integers(0, 10), st.integers(1, 20), st.integers(0, 20))
def test_removed_positions_behave_like_a_set(earlier, later, passed, first, after):
    removed = RemovedPositions.parse(str(RemovedPositions().plus(earlier).plus(later, passed)))
    items = range(first, first + 12)
    expected = [each for each in items if each > max(after, passed) and each not in earlier | later]
    assert removed.remaining(items, first, after) == expected


def test_adjacent_positions_are_stored_as_one_range():
    assert str(RemovedPositions().plus([4, 5, 9], passed=3)) == "1-5 9-9"


def test_lack_of_memory_is_not_taken_for_damage(monkeypatch):
    data = blocks.encode(BLOCK)
    monkeypatch.setattr(blocks.zstandard, "decompress", Mock(side_effect=MemoryError))
    with pytest.raises(MemoryError):
        blocks.decode(BLOCK.id, data)
