"""Combines the batches that several threads want to commit, so that a round adds one version to a table."""

import threading
import time
from collections.abc import Callable, Collection, Hashable, Sequence
from dataclasses import dataclass
from typing import Generic, TypeVar

T = TypeVar("T")


@dataclass
class Submission(Generic[T]):
    """A batch that waits for its commit."""

    batch: T
    error: BaseException | None = None
    """Why it was not committed."""
    is_done: bool = False


class CommitGroup(Generic[T]):
    """A queue of batches. The thread of one of them commits all, and `commit` sets the error of those it omits."""

    def __init__(self, commit: Callable[[Sequence[Submission[T]]], None]) -> None:
        self._commit = commit
        self._changed = threading.Condition()
        self._waiting: list[Submission[T]] = []
        self._expected: set[Hashable] = set()
        self._deadline = 0.0
        self._is_committing = False

    def expect(self, members: Collection[Hashable], seconds: float) -> None:
        """Delay the next commit until each member has submitted a batch or has withdrawn, at most for some time."""
        with self._changed:
            if not self._waiting:  # no batch waits for two rounds
                self._expected = set(members)
                self._deadline = time.monotonic() + seconds

    def withdraw(self, member: Hashable) -> None:
        """Stop waiting for a member."""
        with self._changed:
            self._expected.discard(member)
            self._changed.notify_all()

    def submit(self, member: Hashable, batch: T) -> None:
        """Return once a batch is committed, or raise its error."""
        own = Submission(batch)
        if group := self._await_turn(member, own):
            try:
                self._commit(group)
            except BaseException as error:  # noqa: BLE001 - each thread raises it
                for each in group:
                    each.error = each.error or error
            with self._changed:
                for each in group:
                    each.is_done = True
                self._is_committing = False
                self._changed.notify_all()
        if own.error:
            raise own.error

    def _await_turn(self, member: Hashable, own: Submission[T]) -> list[Submission[T]]:
        """Return the batches that this thread must commit, which are none if another one has committed its own."""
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
