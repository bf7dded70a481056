"""Interfaces through which the dispatcher persists jobs and offloads those that do not fit in the queue."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from forebay.announcer.forwarding.job import Job, PendingKey


class JobObserver(Protocol):
    """Receives every change to a job. Methods must be fast and must not raise."""

    def job_updated(self, job: Job) -> None:
        """Record the current state of a queued, scheduled or in-flight job."""
        ...

    def job_removed(self, key: PendingKey) -> None:
        """Record that the job with this key is finished or dropped."""
        ...

    async def sync(self) -> None:
        """Wait until all changes so far are persisted, or cannot be persisted at present."""
        ...


class Overflow(Protocol):
    """A FIFO store for jobs that do not fit in the queue."""

    @property
    def is_open(self) -> bool:
        """Whether it currently accepts jobs."""
        ...

    @property
    def is_empty(self) -> bool:
        """Whether it holds no jobs."""
        ...

    def put(self, job: Job) -> None:
        """Add a job, unless it is a known duplicate."""
        ...

    def stopped(self, info_hash: bytes, peer_id: bytes, now: float) -> None:
        """Record that a client has stopped, so that its stored jobs are not sent."""
        ...


class NullObserver:
    """The observer used when jobs are not persisted."""

    def job_updated(self, job: Job) -> None:
        """Do nothing."""

    def job_removed(self, key: PendingKey) -> None:
        """Do nothing."""

    async def sync(self) -> None:
        """Return immediately."""


class NoOverflow:
    """An overflow that is always closed and empty."""

    is_open = False
    is_empty = True

    def put(self, job: Job) -> None:
        """Do nothing. A closed overflow is never given jobs."""

    def stopped(self, info_hash: bytes, peer_id: bytes, now: float) -> None:
        """Do nothing."""
