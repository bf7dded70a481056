"""The record of a Compaction run as stored in the status, and counters of finished runs."""

from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime
from enum import StrEnum
from typing import Any

DUE, TRIGGER, GENERATION = "forebay.dev/due", "forebay.dev/trigger", "forebay.dev/generation"
"""Annotations from which a run is reconstructed from its Job or SparkApplication."""
PACK_ONLY = "forebay.dev/pack-only"
"""The annotation that marks a run which only compresses backlogs, and enforces no age or size limits."""
IMAGE = "forebay.dev/image"
"""The annotation with the image that the operator chose for a continuous run. A webhook may rewrite the pods' own."""

FORMAT = "%Y-%m-%dT%H:%M:%SZ"


class Trigger(StrEnum):
    """The cause that started a run."""

    SCHEDULE = "Schedule"
    THRESHOLD = "Threshold"
    CHANGE = "Change"
    """The resource was created or its spec changed, or a user requested an immediate backup.

    For a Compaction, this starts a run only if the spec has no schedule and no threshold.
    """
    CONTINUOUS = "Continuous"
    """The start or restart of a continuous archive."""


class State(StrEnum):
    """The state of a run."""

    PENDING = "Pending"
    """No controller has picked up the run yet."""
    STARTING = "Starting"
    """The run is waiting for its driver pod."""
    RUNNING = "Running"
    RETRYING = "Retrying"
    """An attempt failed and another will follow."""
    SUBMISSION_FAILED = "SubmissionFailed"
    """The Spark operator could not create the driver and is retrying."""
    SUSPENDED = "Suspended"
    """The run's Job or SparkApplication was suspended."""
    UNKNOWN = "Unknown"
    """The Spark operator reports an unknown or unrecognized state."""
    SUCCEEDED = "Succeeded"
    FAILED = "Failed"
    OVERDUE = "DeadlineExceeded"
    CANCELLED = "Cancelled"
    """The run was stopped before it finished, for a reason other than a failure or its deadline.

    For example, a newer run replaced it, its Job or SparkApplication was deleted, or the driver pod of a continuous run
    was evicted.
    """

    @classmethod
    def _missing_(cls, value: object) -> State:
        # A newer operator may have written it.
        return cls.UNKNOWN

    @property
    def is_final(self) -> bool:
        """Whether the run has finished."""
        return self in _FINAL

    @property
    def is_failure(self) -> bool:
        """Whether the run failed or exceeded its deadline."""
        return self in (State.FAILED, State.OVERDUE)


_FINAL = frozenset({State.SUCCEEDED, State.FAILED, State.OVERDUE, State.CANCELLED})


@dataclass(frozen=True)
class Run:
    """One run of a Compaction."""

    name: str
    """Name of the run's SparkApplication or Job."""
    trigger: Trigger
    generation: int
    due: datetime
    """The scheduled time, or the start time of an unscheduled run."""
    state: State
    created: datetime
    started: datetime | None = None
    ended: datetime | None = None
    attempts: int = 0
    message: str = ""
    """The reason why the run failed, was cancelled or is stuck."""
    figures: Mapping[str, Any] = field(default_factory=dict)
    """The statistics that the job reported."""
    failures: tuple[str, ...] = ()
    """The error messages of the run's Spark job.

    Each names something that the job could not process, such as a backlog or a file, and gives the reason.
    """
    failures_left: int = 0
    """The number of failures that were left out of `failures` to keep that list short."""
    pack_only: bool = False
    """Whether the run only compresses backlog entries, and does not enforce the age and size limits.

    The operator starts such a run when the Spill (the Redis overflow store) is filling up, when a backlog nears its own
    memory limit, or when the backlog of a durable subscription reaches the threshold.
    """

    @classmethod
    def from_status(cls, body: Mapping[str, Any]) -> Run:
        """Parse a run from a Compaction's status."""
        return cls(
            body["name"],
            Trigger(body["trigger"]),
            body["generation"],
            parse_time(body["due"]),
            State(body["state"]),
            parse_time(body["created"]),
            parse_optional_time(body.get("started")),
            parse_optional_time(body.get("ended")),
            body.get("attempts", 0),
            body.get("message", ""),
            body.get("figures", {}),
            tuple(body.get("failures", ())),
            body.get("failuresLeft", 0),
            body.get("packOnly", False),
        )

    def status(self) -> dict[str, Any]:
        """Return the run in the form stored in the status."""
        optional = {
            "started": self.started and format_time(self.started),
            "ended": self.ended and format_time(self.ended),
            "message": self.message,
            "figures": dict(self.figures),
            "failures": list(self.failures),
            "failuresLeft": self.failures_left,
            "packOnly": self.pack_only,
        }
        return {
            "name": self.name,
            "trigger": self.trigger.value,
            "generation": self.generation,
            "due": format_time(self.due),
            "state": self.state.value,
            "attempts": self.attempts,
            "created": format_time(self.created),
            **{name: value for name, value in optional.items() if value},
        }


def parse_time(text: str) -> datetime:
    """Parse an RFC 3339 timestamp."""
    return datetime.fromisoformat(text)


def newest_first(runs: Iterable[Run]) -> list[Run]:
    """Sort runs by creation time, newest first."""
    return sorted(runs, key=lambda run: (run.created, run.name), reverse=True)


def format_time(moment: datetime) -> str:
    """Format a time as Kubernetes does: UTC, in whole seconds."""
    return moment.astimezone(UTC).strftime(FORMAT)


def parse_optional_time(text: str | None) -> datetime | None:
    """Parse an RFC 3339 timestamp; return None for a missing one."""
    return datetime.fromisoformat(text) if text else None


@dataclass
class RunCounts:
    """Counters of one Compaction's runs since the operator started."""

    ended: Counter[State] = field(default_factory=Counter)
    """Number of finished runs by final state."""
    last_success: datetime | None = None
    """End time of the latest successful run, if any is known."""
    figures: Mapping[str, Any] = field(default_factory=dict)
    """The most recent statistics from the Compaction's Spark jobs. A run without statistics does not replace them."""

    def note(self, before: Iterable[Run], after: Iterable[Run]) -> None:
        """Update the counters with the runs that have just finished.

        `before` and `after` are the runs in the Compaction's old and new status.
        """
        known = {run.name for run in before if run.state.is_final}
        for run in reversed(newest_first(after)):
            self.figures = run.figures or self.figures
            if run.state.is_final and run.name not in known:
                self.ended[run.state] += 1
            if run.state is State.SUCCEEDED and run.ended:
                self.last_success = max(run.ended, self.last_success or run.ended)
