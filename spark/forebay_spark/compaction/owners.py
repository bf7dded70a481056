"""Compact the backlogs that are small enough for one task to read, compact and write in memory."""

from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace

from forebay.runtime.garbage_collection import collection_paused
from forebay.spill import Kind, SpillError
from forebay.spill.compaction import Compactor, Input, Output, Plan
from forebay_spark.compaction.compaction import CompactionLimits, CompactionResult, compact
from forebay_spark.compaction.spill_location import SpillLocation
from forebay_spark.compaction.stats import CompactionStats, count_mismatch_message, failure_stats
from forebay_spark.compaction.tokens import append_times

MAX_ATTEMPTS = 3
"""Attempts per owner. An attempt is aborted if the service drains the input meanwhile."""
READ_BATCH = 5000
"""Entries per Redis read."""
KINDS = (Kind.BACKLOG, Kind.DEFERRED)


@dataclass(frozen=True)
class CompactionTask:
    """The parameters for compacting the owners at one location."""

    location: SpillLocation
    limits: CompactionLimits
    rotate_bytes: int
    """Target size of each output stream."""


def compact_owners(task: CompactionTask, owners: Iterable[str]) -> Iterator[CompactionStats]:
    """Compact each owner and yield its statistics. An owner that fails is left unchanged, and the rest continue.

    Raises `SpillSettingsError`, or `OSError` if the URL file cannot be read.
    """
    with task.location.connect() as compactor, collection_paused():
        for owner in owners:
            try:
                yield compact_owner(compactor, owner, task)
            except SpillError as error:
                yield failure_stats(owner, error)


def compact_owner(compactor: Compactor, owner: str, task: CompactionTask) -> CompactionStats:
    """Compact one owner. Raises `SpillError`."""
    reason = ""
    for _ in range(MAX_ATTEMPTS):
        plan = compactor.plan(owner)
        compaction = OwnerCompaction(compactor, plan, task)
        if compaction.stats.missing_entries:
            reason = count_mismatch_message(compaction.stats)
            continue
        if not compaction.worthwhile:
            return replace(compaction.stats, streams_out=compaction.stats.streams_in)
        outputs, dropped = compaction.write()
        commit = compactor.commit(plan, outputs, dropped)
        if commit.done:
            return replace(compaction.stats, streams_out=len(outputs))
        compactor.abandon([*outputs, *dropped])
        reason = commit.reason
    return failure_stats(owner, reason)


class OwnerCompaction:
    """Reads and compacts the input of one plan, and stages the result."""

    def __init__(self, compactor: Compactor, plan: Plan, task: CompactionTask) -> None:
        self._compactor = compactor
        self._plan = plan
        self._task = task
        self._results = {kind: self._compact_kind(kind) for kind in KINDS}
        self.stats = sum(map(input_stats, plan.inputs), CompactionStats())
        self.stats = replace(sum(map(_output_stats, self._results.values()), self.stats), owners=1)

    @property
    def worthwhile(self) -> bool:
        """Whether committing would reduce the number of entries or streams, or change the order."""
        return any(result.changed or self._would_merge(kind) for kind, result in self._results.items())

    def _would_merge(self, kind: Kind) -> bool:
        size = sum(part.bytes for part in self._plan.of(kind))
        return len(self._plan.of(kind)) > max(1, -(-size // self._task.rotate_bytes))

    def _compact_kind(self, kind: Kind) -> CompactionResult:
        ids: list[bytes] = []
        entries: list[bytes] = []
        for part in self._plan.of(kind):
            for batch in self._compactor.batches(part.stream, READ_BATCH):
                ids += batch.ids
                entries += batch.entries
        return compact(entries, append_times(ids), self._task.limits)

    def write(self) -> tuple[list[Output], list[Output]]:
        """Write the kept entries and the entries to release to temporary streams. Raises `SpillError`."""
        outputs: list[Output] = []
        dropped: list[Output] = []
        for kind, result in self._results.items():
            rows = zip(result.appended.tolist(), result.entries, strict=True)
            outputs += self._compactor.stage(self._plan, kind, rows, self._task.rotate_bytes)
            for reason, entries in result.released.items():
                if entries:
                    dropped += self._compactor.stage_dropped(self._plan, kind, reason, entries)
        return outputs, dropped


def input_stats(part: Input) -> CompactionStats:
    """Return the statistics of one input stream."""
    return CompactionStats(entries_in=part.entries, bytes_in=part.bytes, streams_in=1)


def _output_stats(result: CompactionResult) -> CompactionStats:
    return CompactionStats(
        entries_out=len(result.entries),
        bytes_out=sum(map(len, result.entries)),
        corrupt=result.corrupt,
        dropped=Counter(result.dropped),
    )
