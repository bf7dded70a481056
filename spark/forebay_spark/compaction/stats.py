"""The tally of a compaction: what went in, what came out, and what was not done."""

from collections import Counter
from dataclasses import dataclass, field

from forebay_spark.runtime.result import JobResult, StatValue

MAX_REPORTED_FAILURES = 100
"""Failures that are told one by one."""


@dataclass(frozen=True)
class CompactionStats:
    """Tallies of parts add up."""

    owners: int = 0
    """Owners whose entries were compacted, or needed no compaction."""
    entries_in: int = 0
    bytes_in: int = 0
    entries_out: int = 0
    bytes_out: int = 0
    corrupt: int = 0
    """Entries that are no tokens; they stay."""
    dropped: Counter[str] = field(default_factory=Counter)
    """Entries, by reason."""
    failed: int = 0
    """Owners whose entries are as they were."""
    failures: tuple[str, ...] = ()
    """Why, for the first of them."""
    streams_in: int = 0
    streams_out: int = 0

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
        )

    @property
    def missing_entries(self) -> int:
        """Entries that went in and were neither kept nor dropped: the streams did not have them."""
        return self.entries_in - self.entries_out - self.dropped.total()

    def to_result(self) -> JobResult:
        """The same as figures of a run."""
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
        }
        return JobResult(values, self.failures, self.failed - len(self.failures))


def count_mismatch_message(stats: CompactionStats) -> str:
    """The problem of streams that lack entries."""
    return f"its streams have {stats.entries_in - stats.missing_entries} entries, and its record tells of {stats.entries_in}"


def failure_stats(owner: str, problem: object) -> CompactionStats:
    """The tally of an owner that was left as it was."""
    return CompactionStats(failed=1, failures=(f"{owner}: {problem}",))
