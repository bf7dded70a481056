from collections import Counter

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.outfeed.article_ref import decode
from forebay.spill.keys import Kind
from forebay_spark.compaction.compaction import CompactionLimits
from forebay_spark.compaction.owners import compact_owner, compact_owners
from forebay_spark.compaction.rewriter import MAX_ATTEMPTS, CompactionTask
from forebay_spark.compaction.spill_location import SpillLocation
from support.spark.backlogs import backlog
from support.spill.contents import Contents, token
from support.spill.memory_compactor import MemoryCompactor
from support.spill.oracle import expected
from support.spill.strategies import EPOCH, contents

LOCATION = SpillLocation("outfeed", "uid", "redis://127.0.0.1")
TASK = CompactionTask(LOCATION, CompactionLimits(), 1000)
ONE_STEP = 1_000_000
FIRST, SECOND = (token(name, seq=number, arrival=EPOCH + number) for number, name in enumerate("ab"))


@pytest.mark.slow
@given(contents(), st.sampled_from([1, 100, 300, ONE_STEP]))
def test_owner_compaction_matches_the_reference_model_for_any_step_size(found: Contents, step: int) -> None:
    limits = CompactionLimits(EPOCH + 5, 500)
    compactor, released = MemoryCompactor(found), []
    stats = compact_owner(compactor, "peer", CompactionTask(LOCATION, limits, 300, step))
    wanted = {
        kind: expected([entry for segment in segments for entry in segment], limits.oldest, limits.max_bytes)
        for kind, segments in found.items()
    }
    for kind, result in wanted.items():
        # Each step sorts only its own entries.
        order = list if step == ONE_STEP else sorted
        assert order(compactor.listed(kind)) == order(result.entries)
        released += sorted(result.released)
    assert sorted(decode(data).seq for _, entries in compactor.dropped for data in entries) == sorted(released)
    assert stats.dropped == sum((result.dropped for result in wanted.values()), Counter())
    assert stats.entries_in == sum(len(segment) for segments in found.values() for segment in segments)
    assert stats.entries_out == sum(len(result.entries) for result in wanted.values())
    assert stats.bytes_out == sum(len(data) for result in wanted.values() for data in result.entries)
    assert stats.streams_out == sum(map(len, compactor.lists.values()))
    assert stats.corrupt == sum(result.corrupt for result in wanted.values())


def test_a_large_segment_is_copied_only_up_to_its_last_change() -> None:
    entries = [token(number, seq=number, arrival=EPOCH + number) for number in range(10, 20)]
    compactor = MemoryCompactor(backlog(entries))
    compact_owner(compactor, "peer", CompactionTask(LOCATION, CompactionLimits(EPOCH + 13), 1000, 2 * len(entries[0])))
    assert (compactor.listed(Kind.BACKLOG), compactor.commits) == (entries[3:], 2)


def test_each_step_drops_only_its_own_duplicates() -> None:
    third = token("c", seq=2, arrival=EPOCH + 2)
    compactor = MemoryCompactor(backlog([FIRST, FIRST], [SECOND, third]))
    compact_owner(compactor, "peer", CompactionTask(LOCATION, CompactionLimits(), 1000, 2 * len(FIRST)))
    assert compactor.listed(Kind.BACKLOG) == [FIRST, SECOND, third]


def test_an_aborted_step_does_not_hold_up_the_next_and_is_counted_once() -> None:
    compactor = MemoryCompactor(backlog([FIRST, FIRST], [SECOND, SECOND]), aborts=["promoted"])
    stats = compact_owner(compactor, "peer", CompactionTask(LOCATION, CompactionLimits(), 1, 2 * len(FIRST)))
    assert compactor.listed(Kind.BACKLOG) == [FIRST, SECOND]
    assert (stats.owners, stats.entries_in, stats.entries_out, stats.dropped) == (1, 4, 2, Counter(duplicate=2))


def test_empty_owner_is_counted_without_entries_or_failures() -> None:
    stats = compact_owner(MemoryCompactor({}), "peer", TASK)
    assert (stats.owners, stats.entries_in, stats.failed) == (1, 0, 0)


def test_small_segments_are_merged() -> None:
    compactor = MemoryCompactor(backlog([FIRST], [SECOND]))
    compact_owner(compactor, "peer", TASK)
    assert len(compactor.lists[Kind.BACKLOG]) == 1


def test_already_compact_owner_is_not_rewritten() -> None:
    compactor = MemoryCompactor(backlog([FIRST, SECOND]))
    stats = compact_owner(compactor, "peer", TASK)
    assert compactor.commits == 0
    assert (stats.owners, stats.entries_in, stats.entries_out) == (1, 2, 2)


def test_full_segments_are_not_merged() -> None:
    compactor = MemoryCompactor(backlog([FIRST], [SECOND]))
    compact_owner(compactor, "peer", CompactionTask(LOCATION, CompactionLimits(), len(FIRST)))
    assert compactor.commits == 0


def test_output_segments_are_split_at_the_rotation_size() -> None:
    compactor = MemoryCompactor(backlog([SECOND, FIRST]))
    compact_owner(compactor, "peer", CompactionTask(LOCATION, CompactionLimits(), 1))
    assert [len(compactor.streams[stream]) for stream in compactor.lists[Kind.BACKLOG]] == [1, 1]


def test_aborted_compaction_is_retried_with_a_new_plan() -> None:
    compactor = MemoryCompactor(backlog([SECOND, FIRST]), aborts=["promoted"])
    stats = compact_owner(compactor, "peer", TASK)
    assert (stats.owners, stats.failed, compactor.commits) == (1, 0, 1)
    assert len(compactor.abandoned) == 1


def test_owner_whose_compaction_always_aborts_is_reported_with_the_reason() -> None:
    compactor = MemoryCompactor(backlog([SECOND, FIRST]), aborts=["promoted"] * MAX_ATTEMPTS)
    stats = compact_owner(compactor, "peer", TASK)
    assert (stats.owners, stats.failed, stats.failures) == (0, 1, ("peer: promoted",))
    assert compactor.listed(Kind.BACKLOG) == [SECOND, FIRST]


def test_owner_with_missing_entries_is_reported_and_not_rewritten() -> None:
    compactor = MemoryCompactor(backlog([SECOND, FIRST]), lost=1)
    stats = compact_owner(compactor, "peer", TASK)
    assert stats.failures == ("peer: segment 0 holds 2 entries, but its metadata counts 3",)
    assert compactor.commits == 0


def test_age_limit_can_drop_every_entry_of_an_owner() -> None:
    compactor = MemoryCompactor(backlog([FIRST, SECOND]))
    compact_owner(compactor, "peer", CompactionTask(LOCATION, CompactionLimits(oldest=EPOCH + 9), 1000))
    assert compactor.listed(Kind.BACKLOG) == []
    assert compactor.dropped == [("limit-age", [FIRST, SECOND])]


def test_an_owner_that_fails_does_not_stop_the_others(monkeypatch) -> None:
    compactor = MemoryCompactor(backlog([SECOND, FIRST]), unavailable=1)
    monkeypatch.setattr(SpillLocation, "connect", lambda location: compactor)
    failed, done = compact_owners(TASK, ["first", "second"])
    assert failed.failures == ("first: Redis is away",)
    assert done.owners == 1
    assert compactor.listed(Kind.BACKLOG) == [FIRST, SECOND]
