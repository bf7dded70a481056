"""Reactions to a filling job queue: throttling, rate limiting, worker scaling and refusing announces."""

import math
from dataclasses import dataclass
from enum import StrEnum
from typing import NamedTuple, Protocol

from forebay.announcer.forwarding.job_queue import JobQueue
from forebay.announcer.forwarding.settings import ForwardingSettings

SCALE_DOWN = 40
"""Fill level of the job queue, in percent, below which the number of workers is reduced."""
SCALE_INTERVAL = 1.0
"""Minimum seconds between changes to the number of workers."""


class Fill(Protocol):
    """The fill level of the room for jobs."""

    def reaches(self, threshold: int) -> bool:
        """Return whether at least `threshold` percent of the room is used."""
        ...


class ForwarderQuota(NamedTuple):
    """How many upstream trackers an announce is forwarded to, and how many miss it because of throttling."""

    forwarders: int
    throttled: int
    """Number of upstream trackers that do not get the announce because of throttling.

    Those that `max_forwarders` excludes are not counted.
    """


def quota(eligible: int, queue: Fill, settings: ForwardingSettings) -> ForwarderQuota:
    """Return how many of the `eligible` upstream trackers receive an announce, and how many are throttled.

    `max_forwarders` always applies, and `throttle_top` applies while throttling is active.
    """
    allowed = min(eligible, settings.max_forwarders)
    if not throttles(queue, settings):
        return ForwarderQuota(allowed, 0)
    chosen = min(allowed, settings.throttle_top)
    return ForwarderQuota(chosen, allowed - chosen)


def throttles(queue: Fill, settings: ForwardingSettings) -> bool:
    """Return whether throttling is enabled and the job queue is full enough for it.

    While throttling, each announce is forwarded to at most `settings.throttle_top` upstream trackers.
    """
    return settings.throttle_top > 0 and queue.reaches(settings.throttle_threshold)


class TokenBucket:
    """A rate limiter that holds up to `burst` tokens and refills `rate` per second. It starts full."""

    def __init__(self, rate: float, burst: int, now: float) -> None:
        self._rate = rate
        self._burst = burst
        self._tokens = float(burst)
        self._filled = now

    def take(self, now: float) -> bool:
        """Take a token. Returns False if none is available."""
        self._tokens = min(self._burst, self._tokens + max(0.0, now - self._filled) * self._rate)
        self._filled = now
        if self._tokens < 1:
            return False
        self._tokens -= 1
        return True


class WorkerScaler:
    """Scales the number of workers between its minimum and maximum, one at a time, as the queue fills or drains."""

    def __init__(self, settings: ForwardingSettings) -> None:
        self.settings = settings
        self._changed = float("-inf")

    def step(self, queue: JobQueue, workers: int, now: float) -> int:
        """Return the change to make in the number of workers: positive to start some, negative to stop some.

        `workers` is the current number, without the workers that were already asked to stop.
        """
        if now - self._changed < SCALE_INTERVAL:
            return 0
        change = self._wanted(queue, workers)
        if change:
            self._changed = now
        return change

    def _wanted(self, queue: JobQueue, workers: int) -> int:
        if workers < self.settings.workers:
            return self.settings.workers - workers
        if workers > self.settings.worker_limit:
            return self.settings.worker_limit - workers
        if queue.reaches(self.settings.scale_threshold):
            return 1 if workers < self.settings.worker_limit else 0
        if not queue.reaches(SCALE_DOWN):
            return -1 if workers > self.settings.workers else 0
        return 0


class RefusalReason(StrEnum):
    """The reason that an announce is refused."""

    QUEUE_FULL = "QUEUE_FULL"
    RATE_LIMITED = "RATE_LIMITED"


@dataclass(frozen=True, slots=True)
class Refusal:
    """The refusal of an announce, which asks the client to try again later.

    It is sent as `retry in` over HTTP, and as an error packet over UDP.
    """

    reason: RefusalReason
    retry_after: float
    """Seconds after which the client should retry."""

    @property
    def retry_in(self) -> int:
        """The delay for an HTTP response's `retry in` field: whole minutes and at least 1, as BEP 31 requires."""
        return max(1, math.ceil(self.retry_after / 60))
