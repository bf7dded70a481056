"""The throttle: how many forwarders an announce may go to."""

from __future__ import annotations

import math
from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from forebay.announcer.forwarding.jobqueue import JobQueue
    from forebay.announcer.forwarding.settings import ForwardingSettings

SCALE_DOWN = 40
"""Fill of the queue, in per cent, below which workers leave."""
SCALE_INTERVAL = 1.0
"""Seconds from one change to the next, at least."""


class ForwarderQuota(NamedTuple):
    """How many of the eligible forwarders an announce goes to."""

    forwarders: int
    throttled: int
    """How many fewer they are for the throttle; those that the maximum leaves out are not among them."""


def quota(eligible: int, queue: JobQueue, settings: ForwardingSettings) -> ForwarderQuota:
    """The share of an announce that has `eligible` forwarders: the smaller of the limits that hold now."""
    allowed = min(eligible, settings.max_forwarders)
    if not throttles(queue, settings):
        return ForwarderQuota(allowed, 0)
    chosen = min(allowed, settings.throttle_top)
    return ForwarderQuota(chosen, allowed - chosen)


def throttles(queue: JobQueue, settings: ForwardingSettings) -> bool:
    """Whether announces go to fewer forwarders now."""
    return settings.throttle_top > 0 and queue.reaches(settings.throttle_threshold)


class TokenBucket:
    """Up to `burst` tokens, of which `rate` come back in a second. It starts full."""

    def __init__(self, rate: float, burst: int, now: float) -> None:
        self._rate = rate
        self._burst = burst
        self._tokens = float(burst)
        self._filled = now

    def take(self, now: float) -> bool:
        """Take a token; False when there is none."""
        self._tokens = min(self._burst, self._tokens + max(0.0, now - self._filled) * self._rate)
        self._filled = now
        if self._tokens < 1:
            return False
        self._tokens -= 1
        return True


class WorkerScaler:
    """Decides about one worker at a time."""

    def __init__(self, settings: ForwardingSettings) -> None:
        self.settings = settings
        self._changed = float("-inf")

    def step(self, queue: JobQueue, workers: int, now: float) -> int:
        """1: start a worker; -1: tell one to leave; 0: neither. `workers` leaves out those that were told to leave."""
        if now - self._changed < SCALE_INTERVAL:
            return 0
        change = self._wanted(queue, workers)
        if change:
            self._changed = now
        return change

    def _wanted(self, queue: JobQueue, workers: int) -> int:
        if workers < self.settings.workers:
            return 1
        if queue.reaches(self.settings.scale_threshold):
            return 1 if workers < self.settings.worker_limit else 0
        if not queue.reaches(SCALE_DOWN):
            return -1 if workers > self.settings.workers else 0
        return 0


class RefusalReason(StrEnum):
    """Why an announce is refused."""

    QUEUE_FULL = "QUEUE_FULL"
    RATE_LIMITED = "RATE_LIMITED"


@dataclass(frozen=True, slots=True)
class Refusal:
    """The client is told to come back: `failure reason` with `retry in` over HTTP, an error packet over UDP."""

    reason: RefusalReason
    retry_after: float
    """Seconds."""

    @property
    def retry_in(self) -> int:
        """The same in whole minutes, as BEP 31 has it; at least 1."""
        return max(1, math.ceil(self.retry_after / 60))
