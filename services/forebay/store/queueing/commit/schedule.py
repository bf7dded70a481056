"""Decides when the next commit starts, and which queues it includes."""

import asyncio
from collections.abc import Awaitable, Callable
from math import inf

from forebay.store.queueing.commit.participant import CommitParticipant

LAZY_COMMIT_SECONDS = 0.01
"""Maximum seconds by which the commit of a non-urgent change is delayed.

The delay lets several changes share one commit.
"""
SETTLEMENT_SECONDS = 0.003
"""Maximum seconds to delay the commit of an ack or rejection if its consumer waits for a confirmation."""


class CommitSchedule:
    """Runs one commit at a time. Changes made meanwhile accumulate for the next, so batches grow with load."""

    def __init__(self) -> None:
        self.changed: dict[CommitParticipant, None] = {}
        """The queues that have changes for the next commit."""
        self._loop = asyncio.get_running_loop()
        self._requested = False
        self._idle: asyncio.Future[None] = self._loop.create_future()
        """The future that `run` waits for while no commit is requested."""
        self._lazy_delay = inf
        """The shortest commit delay, in seconds, that a non-urgent change has requested since the last commit began."""
        self._lazy_deadline = inf
        self._timer_deadline = inf
        self._lazy_timer: asyncio.TimerHandle | None = None

    def add(self, participant: CommitParticipant) -> None:
        """Include a changed queue in the next commit, and start that commit."""
        self.changed[participant] = None
        if not self._requested:
            self.request()

    def request(self) -> None:
        """Start a commit as soon as the current one, if any, has finished."""
        self._requested = True
        if not self._idle.done():
            self._idle.set_result(None)

    def add_lazy(self, participant: CommitParticipant, seconds: float = LAZY_COMMIT_SECONDS) -> None:
        """Include a changed queue in the next commit, which must start within `seconds`."""
        self.changed[participant] = None
        if seconds < self._lazy_delay and not self._requested:
            self._lazy_delay = seconds
            self._lazy_deadline = min(self._lazy_deadline, self._loop.time() + seconds)
            if self._lazy_deadline < self._timer_deadline:
                self._set_timer()

    def _set_timer(self) -> None:
        """Set the timer that starts a delayed commit, replacing any earlier one.

        A commit does not cancel the timer, because that costs more than letting it fire needlessly.
        """
        if self._lazy_timer:
            self._lazy_timer.cancel()
        self._timer_deadline = self._lazy_deadline
        if self._lazy_deadline < inf:
            self._lazy_timer = self._loop.call_at(self._lazy_deadline, self._on_timer)

    def _on_timer(self) -> None:
        if self._lazy_deadline <= self._timer_deadline:
            self._lazy_deadline = inf
            self.request()
        self._set_timer()

    async def run(self, commit: Callable[[], Awaitable[None]]) -> None:
        """Call `commit` whenever one is due, until cancelled."""
        while True:
            if not self._requested:
                self._idle = self._loop.create_future()
                await self._idle
            self._requested = False
            self._lazy_delay = self._lazy_deadline = inf
            await commit()

    def close(self) -> None:
        """Cancel the timer."""
        if self._lazy_timer:
            self._lazy_timer.cancel()
