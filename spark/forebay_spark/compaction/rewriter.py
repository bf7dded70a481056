"""Rewrites a backlog in Redis to apply a compaction's changes, in steps that fit into free memory.

Each step copies the entries to keep from a few Redis streams, or from the first part of a large one. It then replaces
the original with the copy atomically. Stopping between two steps loses nothing.

If the service delivers or drops some of a step's entries meanwhile, the step is skipped and may be tried again later.
This never counts as a failure, because those entries are leaving the backlog anyway.
"""

from collections import Counter, deque
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import NamedTuple

from forebay.spill import SpillError
from forebay.spill.compaction import KINDS, Batch, Commit, Compactor, Input, Output, Plan, Remainder
from forebay_spark.compaction.compaction import Changes, CompactionLimits, CompactionResult, apply_changes, changes_in
from forebay_spark.compaction.spill_location import SpillLocation
from forebay_spark.compaction.stats import CompactionStats, backlog_name, failure_stats, plan_stats, skipped_entries
from forebay_spark.compaction.tokens import append_times, parse_headers
from forebay_spark.errors import AbortedError

MAX_ATTEMPTS = 3
"""Maximum number of attempts at each compaction pass over one backlog.

An attempt is repeated if, for example, the running service consumes the entries while they are being compacted.
"""
READ_BATCH = 5000
"""Entries per Redis read."""
MIN_STEP_BYTES = 1_000_000
"""Bytes of backlog entries that a task may copy for one commit even if Redis has no free memory.

The temporary copy can therefore exceed Redis' `maxmemory` by about this much per task.
"""
MEMORY_FACTOR = 4
"""Bytes of free Redis memory that a compaction requires for each byte that it copies.

This leaves room for the copy itself, for Redis' overhead, and for the running service.
"""
ARTICLE_SERVICE = "outfeed"
"""The only service whose Redis entries refer to articles, and so may be sorted and deduplicated.

Doing that to the entries of any other service would lose data.
"""


class ConflictError(AbortedError):
    """The running service has changed the Redis streams that a compaction was about to replace."""


@dataclass(frozen=True)
class CompactionTask:
    """The parameters for compacting the backlogs that one service has in Redis."""

    location: SpillLocation
    limits: CompactionLimits
    rotate_bytes: int
    """Target size of each output stream, in bytes."""
    task_bytes: int = 64_000_000
    """Maximum bytes of entries that a task holds at once. The worker needs about five times as much memory."""
    concurrency: int = 1
    """Number of Spark tasks that compact at the same time, among which Redis' free memory is divided."""
    keep_message_ids: bool = False
    """Whether to keep the articles' message IDs when compressing an Outfeed's backlog.

    The IDs can be omitted, because the Outfeed can look them up in its log of articles on disk.
    """

    @property
    def has_articles(self) -> bool:
        """Whether the backlogs belong to an Outfeed, so that their entries refer to articles.

        Only such entries are sorted, deduplicated, and dropped for exceeding an age or size limit.
        """
        return self.location.service == ARTICLE_SERVICE

    @property
    def applies_limits(self) -> bool:
        """Whether an age or size limit applies to these backlogs.

        If so, compaction may also have to read entries that are already compressed, in order to drop some of them.
        """
        return self.has_articles and bool(self.limits)


class Attempt(NamedTuple):
    """The result of one attempt to compact a backlog in Redis, or some of the backlog's streams."""

    difference: CompactionStats
    """The change in the compaction statistics that this attempt has caused.

    The output counts (entries, bytes and streams) are usually negative, because the backlog has shrunk.
    """
    problem: str = ""
    """The error that kept this attempt from replacing some of the backlog's Redis streams, or empty.

    A conflict with the running service is not an error. See `in_use`.
    """
    in_use: int = 0
    """Number of entries that were not compacted because the commit conflicted with the running service.

    Streams that needed only merging or sorting are not counted.
    """


def combine(attempts: Iterable[Attempt]) -> Attempt:
    """Add up the results of compaction passes over different segments of one backlog."""
    total = CompactionStats()
    problem = ""
    in_use = 0
    for attempt in attempts:
        total += attempt.difference
        problem = problem or attempt.problem
        in_use += attempt.in_use
    return Attempt(total, problem, in_use)


def compact_with_retries(
    compactor: Compactor,
    owner: str,
    task: CompactionTask,
    attempt: Callable[[Plan], Attempt],
    select: Callable[[Plan], Plan],
) -> CompactionStats:
    """Run a compaction pass over one backlog, and retry while the pass reports a problem or entries in use.

    Each try lists the backlog's current streams, filters that list with `select`, and passes it to `attempt`. There are
    at most `MAX_ATTEMPTS` tries. A failure is reported in the returned statistics.
    """
    stats = CompactionStats()
    problem = ""
    name = owner
    for number in range(MAX_ATTEMPTS):
        try:
            # A receiver that keeps overtaking the job is left to drain its resend stream.
            if number < MAX_ATTEMPTS - 1:
                _split_resend(compactor, owner, task)
            whole = compactor.plan(owner)
            name = backlog_name(whole.label, owner)
            plan = select(whole)
            if number == 0:
                stats = plan_stats(plan)
            difference, problem, in_use = attempt(plan)
        except SpillError as error:
            return stats + failure_stats(name, error)
        stats = replace(stats + difference, corrupt=difference.corrupt)
        stats = replace(stats, skipped=skipped_entries(plan, in_use) + difference.skipped)
        if not (problem or in_use):
            break
    return stats + failure_stats(name, problem) if problem else replace(stats, owners=1)


def _split_resend(compactor: Compactor, owner: str, task: CompactionTask) -> None:
    compactor.request_splits([owner], packed=task.applies_limits)
    if task.has_articles:
        # For an Outfeed that is stopped. Other services would deliver entries twice.
        compactor.split_resend(owner)


def inputs_to_examine(compactor: Compactor, limits: CompactionLimits, plan: Plan) -> Plan:
    """Return a compaction plan with only the Redis streams whose entries must be examined.

    Compressed streams are left out, because an earlier run has examined them. They are included only if they have
    expired entries, or if the backlog exceeds its size limit.
    """
    inputs: list[Input] = []
    for kind in KINDS:
        segments = plan.of(kind)
        is_too_large = limits.max_bytes is not None and sum(seg.bytes for seg in segments) > limits.max_bytes
        inputs += [seg for seg in segments if is_too_large or not seg.packed or _has_expired(compactor, seg, limits)]
    return replace(plan, inputs=tuple(inputs))


def _has_expired(compactor: Compactor, segment: Input, limits: CompactionLimits) -> bool:
    """Return whether a compressed Redis stream of a backlog has an article that is over the age limit.

    Only the first compressed block is read, because the stream is sorted by arrival time.
    """
    if limits.oldest is None:
        return False
    first = next(compactor.entries(segment, 1), Batch([], []))
    return bool((parse_headers(first.entries)["arrival"] < max(0, limits.oldest)).any())


def step_bytes(compactor: Compactor, owner: str, maximum: int, concurrency: int) -> int:
    """Return how many bytes of entries a task may copy in Redis for its next commit, up to `maximum`.

    The amount depends on the free memory of Redis, which `concurrency` tasks share.
    """
    free = compactor.free_memory(owner)
    if free is None:
        return maximum
    return min(maximum, max(MIN_STEP_BYTES, free // (MEMORY_FACTOR * concurrency)))


def read_entries(compactor: Compactor, segment: Input, count: int) -> Batch:
    """Read up to `count` entries from the start of one of a backlog's Redis streams. Raises `SpillError`."""
    found = Batch([], [])
    for batch in compactor.entries(segment, min(count, READ_BATCH) or 1):
        found.ids.extend(batch.ids[: count - len(found.ids)])
        found.entries.extend(batch.entries[: count - len(found.entries)])
        if len(found.ids) == count:
            break
    return found


def shortage(compactor: Compactor, owner: str, segment: Input, found: int) -> AbortedError:
    """Return the exception to raise when a Redis stream holds fewer entries than its metadata says."""
    error = AbortedError if compactor.is_current(owner, segment) else ConflictError
    return error(f"segment {segment.segment} holds {found} entries, but its metadata counts {segment.entries}")


def refusal(commit: Commit) -> AbortedError:
    """Return the exception to raise for an aborted compaction commit.

    It is a `ConflictError` if the commit conflicted with the running service.
    """
    return ConflictError(commit.reason) if commit.conflict else AbortedError(commit.reason)


def concatenate(batches: Sequence[Batch]) -> Batch:
    """Join batches of Redis stream entries into one batch, in order."""
    joined = Batch([], [])
    for batch in batches:
        joined.ids.extend(batch.ids)
        joined.entries.extend(batch.entries)
    return joined


def _can_join(segments: Sequence[Input], following: Input, limit: int) -> bool:
    """Return whether the Redis stream `following` can be rewritten in the same commit as `segments`.

    Together they must have at most `limit` bytes. A stream that is compressed, or that follows a compressed one, cannot
    be added.
    """
    if following.packed or following.follows_packed:
        return False
    return sum(segment.bytes for segment in segments) + following.bytes <= limit


class SegmentRewriter:
    """Applies a compaction's changes to a backlog's Redis streams, replacing a few streams per commit.

    The plan's streams must be either all backlog streams or all deferred streams. They must also be adjacent, apart
    from compressed streams between them.
    """

    def __init__(
        self,
        compactor: Compactor,
        task: CompactionTask,
        plan: Plan,
        changes: Changes,
        cached: Mapping[Input, Batch] | None = None,
    ) -> None:
        """Create the rewriter.

        Each position in `changes` is an entry's index, counted from the first entry of `plan`. `cached` has the entries
        of the Redis streams that were already read.
        """
        self._compactor = compactor
        self._task = task
        self._plan = plan
        self._changes = changes
        self._cached = cached or {}
        self._difference = CompactionStats()

    def rewrite(self) -> Attempt:
        """Rewrite all Redis streams of the compaction plan, and return the result of this attempt.

        A stream that the service changes meanwhile is skipped. A Redis error ends the attempt early.
        """
        pending = deque(self._plan.inputs)
        position = 0
        problem = ""
        in_use = 0
        try:
            while pending:
                limit = self._step_bytes()
                segments = [pending.popleft()]
                while pending and _can_join(segments, pending[0], limit):
                    segments.append(pending.popleft())
                count = sum(segment.entries for segment in segments)
                try:
                    if segments[0].bytes > limit and not segments[0].packed:
                        self._replace_in_parts(segments[0], position)
                    else:
                        self._replace(segments, position)
                except ConflictError:
                    # Merging and sorting are not worth another attempt.
                    in_use += count if len(changes_in(self._changes, position, count)) else 0
                except AbortedError as error:
                    problem = str(error)
                position += count
        except SpillError as error:
            problem = str(error)
        return Attempt(self._difference, problem, in_use)

    def _step_bytes(self) -> int:
        return step_bytes(self._compactor, self._plan.owner, self._task.task_bytes, self._task.concurrency)

    def _read(self, segment: Input, count: int) -> Batch:
        batch = read_entries(self._compactor, segment, count)
        if len(batch.ids) < count:
            raise shortage(self._compactor, self._plan.owner, segment, len(batch.ids))
        return batch

    def _replace(self, segments: Sequence[Input], position: int) -> None:
        """Apply the compaction's changes to some whole Redis streams, and replace them in one commit.

        Nothing is written if the entries would stay the same and the number of streams would not shrink.
        """
        read = (self._cached.get(seg) or self._read(seg, seg.entries) for seg in segments)
        batch = concatenate(list(read))
        result = self._apply(batch, position)
        needed_streams = max(1, -(-sum(seg.bytes for seg in segments) // self._task.rotate_bytes))
        if result.changed or len(segments) > needed_streams:
            self._commit(segments, batch, result, None)

    def _replace_in_parts(self, segment: Input, position: int) -> None:
        """Compact a large Redis stream piece by piece from its start, with one commit per piece.

        Stop as soon as the rest of the stream has no entry to drop or update.
        """
        while len(changes_in(self._changes, position, segment.entries)):
            count = min(segment.entries, max(1, segment.entries * self._step_bytes() // max(1, segment.bytes)))
            head = self._read(segment, count)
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
        """Replace the backlog entries `old` with their compacted form, `result`, in one Redis commit.

        `rest` describes any entries at the end of the last stream that are left for later. Return the stream that now
        holds them, or None.
        """
        plan = replace(self._plan, inputs=tuple(segments))
        outputs, dropped = self._stage(plan, result)
        commit = self._compactor.commit(plan, outputs, dropped, rest)
        if not commit.done:
            self._compactor.abandon([*outputs, *dropped])
            raise refusal(commit)
        self._difference += CompactionStats(
            entries_out=len(result.entries) - len(old.entries),
            bytes_out=sum(map(len, result.entries)) - sum(map(len, old.entries)),
            dropped=Counter(result.dropped),
            streams_out=len(outputs) + bool(rest) - len(segments),
        )
        return commit.remainder

    def _stage(self, plan: Plan, result: CompactionResult) -> tuple[list[Output], list[Output]]:
        """Write a compaction's result to temporary Redis streams, ready to be committed.

        Return the streams of kept entries, and the streams of dropped entries whose articles the Outfeed must release.
        The writes are forced even if Redis is full, since a full Redis could otherwise never be compacted.
        """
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
