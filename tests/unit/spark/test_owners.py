from collections import Counter

from hypothesis import given

from forebay.outfeed.token import decode
from forebay.spill.keys import Kind
from forebay_spark.compaction.compaction import CompactionLimits
from forebay_spark.compaction.owners import MAX_ATTEMPTS, CompactionTask, compact_owner, compact_owners
from forebay_spark.compaction.spill_location import SpillLocation
from support.spill.contents import Contents, token
from support.spill.memorycompactor import MemoryCompactor
from support.spill.oracle import expected
from support.spill.strategies import EPOCH, contents

PLACE = SpillLocation("outfeed", "uid", "redis://127.0.0.1")
WORK = CompactionTask(PLACE, CompactionLimits(), 1000)
FIRST, SECOND = (token(name, seq=number, arrival=EPOCH + number) for number, name in enumerate("ab"))


def backlog(*segments: list[bytes]) -> Contents:
    rows = [[(b"%d-%d" % (EPOCH, number), data) for number, data in enumerate(segment)] for segment in segments]
    return {Kind.BACKLOG: rows, Kind.DEFERRED: []}


@given(contents())
def test_each_kind_becomes_what_plain_python_makes_of_it(found: Contents) -> None:
    rules = CompactionLimits(EPOCH + 5, 500)
    compactor, released = MemoryCompactor(found), []
    stats = compact_owner(compactor, "peer", CompactionTask(PLACE, rules, 300))
    wanted = {
        kind: expected([entry for segment in segments for entry in segment], rules.oldest, rules.max_bytes)
        for kind, segments in found.items()
    }
    for kind, result in wanted.items():
        assert compactor.entries(kind) == result.entries
        released += sorted(result.released)
    assert sorted(decode(data).seq for _, entries in compactor.dropped for data in entries) == sorted(released)
    assert stats.dropped == sum((result.dropped for result in wanted.values()), Counter())
    assert stats.entries_in == sum(len(segment) for segments in found.values() for segment in segments)
    assert stats.entries_out == sum(len(result.entries) for result in wanted.values())


def test_nothing_is_done_and_counted() -> None:
    stats = compact_owner(MemoryCompactor({}), "peer", WORK)
    assert (stats.owners, stats.entries_in, stats.failed) == (1, 0, 0)


def test_small_segments_are_merged() -> None:
    compactor = MemoryCompactor(backlog([FIRST], [SECOND]))
    compact_owner(compactor, "peer", WORK)
    assert len(compactor.lists[Kind.BACKLOG]) == 1


def test_what_would_become_the_same_is_left_alone() -> None:
    compactor = MemoryCompactor(backlog([FIRST, SECOND]))
    stats = compact_owner(compactor, "peer", WORK)
    assert compactor.commits == 0
    assert (stats.owners, stats.entries_in, stats.entries_out) == (1, 2, 2)


def test_segments_that_are_full_are_left_alone() -> None:
    compactor = MemoryCompactor(backlog([FIRST], [SECOND]))
    compact_owner(compactor, "peer", CompactionTask(PLACE, CompactionLimits(), len(FIRST)))
    assert compactor.commits == 0


def test_segments_are_cut_at_their_size() -> None:
    compactor = MemoryCompactor(backlog([SECOND, FIRST]))
    compact_owner(compactor, "peer", CompactionTask(PLACE, CompactionLimits(), 1))
    assert [len(compactor.streams[stream]) for stream in compactor.lists[Kind.BACKLOG]] == [1, 1]


def test_an_abort_is_tried_again_with_a_new_plan() -> None:
    compactor = MemoryCompactor(backlog([SECOND, FIRST]), aborts=["promoted"])
    stats = compact_owner(compactor, "peer", WORK)
    assert (stats.owners, stats.failed, compactor.commits) == (1, 0, 1)
    assert len(compactor.abandoned) == 1


def test_an_owner_that_always_aborts_is_told_with_the_reason() -> None:
    compactor = MemoryCompactor(backlog([SECOND, FIRST]), aborts=["promoted"] * MAX_ATTEMPTS)
    stats = compact_owner(compactor, "peer", WORK)
    assert (stats.owners, stats.failed, stats.failures) == (0, 1, ("peer: promoted",))
    assert compactor.entries(Kind.BACKLOG) == [SECOND, FIRST]


def test_an_owner_whose_streams_lack_entries_is_left_alone() -> None:
    compactor = MemoryCompactor(backlog([SECOND, FIRST]), lost=1)
    stats = compact_owner(compactor, "peer", WORK)
    assert stats.failures == ("peer: its streams hold 2 entries, but its metadata counts 3",)
    assert compactor.commits == 0


def test_everything_may_go() -> None:
    compactor = MemoryCompactor(backlog([FIRST, SECOND]))
    compact_owner(compactor, "peer", CompactionTask(PLACE, CompactionLimits(oldest=EPOCH + 9), 1000))
    assert compactor.entries(Kind.BACKLOG) == []
    assert compactor.dropped == [("limit-age", [FIRST, SECOND])]


def test_an_owner_that_fails_does_not_stop_the_others(monkeypatch) -> None:
    compactor = MemoryCompactor(backlog([SECOND, FIRST]), unavailable=1)
    monkeypatch.setattr(SpillLocation, "connect", lambda place: compactor)
    failed, done = compact_owners(WORK, ["first", "second"])
    assert failed.failures == ("first: Redis is away",)
    assert done.owners == 1
    assert compactor.entries(Kind.BACKLOG) == [FIRST, SECOND]
