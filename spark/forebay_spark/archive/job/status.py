"""The status that an archive job reports while it runs."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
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
    """The archive job's status for one queue of one Store."""

    store: str
    queue: str
    lag: int | None = None
    """Number of messages that were waiting to be archived at the Store's last response; None before the first."""
    last_commit: datetime | None = None
    """When messages of this queue were last committed to the archive, by this run or an earlier one.

    It does not advance while the queue is empty.
    """
    error: str = ""
    """Why the latest attempt to archive this queue failed; empty if it succeeded."""
    misfit_percent: int | None = None
    """The percentage of recently archived messages whose bodies do not fit the table's schema.

    It is None until enough messages were archived to give a meaningful figure.
    """
    gaps: tuple[Gap, ...] = ()
    """The queue's records of missing messages that the user has not cleared, including those from earlier runs."""
    new_gaps: tuple[Gap, ...] = ()
    """The queue's records of missing messages that this run has added, and that the user has not cleared."""
    omissions: Mapping[str, Mapping[str, int]] = field(default_factory=dict)
    """Numbers of messages by field or column, under the keys `fieldsUnread`, `fieldsDiscarded` and `columnsEmpty`."""


@dataclass(frozen=True)
class ArchiveStatus:
    """The status of a running archive job at one moment: its totals, and the state of each queue."""

    totals: Mapping[str, int]
    """The archive job's counters since it started, keyed by the names in `COUNTER_NAMES`.

    The extra key `gaps` has the number of records of missing messages that the user has not cleared.
    """
    queues: tuple[QueueStatus, ...]
    error: str = ""
    """Why the latest compaction or vacuum failed; empty if it succeeded."""


StatusCallback = Callable[[ArchiveStatus], None]
