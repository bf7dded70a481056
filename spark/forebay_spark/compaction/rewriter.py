"""Apply changes to a spool in steps that fit into Redis' free memory.

Each step copies the remaining entries of a few segments, or of the head of a large one, and then swaps the copy for the
original atomically. A run that stops between two steps has lost nothing.
"""

from collections import Counter, deque
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import NamedTuple

from forebay.spill import SpillError
from forebay.spill.compaction import Batch, Compactor, Input, Output, Plan, Remainder
from forebay_spark.compaction.compaction import Changes, CompactionLimits, CompactionResult, apply_changes, changes_in
from forebay_spark.compaction.spill_location import SpillLocation
from forebay_spark.compaction.stats import CompactionStats, failure_stats, plan_stats, skipped_entries
from forebay_spark.compaction.tokens import append_times
from forebay_spark.errors import AbortedError

MAX_ATTEMPTS = 3
"""Attempts per owner. A step is aborted if the service drains its input meanwhile."""
READ_BATCH = 5000
"""Entries per Redis read."""
MIN_STEP_BYTES = 1_000_000
"""The step on a full Redis, and so the amount of data by which one task may exceed `maxmemory`."""
MEMORY_FACTOR = 4
"""Free memory to allow for each byte of a step: the copy, Redis' overhead, and a share for the service."""


@dataclass(frozen=True)
class CompactionTask:
    """The parameters for compacting the owners at one location."""

    location: SpillLocation
    limits: CompactionLimits
    rotate_bytes: int
    """Target size of each output stream."""
    task_bytes: int = 64_000_000
    """Maximum size of the entries that a task holds at once. The worker needs about five times as much memory."""
    concurrency: int = 1
    """Number of tasks that share Redis' free memory."""


class Attempt(NamedTuple):
    """The effect of one pass over an owner, or over some of its segments."""

    difference: CompactionStats
    """The changes that were committed: the output counts are negative."""
    problem: str = ""
    """The reason why a step was left out."""


def combine(attempts: Iterable[Attempt]) -> Attempt:
    """Add up the attempts on different segments of one owner."""
    total, problem = CompactionStats(), ""
    for attempt in attempts:
        total, problem = total + attempt.difference, problem or attempt.problem
    return Attempt(total, problem)


def compact_with_retries(compactor: Compactor, owner: str, attempt: Callable[[Plan], Attempt]) -> CompactionStats:
    """Repeat `attempt` with a new plan until no step is left out. A failure is reported in the statistics."""
    stats, problem = CompactionStats(), ""
    for number in range(MAX_ATTEMPTS):
        try:
            # A peer that keeps overtaking the job is left to drain its resend stream.
            if number < MAX_ATTEMPTS - 1:
                compactor.split_resend(owner)
            plan = compactor.plan(owner)
            if number == 0:
                stats = plan_stats(plan)
            difference, problem = attempt(plan)
        except SpillError as error:
            return stats + failure_stats(owner, error)
        stats = replace(stats + difference, corrupt=difference.corrupt, skipped=skipped_entries(plan))
        if not problem:
            return replace(stats, owners=1)
    return stats + failure_stats(owner, problem)


def read_entries(compactor: Compactor, segment: Input, count: int) -> Batch:
    """Read the first `count` entries of a segment. Raises `AbortedError` if it has fewer, or `SpillError`."""
    found = Batch([], [])
    for batch in compactor.batches(segment.stream, min(count, READ_BATCH) or 1):
        found.ids.extend(batch.ids[: count - len(found.ids)])
        found.entries.extend(batch.entries[: count - len(found.entries)])
        if len(found.ids) == count:
            break
    if len(found.ids) < count:
        raise AbortedError(
            f"segment {segment.segment} holds {len(found.ids)} entries, but its metadata counts {segment.entries}"
        )
    return found


def concatenate(batches: Sequence[Batch]) -> Batch:
    """Join batches."""
    joined = Batch([], [])
    for batch in batches:
        joined.ids.extend(batch.ids)
        joined.entries.extend(batch.entries)
    return joined


class SegmentRewriter:
    """Rewrites the inputs of a plan, which must be consecutive segments of one kind."""

    def __init__(
        self,
        compactor: Compactor,
        task: CompactionTask,
        plan: Plan,
        changes: Changes,
        cached: Mapping[Input, Batch] | None = None,
    ) -> None:
        """`changes` counts positions from the plan's first entry. `cached` has segments that were already read."""
        self._compactor = compactor
        self._task = task
        self._plan = plan
        self._changes = changes
        self._cached = cached or {}
        self._difference = CompactionStats()

    def rewrite(self) -> Attempt:
        """Run all steps. One that conflicts with the service is left out; an error of Redis ends the attempt."""
        pending, position, problem = deque(self._plan.inputs), 0, ""
        try:
            while pending:
                limit = self._step_bytes()
                segments = [pending.popleft()]
                while pending and sum(each.bytes for each in segments) + pending[0].bytes <= limit:
                    segments.append(pending.popleft())
                try:
                    if segments[0].bytes > limit:
                        self._replace_in_parts(segments[0], position)
                    else:
                        self._replace(segments, position)
                except AbortedError as error:
                    problem = str(error)
                position += sum(each.entries for each in segments)
        except SpillError as error:
            problem = str(error)
        return Attempt(self._difference, problem)

    def _step_bytes(self) -> int:
        free = self._compactor.free_memory(self._plan.owner)
        if free is None:
            return self._task.task_bytes
        return min(self._task.task_bytes, max(MIN_STEP_BYTES, free // (MEMORY_FACTOR * self._task.concurrency)))

    def _replace(self, segments: Sequence[Input], position: int) -> None:
        """Replace whole segments, if that drops or reorders entries or saves a stream."""
        read = (self._cached.get(each) or read_entries(self._compactor, each, each.entries) for each in segments)
        batch = concatenate(list(read))
        result = self._apply(batch, position)
        needed_streams = max(1, -(-sum(each.bytes for each in segments) // self._task.rotate_bytes))
        if result.changed or len(segments) > needed_streams:
            self._commit(segments, batch, result, None)

    def _replace_in_parts(self, segment: Input, position: int) -> None:
        """Replace the head of a segment repeatedly, until no change is left in its remainder."""
        while len(changes_in(self._changes, position, segment.entries)):
            count = min(segment.entries, max(1, segment.entries * self._step_bytes() // max(1, segment.bytes)))
            head = read_entries(self._compactor, segment, count)
            rest = Remainder(head.ids[-1], segment.entries - count, segment.bytes - sum(map(len, head.entries)))
            remaining = self._commit([segment], head, self._apply(head, position), rest if rest.entries else None)
            if remaining is None:
                return
            segment, position = remaining, position + count

    def _apply(self, batch: Batch, position: int) -> CompactionResult:
        changes = changes_in(self._changes, position, len(batch.entries))
        return apply_changes(batch.entries, append_times(batch.ids), changes)

    def _commit(
        self, segments: Sequence[Input], old: Batch, result: CompactionResult, rest: Remainder | None
    ) -> Input | None:
        """Swap `old` for `result`, and return the segment that `rest` has become."""
        plan = replace(self._plan, inputs=tuple(segments))
        outputs, dropped = self._stage(plan, result)
        commit = self._compactor.commit(plan, outputs, dropped, rest)
        if not commit.done:
            self._compactor.abandon([*outputs, *dropped])
            raise AbortedError(commit.reason)
        self._difference += CompactionStats(
            entries_out=len(result.entries) - len(old.entries),
            bytes_out=sum(map(len, result.entries)) - sum(map(len, old.entries)),
            dropped=Counter(result.dropped),
            streams_out=len(outputs) + bool(rest) - len(segments),
        )
        return commit.remainder

    def _stage(self, plan: Plan, result: CompactionResult) -> tuple[list[Output], list[Output]]:
        """Write the kept entries and those to release. A full Redis must accept them, or it could never shrink."""
        kind, rows = plan.inputs[0].kind, zip(result.appended.tolist(), result.entries, strict=True)
        outputs = self._compactor.stage(plan, kind, rows, self._task.rotate_bytes, force=True)
        dropped: list[Output] = []
        try:
            for reason, entries in result.released.items():
                dropped += self._compactor.stage_dropped(plan, kind, reason, entries, force=True)
        except SpillError:
            with suppress(SpillError):
                self._compactor.abandon([*outputs, *dropped])
            raise
        return outputs, dropped
