"""Changes for whoever watches, each with a queue of its own."""

from __future__ import annotations

import asyncio
from collections import deque
from contextlib import contextmanager
from typing import TYPE_CHECKING, Generic, TypeVar

if TYPE_CHECKING:
    from collections.abc import Iterator

T = TypeVar("T")


class EventQueue(Generic[T]):
    """What one watcher has not seen yet."""

    def __init__(self, limit: int) -> None:
        self.changed = asyncio.Event()
        self.overrun = False
        """Whether more has come than may wait."""
        self._capacity = limit
        self._waiting: deque[T] = deque()

    def put(self, change: T) -> None:
        """Something has changed."""
        if len(self._waiting) < self._capacity:
            self._waiting.append(change)
        else:
            self.overrun = True
        self.changed.set()

    def take(self) -> list[T]:
        """All changes that were not taken."""
        taken = list(self._waiting)
        self._waiting.clear()
        return taken


class EventBroadcaster(Generic[T]):
    """Watchers do not hold up each other, nor whoever tells."""

    def __init__(self, limit: int) -> None:
        """`limit`: changes that wait for one watcher."""
        self._capacity = limit
        self._watches: set[EventQueue[T]] = set()

    def broadcast(self, change: T) -> None:
        """Tell all watchers."""
        for watch in self._watches:
            watch.put(change)

    @contextmanager
    def watched(self) -> Iterator[EventQueue[T]]:
        """Watch meanwhile."""
        watch: EventQueue[T] = EventQueue(self._capacity)
        self._watches.add(watch)
        try:
            yield watch
        finally:
            self._watches.discard(watch)
