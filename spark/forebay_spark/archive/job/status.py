"""What an archive job reports about itself while it runs."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from datetime import datetime

from forebay_spark.archive.gaps import Gap

COUNTER_NAMES = (
    "rows",
    "bytes",
    "batches",
    "filesWritten",
    "filesCompacted",
    "filesVacuumed",
    "messagesFreed",
    "messagesLost",
    "messagesExpired",
    "bodyErrors",
    "rowsRejected",
    "replaysSkipped",
)
"""The names of the totals. `bodyErrors` counts the bodies that do not fit the schema."""


@dataclass(frozen=True)
class QueueStatus:
    """The state of one queue of one Store."""

    store: str
    queue: str
    lag: int | None = None
    """Messages that were waiting to be archived when the Store last answered; None until it has."""
    last_commit: datetime | None = None
    """When rows were last committed, also by an earlier run. It does not advance while the queue is empty."""
    error: str = ""
    """Why the latest attempt failed; empty if it succeeded."""
    misfit_percent: int | None = None
    """The share of the latest rows that do not fit the schema; None while they are too few."""
    gaps: tuple[Gap, ...] = ()
    """Those that are not cleared, also from earlier runs."""
    new_gaps: tuple[Gap, ...] = ()
    """Those of them that this run has found."""


@dataclass(frozen=True)
class ArchiveStatus:
    """A snapshot of the job."""

    totals: Mapping[str, int]
    """Counts since the job started, by the names in `COUNTER_NAMES`, and the number of uncleared `gaps`."""
    queues: tuple[QueueStatus, ...]
    error: str = ""
    """Why the latest compaction or vacuum failed; empty if it succeeded."""


StatusCallback = Callable[[ArchiveStatus], None]
