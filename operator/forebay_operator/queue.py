"""The work queue of resources to reconcile, with debouncing and retry backoff.

kopf queues events per object. This queue instead merges the events of children and owned objects under their parent.
"""

from collections.abc import Iterator
from dataclasses import dataclass, field
from enum import IntEnum
from random import Random
from typing import NamedTuple

from forebay.common.backoff import Backoff, BackoffSettings
from forebay.common.clock import Clock


class Key(NamedTuple):
    """The identity of a resource to reconcile."""

    kind: str
    namespace: str
    name: str

    def __str__(self) -> str:
        return "/".join(self)


class Depth(IntEnum):
    """How much work a reconcile does. The levels range from only updating the status to rereading every object."""

    OBSERVE = 0
    """The lightest reconcile: it changes nothing in the cluster except statuses and Events.

    For a service, it polls the pods. If more work is due, it queues a normal reconcile.
    """
    RECONCILE = 1
    """The normal reconcile: it reads the resource and its dependencies, and applies the objects that have to change."""
    VERIFY = 2
    """The most thorough reconcile: it does the normal work, and rereads the objects that no watch covers.

    It compares every object that the operator created with its desired state.
    """


@dataclass(frozen=True)
class QueueSettings:
    """The queue's delays."""

    gather: float = 0.2
    """The debounce time in seconds.

    A reconcile is delayed by this much, so that it covers several quick changes to a resource.
    """
    backoff: BackoffSettings = field(default_factory=lambda: BackoffSettings(first=0.5, max_delay=60.0))
    """Delays between retries of a failing resource."""


@dataclass
class _Entry:
    """A queued resource."""

    due: float
    since: float
    depth: Depth


class WorkQueue:
    """A deduplicating delay queue that never hands out a resource that is still being reconciled."""

    def __init__(self, clock: Clock, random: Random, settings: QueueSettings | None = None) -> None:
        self._clock = clock
        self._random = random
        self._settings = settings or QueueSettings()
        self._waiting: dict[Key, _Entry] = {}
        self._running: dict[Key, Depth] = {}
        self._again: dict[Key, _Entry] = {}
        """The resources that were queued again while they were being reconciled."""
        self._failing: dict[Key, Backoff] = {}

    def __len__(self) -> int:
        return len(self._waiting) + len(self._again)

    def put(self, key: Key, depth: Depth = Depth.RECONCILE, delay: float | None = None) -> None:
        """Queue a resource to be reconciled after `delay` seconds, by default the debounce time.

        If the resource is already queued, the two requests are merged: the earlier time and the more thorough `depth`
        apply. As an exception, a status poll (`Depth.OBSERVE`) does not shorten the retry backoff of a failing
        resource.
        """
        now = self._clock.monotonic()
        due = now + (self._settings.gather if delay is None else delay)
        waiting = self._again if key in self._running else self._waiting
        entry = waiting.setdefault(key, _Entry(due, now, depth))
        if depth > Depth.OBSERVE or key not in self._failing:
            entry.due = min(entry.due, due)
        entry.depth = max(entry.depth, depth)

    def take(self) -> tuple[Key, Depth] | None:
        """Return the most overdue resource, or None. The caller must then call `done` or `failed`."""
        key = min(self._waiting, key=lambda key: self._waiting[key].due, default=None)
        if key is None or self._waiting[key].due > self._clock.monotonic():
            return None
        depth = self._running[key] = self._waiting.pop(key).depth
        return key, depth

    def done(self, key: Key) -> None:
        """Record a successful reconcile."""
        self._failing.pop(key, None)
        self._release(key)

    def failed(self, key: Key) -> float:
        """Record a failed reconcile, queue a retry, and return its delay in seconds."""
        backoff = self._failing.setdefault(key, Backoff(self._settings.backoff, self._clock, self._random))
        delay, depth = backoff.fail(), self._running[key]
        self._release(key)
        self.put(key, depth, delay)
        return delay

    def _release(self, key: Key) -> None:
        del self._running[key]
        if again := self._again.pop(key, None):
            self._waiting[key] = again

    def wait(self) -> float | None:
        """Return the seconds until the next resource is due, or None if there is none.

        Resources that are being reconciled do not count, even if they were queued again.
        """
        due = min((entry.due for entry in self._waiting.values()), default=None)
        return None if due is None else max(0.0, due - self._clock.monotonic())

    def ages(self) -> Iterator[tuple[str, float]]:
        """Yield each kind with the seconds by which its longest-waiting resource is overdue."""
        now = self._clock.monotonic()
        oldest: dict[str, float] = {}
        for key, entry in [*self._waiting.items(), *self._again.items()]:
            oldest[key.kind] = max(oldest.get(key.kind, 0.0), now - max(entry.due, entry.since))
        yield from oldest.items()
