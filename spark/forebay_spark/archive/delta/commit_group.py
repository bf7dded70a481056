"""Combines the batches that several threads commit, so that one pass over the queues adds one table version."""

import threading
import time
from collections.abc import Callable, Collection, Hashable, Sequence
from dataclasses import dataclass


@dataclass
class Submission[T]:
    """One thread's batch of archived messages while it waits for a shared Delta commit."""

    batch: T
    error: BaseException | None = None
    """The error that kept the batch from being committed, if any."""
    is_done: bool = False


class CommitGroup[T]:
    """Combines the batches that several threads submit into one commit.

    One of the submitting threads calls the `commit` callback with all waiting batches. If the callback cannot include a
    batch, it sets `error` on that batch's `Submission`.
    """

    def __init__(self, commit: Callable[[Sequence[Submission[T]]], None]) -> None:
        self._commit = commit
        self._changed = threading.Condition()
        self._waiting: list[Submission[T]] = []
        self._expected: set[Hashable] = set()
        self._deadline = 0.0
        self._is_committing = False

    def expect(self, members: Collection[Hashable], seconds: float) -> None:
        """Make the next commit wait up to `seconds` for a batch from each of `members`.

        The wait ends early once every member has submitted a batch or has called `withdraw`. This call has no effect if
        a batch is already waiting.
        """
        with self._changed:
            if not self._waiting:  # no batch waits for two rounds
                self._expected = set(members)
                self._deadline = time.monotonic() + seconds

    def withdraw(self, member: Hashable) -> None:
        """Announce that `member` will submit no batch, so that the next group commit does not wait for it."""
        with self._changed:
            self._expected.discard(member)
            self._changed.notify_all()

    def submit(self, member: Hashable, batch: T) -> None:
        """Add a batch to the next commit, which several threads share, and wait until that commit is done.

        If the batch could not be committed, raise the error that prevented it.
        """
        own = Submission(batch)
        if group := self._await_turn(member, own):
            try:
                self._commit(group)
            except BaseException as error:  # noqa: BLE001 - each thread raises it
                for submission in group:
                    submission.error = submission.error or error
            with self._changed:
                for submission in group:
                    submission.is_done = True
                self._is_committing = False
                self._changed.notify_all()
        if own.error:
            raise own.error

    def _await_turn(self, member: Hashable, own: Submission[T]) -> list[Submission[T]]:
        """Queue this thread's batch, `own`, and wait until it is committed or it is this thread's turn to commit.

        Return all waiting batches if this thread must commit them. Return an empty list if another thread has already
        handled `own`.
        """
        with self._changed:
            self._expected.discard(member)
            self._waiting.append(own)
            while not own.is_done:
                remaining = self._deadline - time.monotonic() if self._expected else 0
                if not self._is_committing and remaining <= 0:
                    group, self._waiting = self._waiting, []
                    self._is_committing = True
                    return group
                self._changed.wait(None if self._is_committing else remaining)
            return []
