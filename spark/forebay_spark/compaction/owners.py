"""Compacts the Redis backlogs that are small enough for one Spark task to hold in memory."""

from collections import Counter
from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import replace
from functools import partial
from itertools import dropwhile
from typing import NamedTuple

from forebay.runtime.python_gc import collection_paused
from forebay.spill import SpillAnswerError, SpillError
from forebay.spill.compaction import KINDS, Batch, Compactor, Input, Plan
from forebay.spill.spool.footprint import spool_memory, spool_packing_state
from forebay.spill.spool.metadata import SpoolMetadata
from forebay_spark.compaction.compaction import count_corrupt, find_changes
from forebay_spark.compaction.packer import pack_owner
from forebay_spark.compaction.rewriter import (
    Attempt,
    CompactionTask,
    ConflictError,
    SegmentRewriter,
    combine,
    concatenate,
    read_entries,
    shortage,
)
from forebay_spark.compaction.stats import NO_GAIN, CompactionStats, backlog_name
from forebay_spark.compaction.survey import examine_articles, needs_rewriting
from forebay_spark.compaction.tokens import append_times


class Backlog(NamedTuple):
    """The size of one backlog in Redis, such as that of a peer."""

    name: str
    """The name under which the backlog is reported to users."""
    stored_bytes: int
    """Approximate bytes of Redis memory that the backlog uses."""
    work_bytes: int
    """Size in bytes of the entries that a compaction may have to read."""


def seal_owners(task: CompactionTask) -> dict[str, Backlog]:
    """Prepare a service's backlogs in Redis for compaction, and return the sizes of the nonempty ones.

    The Redis stream that each backlog is appending to is closed, so that later entries go to a new stream. Backlogs
    that are too small to be worth compacting are left open.
    """
    with task.location.connect() as compactor:
        sealed = []
        for owner in compactor.owners():
            # An owner with damaged metadata must not stop the others. Its own compaction reports it.
            with suppress(SpillAnswerError):
                if _is_too_small(compactor, owner, task, compactor.metadata(owner)):
                    continue
                compactor.seal(owner)
                sealed.append(owner)
        # Request all splits at once, because each service takes a few seconds.
        compactor.request_splits(sealed, packed=task.applies_limits)
    return measure_owners(task)


def _is_too_small(compactor: Compactor, owner: str, task: CompactionTask, metadata: SpoolMetadata) -> bool:
    """Return whether a backlog in Redis is too small to be worth compacting.

    Such a backlog is skipped, because closing its current Redis stream would only add another stream.
    """
    if metadata.staged or not metadata.packable or spool_packing_state(metadata).packable:
        return False
    if not task.has_articles:
        return True
    # Limits, sorting and the removal of duplicates apply to articles however few they are.
    if metadata.state().segments > 1 or metadata.dead.entries or not compactor.reader(owner):
        return False
    return not needs_rewriting(compactor, [compactor.as_input(owner, seg) for seg in metadata.packable], task.limits)


def measure_owners(task: CompactionTask) -> dict[str, Backlog]:
    """Return the sizes of the nonempty backlogs, by the name of their owner, such as a peer.

    A backlog with damaged metadata is included with a size of zero.
    """
    backlogs = {}
    with task.location.connect() as compactor:
        for owner in compactor.owners():
            try:
                metadata = compactor.metadata(owner)
            except SpillAnswerError:
                backlogs[owner] = Backlog(owner, 0, 0)
                continue
            state = metadata.state()
            if state.segments or state.dead.entries:
                work = state.total.bytes if task.applies_limits else metadata.packable_bytes
                backlogs[owner] = Backlog(backlog_name(metadata.label, owner), spool_memory(metadata), work)
    return backlogs


def compact_owners(task: CompactionTask, owners: Iterable[str]) -> Iterator[CompactionStats]:
    """Compact the Redis backlogs named in `owners`, and yield the statistics of each.

    An owner is, for example, an NNTP peer. If one backlog fails, the rest are still compacted.

    Raises `SpillSettingsError`, or `OSError` if the URL file cannot be read.
    """
    with task.location.connect() as compactor, collection_paused():
        for owner in owners:
            yield _skip_if_too_small(compactor, owner, task) or compact_owner(compactor, owner, task)


def _skip_if_too_small(compactor: Compactor, owner: str, task: CompactionTask) -> CompactionStats | None:
    # The owner's compaction reports any error.
    with suppress(SpillError):
        if _is_too_small(compactor, owner, task, metadata := compactor.metadata(owner)):
            entries, size = sum(seg.entries for seg in metadata.packable), metadata.packable_bytes
            skipped = Counter({NO_GAIN: entries})
            return CompactionStats(1, entries, size, entries, size, streams_in=1, streams_out=1, skipped=skipped)
    return None


def compact_owner(compactor: Compactor, owner: str, task: CompactionTask) -> CompactionStats:
    """Compact the backlog that a service keeps in Redis for one peer, recipient or publisher (`owner`)."""
    examined = examine_articles(compactor, owner, task, partial(_attempt, compactor, task))
    return pack_owner(compactor, owner, task, examined)


def _attempt(compactor: Compactor, task: CompactionTask, plan: Plan) -> Attempt:
    return combine(_compact_kind(compactor, task, replace(plan, inputs=plan.of(kind))) for kind in KINDS)


def _compact_kind(compactor: Compactor, task: CompactionTask, plan: Plan) -> Attempt:
    segments: dict[Input, Batch] = {}
    for segment in plan.inputs:
        batch = read_entries(compactor, segment, segment.entries)
        if len(batch.ids) < segment.entries:
            error = shortage(compactor, plan.owner, segment, len(batch.ids))
            if not isinstance(error, ConflictError):
                return Attempt(CompactionStats(), str(error))
        # The service may have sent or dropped the oldest entries since the plan was made. A commit checks these counts.
        segments[segment._replace(entries=len(batch.ids), bytes=sum(map(len, batch.entries)))] = batch
    segments = dict(dropwhile(lambda pair: not pair[0].entries, segments.items()))
    ids, entries = concatenate(list(segments.values()))
    changes = find_changes(entries, append_times(ids), task.limits)
    attempt = SegmentRewriter(compactor, task, replace(plan, inputs=tuple(segments)), changes, segments).rewrite()
    return attempt._replace(difference=replace(attempt.difference, corrupt=count_corrupt(entries)))
