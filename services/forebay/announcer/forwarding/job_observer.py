"""Interfaces through which the dispatcher persists jobs and offloads those that do not fit in the queue."""

from typing import Protocol

from forebay.announcer.forwarding.job import Job, PendingKey


class JobObserver(Protocol):
    """An interface that is notified of every change to a forwarding job, so that the jobs can be persisted.

    Its methods must be fast and must not raise.
    """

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
    """A FIFO store for forwarding jobs that do not fit in the in-memory queue."""

    @property
    def is_open(self) -> bool:
        """Whether the overflow store currently accepts jobs."""
        ...

    @property
    def is_empty(self) -> bool:
        """Whether the overflow store contains no jobs."""
        ...

    def put(self, job: Job) -> None:
        """Add a job, unless it is a known duplicate."""
        ...

    def stopped(self, info_hash: bytes, peer_id: bytes, now: float) -> None:
        """Record that a client has left a torrent, so that its earlier announces stored here are not forwarded."""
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
    """A null overflow store, which accepts no jobs and is always empty."""

    is_open = False
    is_empty = True

    def put(self, job: Job) -> None:
        """Do nothing. This is never called, because `is_open` always reports that no jobs are accepted."""

    def stopped(self, info_hash: bytes, peer_id: bytes, now: float) -> None:
        """Do nothing."""
