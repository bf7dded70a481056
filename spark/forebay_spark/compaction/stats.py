"""Compaction statistics: input, output, dropped entries and failures."""

from collections import Counter
from dataclasses import dataclass, field

from forebay.spill.compaction import Plan
from forebay_spark.runtime.result import JobResult, StatValue

MAX_REPORTED_FAILURES = 100
"""Further failures are only counted."""


@dataclass(frozen=True)
class CompactionStats:
    """Statistics of part of a compaction. Instances can be added together."""

    owners: int = 0
    """Owners that were compacted or needed no compaction."""
    entries_in: int = 0
    bytes_in: int = 0
    entries_out: int = 0
    bytes_out: int = 0
    corrupt: int = 0
    """Entries that are not valid tokens. They are kept."""
    dropped: Counter[str] = field(default_factory=Counter)
    """Dropped entries by reason."""
    failed: int = 0
    """Owners that could not be compacted completely."""
    failures: tuple[str, ...] = ()
    """Error messages of the first failed owners."""
    streams_in: int = 0
    streams_out: int = 0
    skipped: Counter[str] = field(default_factory=Counter)
    """Entries that were not examined, by reason."""

    def __add__(self, other: "CompactionStats") -> "CompactionStats":
        return CompactionStats(
            self.owners + other.owners,
            self.entries_in + other.entries_in,
            self.bytes_in + other.bytes_in,
            self.entries_out + other.entries_out,
            self.bytes_out + other.bytes_out,
            self.corrupt + other.corrupt,
            self.dropped + other.dropped,
            self.failed + other.failed,
            (self.failures + other.failures)[:MAX_REPORTED_FAILURES],
            self.streams_in + other.streams_in,
            self.streams_out + other.streams_out,
            self.skipped + other.skipped,
        )

    def to_result(self) -> JobResult:
        """Convert to a job result."""
        values: dict[str, StatValue] = {
            "owners": self.owners,
            "ownersFailed": self.failed,
            "entriesIn": self.entries_in,
            "entriesOut": self.entries_out,
            "bytesIn": self.bytes_in,
            "bytesOut": self.bytes_out,
            "streamsIn": self.streams_in,
            "streamsOut": self.streams_out,
            "corrupt": self.corrupt,
            "dropped": dict(sorted(self.dropped.items())),
            "skipped": dict(sorted(self.skipped.items())),
        }
        return JobResult(values, self.failures, self.failed - len(self.failures))


def plan_stats(plan: Plan) -> CompactionStats:
    """Return the statistics of a plan whose inputs stay as they are."""
    entries, size = sum(part.entries for part in plan.inputs), sum(part.bytes for part in plan.inputs)
    streams = len(plan.inputs)
    return CompactionStats(0, entries, size, entries, size, streams_in=streams, streams_out=streams)


def skipped_entries(plan: Plan) -> Counter[str]:
    """Return the entries that a plan leaves out, by reason."""
    return +Counter({"being-sent": plan.resending, "dead-letter": plan.dead_letters})


def failure_stats(owner: str, problem: object) -> CompactionStats:
    """Return the statistics of an owner that failed."""
    return CompactionStats(failed=1, failures=(f"{owner}: {problem}",))
