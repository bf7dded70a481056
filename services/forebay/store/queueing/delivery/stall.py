"""Tells from periodic samples whether a queue is stalled. No I/O."""

from typing import NamedTuple

SAMPLE_SECONDS = 10.0
STALL_SECONDS = 60.0
"""Minimum seconds without progress before a queue is reported as stalled."""
LONG_JOB_SECONDS = 600.0
"""Seconds for which a consumer may hold one message before a warning."""
REPEATED_FAILURES = 3
"""Number of progress samples that must show new failed deliveries before a queue counts as failing.

Fewer could result from a single restart of the consumers.
"""

FAILING = (
    "its deliveries keep failing, and no message is finished: fix the cause in the consumers, "
    "or set their backoff, a redelivery delay or a delivery limit so that later messages proceed"
)
NOT_TAKING = "its consumers take no messages: check that they read their streams and grant credit"
STUCK = (
    "its consumers are stuck, because they exceed ackTimeout and settle nothing: the Store's log names the jobs. "
    "Fix the cause and restart the consumers, or raise ackTimeout"
)
HOLDING = (
    "a consumer has held a message for over 10 minutes, or the backlog grows while nothing was finished for a minute: "
    "check whether the consumers are stuck. "
    "If one is a Shovel, fix its destination. If jobs take this long, set ackTimeout above the longest"
)


class Sample(NamedTuple):
    """A periodic snapshot of a non-empty queue's progress, used to detect that the queue is stalled."""

    time: float
    finished: int
    """Number of messages so far that were acknowledged, rejected or reached the delivery limit."""
    failures: int
    """The number of times that the queue's deliveries had failed when this sample was taken.

    Deliveries that fail together count once.
    """
    has_consumers: bool
    busy_since: float | None
    """The time since which some consumer may have been processing the same message, or None if none is busy."""
    messages: int = 0
    """The number of messages in the queue when this sample was taken, including unacknowledged ones."""


class StallDetector:
    """Detects from periodic samples that a queue makes no progress.

    A consumer with an unacknowledged message counts as busy, not as stalled, no matter how long it takes. Only the
    queue's `ackTimeout` limits that time.
    """

    __slots__ = ("_failed_at", "_first_held", "_idle_since", "_last", "_since", "problem")

    def __init__(self) -> None:
        self.problem = ""
        """Why the queue is stalled, with the remedy; empty if it is not."""
        self._last: Sample | None = None
        self._first_held: Sample | None = None
        """The first sample of the current period in which the queue has had consumers but finished no message."""
        self._since = 0.0
        self._idle_since = 0.0
        self._failed_at: tuple[float, ...] = ()

    def clear(self) -> None:
        """Note that the queue has no messages to deliver."""
        self._last = None
        self.problem = ""

    def problem_at(self, finished: int) -> str:
        """Return why the queue is stalled, or "" if it is not or has made progress since the last sample.

        `finished` is the current count of messages that were acknowledged or otherwise finished.
        """
        return self.problem if self._last and self._last.finished == finished else ""

    def may_hang(self, finished: int) -> bool:
        """Return whether one message is held for long, or the backlog grows while the consumers finish no message.

        The consumers may be stuck, but they may also just take long to process each message.
        """
        first = self._first_held
        last = self._last
        if last and last.busy_since is not None and last.time - last.busy_since >= LONG_JOB_SECONDS:
            return True
        if first is None or last is None or last.finished != finished:
            return False
        return last.time - first.time >= STALL_SECONDS and last.messages > first.messages

    def observe(self, sample: Sample) -> None:
        """Add a sample, and update `problem`."""
        now = sample.time
        last = self._last
        self._last = sample
        if not sample.has_consumers:
            self._first_held = None
        elif last is None or last.finished != sample.finished or self._first_held is None:
            self._first_held = sample
        if last is None or last.finished != sample.finished:
            self._since = self._idle_since = now
            self._failed_at = ()
        elif last.failures != sample.failures:
            self._failed_at = (*self._failed_at, now)[-REPEATED_FAILURES:]
            self._idle_since = now
        elif sample.busy_since is not None or not sample.has_consumers:
            self._idle_since = now
        if now - self._since >= STALL_SECONDS and self._keeps_failing(sample):
            self.problem = FAILING
        else:
            self.problem = NOT_TAKING if now - self._idle_since >= STALL_SECONDS else ""

    def _keeps_failing(self, sample: Sample) -> bool:
        """Return whether the queue's deliveries have been failing repeatedly.

        This can be true while no consumer is connected, because the failing message may be crashing the consumers.
        """
        if len(self._failed_at) < REPEATED_FAILURES:
            return False
        first, *_, latest = self._failed_at
        if sample.busy_since is not None and sample.busy_since < first:
            return False  # A long job has outlasted the failures of others.
        return sample.time - latest <= max(STALL_SECONDS, latest - first)
