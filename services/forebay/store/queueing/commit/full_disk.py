"""Tracks the changes that wait for disk space, and schedules their retry."""

import asyncio
from collections.abc import Callable

import structlog

from forebay.common.clock import Clock
from forebay.msgstore import DiskFullError
from forebay.store.queueing.commit.contents import PendingContents
from forebay.store.queueing.commit.participant import CommitParticipant
from forebay.store.queueing.commit.schedule import CommitSchedule

log = structlog.stdlib.get_logger(__name__)

RETRY_SECONDS = 1.0
"""Interval between retries while the disk is full."""


class FullDisk:
    """Tracks the changes that could not be committed because the disk is full, and schedules their retry.

    The callback `on_change` receives the error text when the disk fills up, and "" when it has space again.
    """

    def __init__(
        self, clock: Clock, schedule: CommitSchedule, contents: PendingContents, on_change: Callable[[str], None]
    ) -> None:
        self.problem = ""
        """The last disk-full error while any change is postponed; otherwise empty."""
        self.postponed: dict[CommitParticipant, None] = {}
        """The queues with changes that wait for disk space."""
        self.retry_due = False
        self.tries_publishes = True
        """Whether the current commit tries to store the bodies of published messages.

        It is false while earlier bodies wait for disk space and their retry is not yet due.
        """
        self._clock = clock
        self._schedule = schedule
        self._contents = contents
        self._on_change = on_change
        self._retry: asyncio.Task[None] | None = None

    def report(self, error: DiskFullError) -> None:
        """Record that a write has failed because the disk is full."""
        if not self.problem:
            log.warning("disk full; publishers are blocked", problem=str(error))
            self._on_change(str(error))
        self.problem = str(error)

    def begin_commit(self) -> None:
        """Prepare for a commit.

        If it is time to retry the queues whose changes did not fit on the disk, include them in this commit.
        """
        self.tries_publishes = self.retry_due or not self._contents.published.waiting
        if self.retry_due:
            self._schedule.changed |= self.postponed
            self.postponed = {}
            self.retry_due = False

    def must_wait(self, participant: CommitParticipant) -> bool:
        """Return whether a queue's changes must wait until writes to the full disk are retried.

        They must if the queue already has changes that wait for disk space. They also must if they may refer to message
        bodies that wait for disk space.
        """
        return (
            participant in self.postponed
            or (self._contents.published.waiting and participant.has_publishes)
            or (self._contents.letters.waiting and participant.has_letters)
        )

    def end_commit(self) -> None:
        """After a commit on a full disk, schedule a retry if any changes still wait for space.

        Otherwise, report that the disk has space again.
        """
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
