"""Keeps slow or unresponsive upstream trackers from tying up the workers that faster ones need.

Each tracker is rated for responsiveness (`Pace`). Only the trackers with the best current rating use the worker pool.
All other trackers are isolated. An isolated tracker gets a limited number of requests at a time, which run in extra
tasks, and its remaining jobs wait outside the main queue.

If all trackers are equally slow, none is isolated. The main queue then fills, and its load limits take effect.
"""

from collections.abc import Callable, Iterable
from enum import IntEnum, auto

SLOW_REQUEST = 0.5
"""Seconds after which a request is overdue."""
SILENCE_FACTOR = 3
"""Factor that sets how long a request may stay unanswered before its tracker counts as unresponsive.

The request must be older than `SLOW_REQUEST`, and older than this factor times the tracker's last response time. In
addition, the tracker must have answered no other request since this one began.
"""
TRIAL_REQUESTS = 2
"""Maximum concurrent requests to an untried or unresponsive tracker while a faster tracker exists.

With a limit of one, a single lost packet would hold up all requests to the tracker, so the limit is two.
"""


class Pace(IntEnum):
    """A rating of how quickly an upstream tracker responds. The members are ordered from best to worst."""

    FAST = auto()
    SLOW = auto()
    """The upstream tracker responds, but slowly.

    Either its last request took longer than `SLOW_REQUEST`, or a running request has already taken that long.
    """
    UNTRIED = auto()
    SILENT = auto()


class RequestTimer:
    """Rates one upstream tracker's responsiveness from the duration of its requests. Times are monotonic seconds."""

    def __init__(self, changed: Callable[[], None]) -> None:
        """Create the timer of one upstream tracker.

        `changed` is called when the tracker's responsiveness rating changes.
        """
        self.pace = Pace.UNTRIED
        self.in_flight = 0
        self.last_duration = 0.0
        """Duration of the last request that did not time out."""
        self._last_end = float("-inf")
        self._overdue = 0
        self._changed = changed

    def request_overdue(self, started: float, now: float, *, is_new: bool) -> None:
        """Lower the tracker's responsiveness rating for a request that is unanswered after `SLOW_REQUEST`.

        `is_new` is true in the first call for that request.
        """
        self._overdue += is_new
        if self._last_end <= started and now - started > SILENCE_FACTOR * self.last_duration:
            self._set(Pace.SILENT)
        elif self.pace is Pace.FAST:
            self._set(Pace.SLOW)

    def request_ended(self, started: float, now: float, *, was_overdue: bool, timed_out: bool) -> None:
        """Record that a request has finished or timed out, and update the tracker's responsiveness rating."""
        self.in_flight -= 1
        self._overdue -= was_overdue
        if not timed_out:
            self.last_duration, self._last_end = now - started, now
        if timed_out and self._last_end <= started:
            self._set(Pace.SILENT)
        else:
            self._set(Pace.SLOW if self._overdue or self.last_duration > SLOW_REQUEST else Pace.FAST)

    def _set(self, pace: Pace) -> None:
        if pace is not self.pace:
            self.pace = pace
            self._changed()


class Isolation:
    """Compares the responsiveness of the upstream trackers, and limits the requests to the slower ones.

    Requests to a slower tracker must run outside the worker pool, so that the workers stay free for faster trackers.
    """

    def __init__(self, timers: Callable[[], Iterable[RequestTimer]]) -> None:
        """Create the ranking. `timers` returns the request timers of the forwarders that are not paused or disabled."""
        self._timers = timers
        self._best: Pace | None = None

    def invalidate(self) -> None:
        """Discard the cached responsiveness rating of the fastest upstream tracker.

        Call this when the set of trackers or the rating of one has changed.
        """
        self._best = None

    def applies_to(self, timer: RequestTimer) -> bool:
        """Return whether the upstream tracker that `timer` measures is less responsive than some other tracker."""
        if self._best is None:
            self._best = min((other.pace for other in self._timers()), default=Pace.SILENT)
        return timer.pace > self._best

    def admits(self, timer: RequestTimer, workers: int) -> bool:
        """Return whether the upstream tracker that `timer` measures may be sent another concurrent request.

        The most responsive trackers have no limit. A slower one is limited to `workers` requests, and an untried or
        unresponsive one to `TRIAL_REQUESTS`.
        """
        return not self.applies_to(timer) or timer.in_flight < (workers if timer.pace is Pace.SLOW else TRIAL_REQUESTS)
