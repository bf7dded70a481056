"""Compaction of owners one after the other, each read, compacted and written in memory by one task."""

from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace

from forebay.runtime.garbage_collection import collection_paused
from forebay.spill import Kind, SpillError
from forebay.spill.compaction import Compactor
from forebay.spill.compactionplan import Input, Output, Plan
from forebay_spark.compaction.compaction import CompactionLimits, CompactionResult, compact
from forebay_spark.compaction.stats import CompactionStats, count_mismatch_message, failure_stats
from forebay_spark.compaction.tokens import append_times
from forebay_spark.place import SpillPlace

MAX_ATTEMPTS = 3
"""Plans that are made for one owner whose service drains it meanwhile."""
READ_BATCH = 5000
"""Entries asked for at once."""
KINDS = (Kind.BACKLOG, Kind.DEFERRED)


@dataclass(frozen=True)
class CompactionTask:
    """What is to be done to each owner of a place."""

    location: SpillPlace
    limits: CompactionLimits
    rotate_bytes: int
    """Octets of entries of one stream that is written."""


def compact_owners(task: CompactionTask, owners: Iterable[str]) -> Iterator[CompactionStats]:
    """Compact owners, as one task does; a tally of each. One that fails is left as it was and does not stop the others.

    Raises `OSError` for the file of the URL, and `SpillSettingsError`.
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
    """What has become of the entries of a plan."""

    def __init__(self, compactor: Compactor, plan: Plan, task: CompactionTask) -> None:
        self._compactor = compactor
        self._plan = plan
        self._task = task
        self._results = {kind: self._compact_kind(kind) for kind in KINDS}
        self.stats = sum(map(input_stats, plan.inputs), CompactionStats())
        self.stats = replace(sum(map(_output_stats, self._results.values()), self.stats), owners=1)

    @property
    def worthwhile(self) -> bool:
        """Whether there would be fewer entries or streams, or another order."""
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
        """Write what stays and what is to be released to temporary streams. Raises `SpillError`."""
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
    """What an input has."""
    return CompactionStats(entries_in=part.entries, bytes_in=part.bytes, streams_in=1)


def _output_stats(result: CompactionResult) -> CompactionStats:
    return CompactionStats(
        entries_out=len(result.entries),
        bytes_out=sum(map(len, result.entries)),
        corrupt=result.corrupt,
        dropped=Counter(result.dropped),
    )
