"""Compaction statistics: input, output, dropped entries and failures."""

import json
import zlib
from collections import Counter
from dataclasses import dataclass, field

from forebay.spill.compaction import Plan
from forebay_spark.runtime.result import JobResult, StatValue

MAX_REPORTED_FAILURES = 100
"""Maximum number of failures whose messages are reported. Further ones are only counted."""
MAX_NAMED_BACKLOGS = 10
MAX_NAME_BYTES = 100
"""Maximum size in bytes of a backlog's name in JSON."""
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
    """Number of backlogs that were compacted or needed no compaction."""
    entries_in: int = 0
    bytes_in: int = 0
    entries_out: int = 0
    bytes_out: int = 0
    corrupt: int = 0
    """Number of backlog entries that could not be parsed as a reference to an article. Compaction keeps them."""
    dropped: Counter[str] = field(default_factory=Counter)
    """Number of backlog entries that compaction has removed, by reason (such as "duplicate")."""
    failed: int = 0
    """Number of backlogs that could not be compacted completely."""
    failures: tuple[str, ...] = ()
    """Error messages for the backlogs that could not be compacted, up to `MAX_REPORTED_FAILURES` of them."""
    streams_in: int = 0
    streams_out: int = 0
    skipped: Counter[str] = field(default_factory=Counter)
    """Number of entries that compaction has skipped or left uncompressed, by reason."""
    denied: Counter[str] = field(default_factory=Counter)
    """The durable subscriptions that were skipped because the job's Redis user lacks permissions.

    Each name maps to the number of rows that the subscription has in Redis.
    """
    memory_before: Counter[str] = field(default_factory=Counter)
    """Approximate bytes of Redis memory before the compaction, by the name of the backlog."""
    memory_after: Counter[str] = field(default_factory=Counter)

    def __add__(self, other: CompactionStats) -> CompactionStats:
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
    """Return the starting statistics for compacting the Redis streams in `plan`.

    The output counts equal the input counts, because nothing has changed yet.
    """
    entries, size = sum(part.entries for part in plan.inputs), sum(part.bytes for part in plan.inputs)
    streams = len(plan.inputs)
    return CompactionStats(0, entries, size, entries, size, streams_in=streams, streams_out=streams)


def skipped_entries(plan: Plan, in_use: int) -> Counter[str]:
    """Return the numbers of entries that a compaction skipped, by reason.

    `in_use` counts those skipped because the service sent or dropped some of them meanwhile.
    """
    return +Counter({BEING_SENT: plan.resending + in_use, "dead-letter": plan.dead_letters})


def stored_bytes_values(before: Counter[str], after: Counter[str], *, names_all: bool = False) -> dict[str, StatValue]:
    """Return the job result's figures for the backlogs' size in Redis before and after the compaction.

    They give the total of all backlogs, and the sizes of the largest backlogs by name, or with `names_all` of each.
    """
    largest = [name for name, _ in before.most_common(None if names_all else MAX_NAMED_BACKLOGS)]
    return {
        "storedBytesBefore": before.total(),
        "storedBytesAfter": after.total(),
        "storedBytesBeforeByBacklog": {name: before[name] for name in largest},
        "storedBytesAfterByBacklog": {name: after[name] for name in largest},
    }


def backlog_name(label: str, owner: str) -> str:
    """Return the name that the job's result shows for a backlog: `label`, or else `owner`.

    A name that takes more than `MAX_NAME_BYTES` in JSON is cut off, and gets a checksum as a suffix.
    """
    name = label or owner
    if len(json.dumps(name)) <= MAX_NAME_BYTES:
        return name
    digest = f"~{zlib.crc32(name.encode()):08x}"
    while len(json.dumps(name + digest)) > MAX_NAME_BYTES:
        name = name[:-1]
    return name + digest


def failure_stats(owner: str, problem: object) -> CompactionStats:
    """Return the statistics of a backlog whose compaction failed."""
    return CompactionStats(failed=1, failures=(f"{owner}: {problem}",))
