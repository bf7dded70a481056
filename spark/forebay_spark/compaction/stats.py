"""Compaction statistics: input, output, dropped entries and failures."""

import json
import zlib
from collections import Counter
from dataclasses import dataclass, field

from forebay.spill.compaction import Plan
from forebay_spark.runtime.result import JobResult, StatValue

MAX_REPORTED_FAILURES = 100
"""Further failures are only counted."""
MAX_NAMED_BACKLOGS = 10
MAX_NAME_BYTES = 100
"""Maximum size of a name in JSON."""
MAX_NAMED_SKIPS = 5

# The reasons for which entries are skipped.
NOT_PACKED = "no-running-service"
BEING_SENT = "being-sent"
NO_GAIN = "no-gain"
NO_PERMISSION = "no-permission"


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
    denied: Counter[str] = field(default_factory=Counter)
    """Rows of the subscriptions that the Redis user may not pack, by name."""
    memory_before: Counter[str] = field(default_factory=Counter)
    """Approximate bytes in Redis, by the name of the backlog."""
    memory_after: Counter[str] = field(default_factory=Counter)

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
            self.denied + other.denied,
            self.memory_before + other.memory_before,
            self.memory_after + other.memory_after,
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
        if self.denied:
            values["skippedBacklogs"] = dict(self.denied.most_common(MAX_NAMED_SKIPS))
        return JobResult(values, self.failures, self.failed - len(self.failures))


def plan_stats(plan: Plan) -> CompactionStats:
    """Return the statistics of a plan whose inputs stay as they are."""
    entries, size = sum(part.entries for part in plan.inputs), sum(part.bytes for part in plan.inputs)
    streams = len(plan.inputs)
    return CompactionStats(0, entries, size, entries, size, streams_in=streams, streams_out=streams)


def skipped_entries(plan: Plan, in_use: int) -> Counter[str]:
    """Return the entries that were left out, by reason. The service has sent or dropped some of the `in_use` ones."""
    return +Counter({BEING_SENT: plan.resending + in_use, "dead-letter": plan.dead_letters})


def stored_bytes_values(before: Counter[str], after: Counter[str]) -> dict[str, StatValue]:
    """Return the size in Redis of all backlogs, and of the largest ones by name."""
    largest = [name for name, _ in before.most_common(MAX_NAMED_BACKLOGS)]
    return {
        "storedBytesBefore": before.total(),
        "storedBytesAfter": after.total(),
        "storedBytesBeforeByBacklog": {name: before[name] for name in largest},
        "storedBytesAfterByBacklog": {name: after[name] for name in largest},
    }


def backlog_name(label: str, owner: str) -> str:
    """Return the name under which a backlog is reported, shortened so that the result fits into its size limit."""
    name = label or owner
    if len(json.dumps(name)) <= MAX_NAME_BYTES:
        return name
    digest = f"~{zlib.crc32(name.encode()):08x}"
    while len(json.dumps(name + digest)) > MAX_NAME_BYTES:
        name = name[:-1]
    return name + digest


def failure_stats(owner: str, problem: object) -> CompactionStats:
    """Return the statistics of an owner that failed."""
    return CompactionStats(failed=1, failures=(f"{owner}: {problem}",))
