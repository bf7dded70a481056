"""Finds a worker's jobs that have run for the queue's `ackTimeout`, with one timer for all of them."""

import asyncio
from collections.abc import Callable
from time import monotonic

from forebay.client.store.job_series import JobSeries

MIN_CHECK_SECONDS = 0.02
"""Least time between two checks, each of which visits all running jobs."""


class JobDeadlines:
    """Calls `on_late` once for each running job that reaches the timeout, with its task, its series and the timeout."""

    def __init__(self, on_late: Callable[[asyncio.Task[None], JobSeries, float], None]) -> None:
        self._on_late = on_late
        self._running: dict[asyncio.Task[None], JobSeries] = {}
        self._timeout = 0.0
        self._timer: asyncio.TimerHandle | None = None

    @property
    def timeout(self) -> float:
        """The timeout in seconds, or 0."""
        return self._timeout

    def set_timeout(self, seconds: float) -> None:
        """Change the timeout, also for the running jobs. 0 means none."""
        self._timeout = seconds
        self._check_in(0.0)

    def add(self, task: asyncio.Task[None], series: JobSeries) -> None:
        """Watch a job that starts now."""
        self._running[task] = series
        if self._timeout and self._timer is None:
            self._check_in(self._timeout)

    def remove(self, task: asyncio.Task[None]) -> None:
        """Stop watching a job."""
        self._running.pop(task, None)

    def close(self) -> None:
        """Stop watching all jobs."""
        self._running.clear()
        self._check_in(0.0)

    def _check_in(self, seconds: float) -> None:
        if self._timer:
            self._timer.cancel()
        self._timer = None
        if self._timeout and self._running:
            self._timer = asyncio.get_running_loop().call_later(max(seconds, MIN_CHECK_SECONDS), self._check)

    def _check(self) -> None:
        late_since = monotonic() - self._timeout
        for task in [task for task, series in self._running.items() if series.started_at <= late_since]:
            self._on_late(task, self._running.pop(task), self._timeout)
        self._check_in(min((series.started_at for series in self._running.values()), default=0.0) - late_since)
