"""Notifications about the outcome of a commit."""

import asyncio
from typing import NamedTuple, Protocol

from forebay.common.errors import UnavailableError


class CommitWaiter(Protocol):
    """Receives exactly one notification about a commit: `committed` or `failed`."""

    def committed(self) -> None:
        """Report that the awaited changes are committed."""
        ...

    def failed(self, reason: str) -> None:
        """Report that the queue crashed or was removed, so the awaited changes may be lost."""
        ...


class FutureWaiter(NamedTuple):
    """A `CommitWaiter` that resolves a future."""

    future: asyncio.Future[None]

    def committed(self) -> None:
        """Resolve the future, because the changes that it waits for have been committed."""
        if not self.future.done():
            self.future.set_result(None)

    def failed(self, reason: str) -> None:
        """Report that the queue crashed or was removed, so the awaited changes may be lost."""
        if not self.future.done():
            self.future.set_exception(UnavailableError(reason, reason="QUEUE_CRASHED", retry_after=1.0))


class RemovalFuture(FutureWaiter):
    """A `FutureWaiter` that is resolved as soon as the removals of messages are committed.

    On a full disk, it does not wait for the queue's new messages, which need space.
    """
