"""Per-peer statistics: article counters, memory queue occupancy and throughput."""

from collections import Counter
from dataclasses import dataclass, field

SPOOL_REASONS = ("overflow", "on-close", "sleeping")
"""The metric labels that say why articles were moved from a peer's memory queue to Redis.

`overflow` means that the queue was full, or that `backlogFirst` put them behind older articles. `on-close` means that
the peer disconnected. `sleeping` means that there was no connection.
"""
BUCKETS = ("empty", "below 25 %", "below 50 %", "below 75 %", "below 100 %", "full")
"""Labels of the occupancy histogram. The boundaries match innfeed's status file."""
RATE_WINDOW_SECONDS = 5
"""Approximate period that the rate is averaged over."""


@dataclass(slots=True)
class PeerCounters:
    """Counts the articles of one peer by state, such as accepted, queued or in flight.

    Each article is in exactly one state, so the fields from `accepted` to `in_flight` add up to `offered`. This also
    holds after a restart, because `offered` includes the articles recovered at startup. `queued`, `deferred` and
    `in_flight` are gauges, and the counts of the other states only increase. The remaining fields are additional
    statistics.
    """

    offered: int = 0
    accepted: int = 0
    refused: int = 0
    """Articles that the peer did not want (438 or 435), usually as duplicates."""
    rejected: int = 0
    """Articles rejected after transfer (439, 437, or a 431 to TAKETHIS)."""
    expired: int = 0
    """Articles that exceeded `backlog.maxAge`."""
    dead_lettered: int = 0
    dropped: Counter[str] = field(default_factory=Counter)
    """Dropped articles by reason, such as a limit, a missing body, a purge or a withdrawal."""
    queued: int = 0
    """Number of articles that wait to be sent: in memory, in Redis, or only in the feed log."""
    deferred: int = 0
    """Number of articles that wait for a retry after a deferral or a failure: in Redis, memory or the feed log."""
    in_flight: int = 0
    dead_kept: int = 0
    """Number of dead letters that are currently stored for the peer, and so can be replayed."""
    dead_bytes: int | None = None
    """Total size of the replayable dead letters, or None until the backlog in Redis has been scanned."""
    requeued: int = 0
    """Articles returned unanswered by a closed connection."""
    bytes_offered: int = 0
    """Total size of the newly routed articles.

    It leaves out replayed dead letters, and the articles recovered at startup, whose sizes are unknown.
    """
    bytes_accepted: int = 0
    bytes_refused: int = 0
    bytes_rejected: int = 0
    bytes_deferred: int = 0
    """Total size of the deferred articles, counted again on every deferral."""
    deferrals: int = 0
    spooled: Counter[str] = field(default_factory=Counter)
    """Number of articles moved from the peer's memory queue to Redis, by reason (see `SPOOL_REASONS`)."""
    unspooled: int = 0
    """Number of articles that were read back from the peer's backlog in Redis."""
    restored: int = 0
    """Articles missing from Redis that were requeued from the feed log."""
    answers: Counter[str] = field(default_factory=Counter)
    """Number of articles that the peer has answered, including deferrals, by NNTP reply code."""

    @property
    def settled(self) -> int:
        """Number of articles in a final state."""
        final = self.accepted + self.refused + self.rejected + self.expired + self.dead_lettered
        return final + self.dropped.total()

    @property
    def owed(self) -> int:
        """Number of articles still to be delivered."""
        return self.queued + self.deferred + self.in_flight

    @property
    def imbalance(self) -> int:
        """The number of articles routed to the peer that are counted as neither finished nor still to be delivered.

        It is a consistency check, and is 0 unless there is a bug.
        """
        return self.offered - self.settled - self.owed

    def offer(self, count: int, size: int = 0) -> None:
        """Count articles routed to this peer or recovered for it."""
        self.offered += count
        self.queued += count
        self.bytes_offered += size

    def recover(self, deferred: int, dead: int) -> None:
        """Correct the counters to match the numbers of deferred articles and dead letters found in Redis.

        If Redis has more dead letters than were counted, as after a restart, the extra ones move from queued to
        dead-lettered. If it has lost some, those count as newly offered and queued.
        """
        found = dead - self.dead_kept
        if found > 0:
            self.queued -= found
            self.dead_lettered += found
        else:
            self.offer(-found)
        self.dead_kept = dead
        self.queued += self.deferred - deferred
        self.deferred = deferred

    def replay(self, count: int, size: int = 0) -> None:
        """Record that `count` dead letters were queued for sending again.

        They are added to `offered` and `queued`, like new articles.
        """
        # A crash may leave dead letters for articles that are also queued.
        count = min(count, self.dead_kept)
        self.dead_kept -= count
        if self.dead_bytes:
            self.dead_bytes = max(0, self.dead_bytes - size) if self.dead_kept else 0
        self.offer(count)

    def send(self, count: int) -> None:
        """Move articles from queued to in flight."""
        self._dequeue(count)
        self.in_flight += count

    def _dequeue(self, count: int) -> None:
        # An append whose reply was lost can leave an article in the backlog and also deferred or dead-lettered.
        # And without Redis, the state of a dropped article is unknown.
        if (twice := count - self.queued) > 0:
            self.recall(twice)
        if (again := count - self.queued) > 0:
            self.replay(again)
        self.queued -= count

    def requeue(self, count: int) -> None:
        """Move unanswered articles from in flight back to queued."""
        self.in_flight -= count
        self.queued += count
        self.requeued += count

    def accept(self, count: int, size: int) -> None:
        """Move articles from in flight to accepted."""
        self.in_flight -= count
        self.accepted += count
        self.bytes_accepted += size

    def refuse(self, count: int, size: int) -> None:
        """Move articles from in flight to refused."""
        self.in_flight -= count
        self.refused += count
        self.bytes_refused += size

    def reject(self, count: int, size: int) -> None:
        """Move articles from in flight to rejected."""
        self.in_flight -= count
        self.rejected += count
        self.bytes_rejected += size

    def dead_letter(self, count: int, size: int = 0) -> None:
        """Move articles from in flight to dead-lettered."""
        self.in_flight -= count
        self.dead_lettered += count
        self.dead_kept += count
        if self.dead_bytes is not None:
            self.dead_bytes += size

    def lose(self, count: int, reason: str) -> None:
        """Move articles from in flight to dropped."""
        self.in_flight -= count
        self.dropped[reason] += count

    def defer(self, count: int, size: int) -> None:
        """Move articles from in flight to deferred."""
        self.in_flight -= count
        self.deferred += count
        self.deferrals += count
        self.bytes_deferred += size

    def drop(self, count: int, reason: str) -> None:
        """Move articles from queued to dropped."""
        self._dequeue(count)
        self.dropped[reason] += count

    def expire(self, count: int) -> None:
        """Move articles from queued to expired."""
        self._dequeue(count)
        self.expired += count

    def recall(self, count: int) -> None:
        """Count `count` articles as queued again instead of deferred, for example because their retry is due."""
        # After a crash the deferred stream may hold some that are settled, or counted elsewhere.
        count = min(count, self.deferred)
        self.deferred -= count
        self.queued += count


class QueueOccupancy:
    """A histogram of how full a peer's in-memory article queue has been, with one sample per second."""

    def __init__(self) -> None:
        self.samples = [0] * len(BUCKETS)
        """A histogram of how full the peer's queue has been: the number of samples for each range in `BUCKETS`."""
        self.max_length = 0
        self._sum = 0

    @property
    def mean(self) -> float:
        """Mean queue length."""
        samples = sum(self.samples)
        return self._sum / samples if samples else 0.0

    def sample(self, length: int, size: int) -> None:
        """Record the current `length` of a queue whose capacity is `size`."""
        self.samples[bucket(length, size)] += 1
        self.max_length = max(self.max_length, length)
        self._sum += length


def bucket(length: int, size: int) -> int:
    """Return the index of the fill-level range in `BUCKETS` for a queue with `length` of `size` places used."""
    if not length:
        return 0
    return 5 if length >= size else 1 + 4 * length // size


class RateMeter:
    """A moving average of the rate of a counter that is sampled once per second."""

    def __init__(self) -> None:
        self.per_second = 0.0
        self._count = 0

    def sample(self, count: int) -> None:
        """Record the counter's current value."""
        self.per_second += (count - self._count - self.per_second) / RATE_WINDOW_SECONDS
        self._count = count
