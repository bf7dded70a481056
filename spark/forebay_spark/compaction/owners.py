"""Compact the backlogs that are small enough for one task to hold in memory."""

from collections.abc import Iterable, Iterator
from dataclasses import replace
from functools import partial

from forebay.runtime.python_gc import collection_paused
from forebay.spill.compaction import KINDS, Compactor, Plan
from forebay_spark.compaction.compaction import count_corrupt, find_changes
from forebay_spark.compaction.rewriter import (
    Attempt,
    CompactionTask,
    SegmentRewriter,
    combine,
    compact_with_retries,
    concatenate,
    read_entries,
)
from forebay_spark.compaction.spill_location import SpillLocation
from forebay_spark.compaction.stats import CompactionStats
from forebay_spark.compaction.tokens import append_times
from forebay_spark.errors import AbortedError


def seal_owners(location: SpillLocation) -> dict[str, int]:
    """Separate the present backlogs from later arrivals, and return the size of each that is not empty."""
    sizes = {}
    with location.connect() as compactor:
        for owner in compactor.owners():
            compactor.seal(owner)
            state = compactor.state(owner)
            if state.segments or state.dead.entries:
                sizes[owner] = state.total.bytes
    return sizes


def compact_owners(task: CompactionTask, owners: Iterable[str]) -> Iterator[CompactionStats]:
    """Compact each owner and yield its statistics. If one fails, the rest continue.

    Raises `SpillSettingsError`, or `OSError` if the URL file cannot be read.
    """
    with task.location.connect() as compactor, collection_paused():
        for owner in owners:
            yield compact_owner(compactor, owner, task)


def compact_owner(compactor: Compactor, owner: str, task: CompactionTask) -> CompactionStats:
    """Compact one owner."""
    return compact_with_retries(compactor, owner, partial(_attempt, compactor, task))


def _attempt(compactor: Compactor, task: CompactionTask, plan: Plan) -> Attempt:
    return combine(_compact_kind(compactor, task, replace(plan, inputs=plan.of(kind))) for kind in KINDS)


def _compact_kind(compactor: Compactor, task: CompactionTask, plan: Plan) -> Attempt:
    try:
        segments = {segment: read_entries(compactor, segment, segment.entries) for segment in plan.inputs}
    except AbortedError as error:
        return Attempt(CompactionStats(), str(error))
    ids, entries = concatenate(list(segments.values()))
    changes = find_changes(entries, append_times(ids), task.limits)
    difference, problem = SegmentRewriter(compactor, task, plan, changes, segments).rewrite()
    return Attempt(replace(difference, corrupt=count_corrupt(entries)), problem)
