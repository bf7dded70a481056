from collections import Counter
from collections.abc import Sequence

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.outfeed.article_ref import decode
from forebay_spark.compaction.compaction import (
    CompactionLimits,
    CompactionResult,
    apply_changes,
    count_corrupt,
    find_changes,
)
from forebay_spark.compaction.tokens import append_times
from support.spill.contents import token
from support.spill.oracle import expected
from support.spill.strategies import EPOCH, TIME_SPAN_MS, segments

OLDEST = st.none() | st.integers(EPOCH, EPOCH + TIME_SPAN_MS)
BYTES = st.none() | st.integers(1, 2000)
KEEP_ALL = CompactionLimits()


def compacted(entries: Sequence[tuple[bytes, bytes]], limits: CompactionLimits = KEEP_ALL) -> CompactionResult:
    data, appended = [data for _, data in entries], append_times([entry_id for entry_id, _ in entries])
    return apply_changes(data, appended, find_changes(data, appended, limits))


def with_ids(*entries: bytes) -> list[tuple[bytes, bytes]]:
    return [(b"%d-0" % (EPOCH + number), data) for number, data in enumerate(entries)]


@pytest.mark.slow
@given(segments(), OLDEST, BYTES)
def test_compaction_result_matches_the_reference_model(
    found: list[list[tuple[bytes, bytes]]], oldest: int, max_bytes: int
) -> None:
    entries = [entry for segment in found for entry in segment]
    result, wanted = compacted(entries, CompactionLimits(oldest, max_bytes)), expected(entries, oldest, max_bytes)
    assert result.entries == wanted.entries
    assert Counter(result.dropped) == wanted.dropped
    assert count_corrupt(result.entries) == wanted.corrupt
    released = [decode(data).seq for group in result.released.values() for data in group]
    assert sorted(released) == sorted(wanted.released)


@pytest.mark.slow
@given(segments())
def test_surviving_entries_keep_the_time_of_their_first_append(found: list[list[tuple[bytes, bytes]]]) -> None:
    entries = [entry for segment in found for entry in segment]
    first: dict[bytes, int] = {}
    for entry_id, data in entries:
        first.setdefault(data[22:] or data, int(entry_id.split(b"-")[0]))
    result = compacted(entries)
    pairs = zip(result.entries, result.appended.tolist(), strict=True)
    assert all(first[data[22:]] == time for data, time in pairs if len(data) > 22)


def test_compacting_no_entries_gives_an_empty_unchanged_result() -> None:
    result = compacted([])
    assert result.entries == []
    assert not result.changed


def test_earliest_duplicate_survives_with_the_highest_attempt_count() -> None:
    late, early = token("a", seq=2, arrival=EPOCH + 5, tries=3), token("a", seq=1, arrival=EPOCH)
    assert compacted(with_ids(late, early)).entries == [token("a", seq=1, arrival=EPOCH, tries=3)]


def test_duplicate_with_the_same_sequence_number_is_dropped_but_not_released() -> None:
    twice = token("a", seq=1, arrival=EPOCH)
    result = compacted(with_ids(twice, twice))
    assert result.dropped["duplicate"] == 1
    assert result.released["duplicate"] == []


def test_an_article_dropped_twice_is_released_once() -> None:
    old = token("a", seq=1, arrival=EPOCH)
    result = compacted(with_ids(old, old), CompactionLimits(oldest=EPOCH + 1))
    assert result.dropped["limit-age"] == 2
    assert result.released["limit-age"] == [old]


def test_corrupt_entry_is_kept_and_ordered_by_its_append_time() -> None:
    before, after = token("a", seq=1, arrival=EPOCH), token("b", seq=2, arrival=EPOCH + 9)
    result = compacted(with_ids(after, b"rubbish", before), CompactionLimits(max_bytes=1))
    assert (result.entries, count_corrupt(result.entries)) == ([b"rubbish"], 1)
    assert compacted(with_ids(after, b"rubbish", before)).entries == [before, b"rubbish", after]


def test_byte_limit_drops_the_oldest_entries_first() -> None:
    entries = [token(name, seq=number, arrival=EPOCH + number) for number, name in enumerate("abc")]
    result = compacted(with_ids(*entries), CompactionLimits(max_bytes=2 * len(entries[0])))
    assert result.entries == entries[1:]
    assert result.released["limit-bytes"] == entries[:1]


@pytest.mark.parametrize(
    "limit",
    [KEEP_ALL, CompactionLimits(oldest=EPOCH), CompactionLimits(max_bytes=10_000)],
    ids=["none", "age", "bytes"],
)
def test_already_compact_entries_are_reported_as_unchanged(limit: CompactionLimits) -> None:
    entries = [token(number, seq=number, arrival=EPOCH + number) for number in range(5)]
    assert not compacted(with_ids(*entries), limit).changed


def test_reordering_entries_counts_as_a_change() -> None:
    entries = [token(number, seq=number, arrival=EPOCH + number) for number in (1, 0)]
    assert compacted(with_ids(*entries)).changed


def test_attempt_count_of_a_trailing_duplicate_is_carried_over() -> None:
    entries = [token("a", seq=1, arrival=EPOCH), token("a", seq=1, arrival=EPOCH, tries=1)]
    assert compacted(with_ids(*entries)).entries == entries[1:]


def test_entry_with_out_of_range_time_and_sequence_number_sorts_last() -> None:
    odd = token("a", seq=2**64 - 1, arrival=2**64 - 1)
    sane = token("b", seq=1, arrival=EPOCH)
    assert compacted(with_ids(odd, sane), CompactionLimits(oldest=EPOCH)).entries == [sane, odd]
