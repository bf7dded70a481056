"""The status that an archive job reports while it runs."""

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
"""The names of the counters in the archive job's status.

`bodyErrors` counts the message bodies that do not fit the table's schema.
"""


@dataclass(frozen=True)
class QueueStatus:
    """The state of one queue of one Store."""

    store: str
    queue: str
    lag: int | None = None
    """Messages that were waiting to be archived when the Store last answered; None until it has."""
    last_commit: datetime | None = None
    """When messages of this queue were last committed to the archive, by this run or an earlier one.

    It does not advance while the queue is empty.
    """
    error: str = ""
    """Why the latest attempt failed; empty if it succeeded."""
    misfit_percent: int | None = None
    """The percentage of recently archived messages whose bodies do not fit the table's schema.

    It is None until enough messages were archived to give a meaningful figure.
    """
    gaps: tuple[Gap, ...] = ()
    """The queue's records of missing messages that the user has not cleared, including those from earlier runs."""
    new_gaps: tuple[Gap, ...] = ()
    """The queue's records of missing messages that this run has added, and that the user has not cleared."""


@dataclass(frozen=True)
class ArchiveStatus:
    """The status of a running archive job at one moment: its totals, and the state of each queue."""

    totals: Mapping[str, int]
    """Counts since the job started, by the names in `COUNTER_NAMES`, and the number of uncleared `gaps`."""
    queues: tuple[QueueStatus, ...]
    error: str = ""
    """Why the latest compaction or vacuum failed; empty if it succeeded."""


StatusCallback = Callable[[ArchiveStatus], None]
