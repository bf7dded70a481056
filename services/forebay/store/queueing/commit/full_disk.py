"""Tracks the changes that wait for disk space, and schedules their retry."""

import asyncio
from collections.abc import Callable

import structlog

from forebay.msgstore import DiskFullError
from forebay.runtime.clock import Clock
from forebay.store.queueing.commit.contents import PendingContents
from forebay.store.queueing.commit.participant import CommitParticipant
from forebay.store.queueing.commit.schedule import CommitSchedule

log = structlog.stdlib.get_logger(__name__)

RETRY_SECONDS = 1.0
"""Interval between retries while the disk is full."""


class FullDisk:
    """The state of commits on a full disk. `on_change` receives the error when the disk fills, and "" afterwards."""

    def __init__(
        self, clock: Clock, schedule: CommitSchedule, contents: PendingContents, on_change: Callable[[str], None]
    ) -> None:
        self.problem = ""
        """The last error, while anything is postponed."""
        self.postponed: dict[CommitParticipant, None] = {}
        """Participants with changes that wait for disk space."""
        self.retry_due = False
        self.tries_publishes = True
        """Whether the current commit tries to store the contents of publishes."""
        self._clock = clock
        self._schedule = schedule
        self._contents = contents
        self._on_change = on_change
        self._retry: asyncio.Task[None] | None = None

    def report(self, error: DiskFullError) -> None:
        """Record that a write did not fit."""
        if not self.problem:
            log.warning("disk full; publishers are blocked", problem=str(error))
            self._on_change(str(error))
        self.problem = str(error)

    def begin_commit(self) -> None:
        """Include what was postponed in the commit that is about to take its changes, if a retry is due."""
        self.tries_publishes = self.retry_due or not self._contents.published.waiting
        if self.retry_due:
            self._schedule.changed |= self.postponed
            self.postponed = {}
            self.retry_due = False

    def must_wait(self, participant: CommitParticipant) -> bool:
        """Return whether a queue's changes wait for the next retry, or may refer to contents that do."""
        return (
            participant in self.postponed
            or (self._contents.published.waiting and participant.has_publishes)
            or (self._contents.letters.waiting and participant.has_letters)
        )

    def end_commit(self) -> None:
        """Schedule a retry, or report that nothing waits any more."""
        if self.postponed or self._contents.waiting:
            self._retry = self._retry or asyncio.ensure_future(self._retry_later())
            return
        self.problem = ""
        self.tries_publishes = True
        log.info("the disk has space again")
        self._on_change("")

    async def _retry_later(self) -> None:
        await self._clock.sleep(RETRY_SECONDS)
        self._retry = None
        self.retry_due = True
        self._schedule.request()

    def close(self) -> None:
        """Cancel the retry."""
        if self._retry:
            self._retry.cancel()
