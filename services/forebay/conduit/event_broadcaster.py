"""Fan-out of events to watchers, each with its own bounded queue."""

import asyncio
from collections import deque
from collections.abc import Iterator
from contextlib import contextmanager


class EventQueue[T]:
    """The events that one watcher has not read yet."""

    def __init__(self, limit: int) -> None:
        self.changed = asyncio.Event()
        self.overrun = False
        """Whether events were dropped because the queue was full."""
        self._capacity = limit
        self._waiting: deque[T] = deque()

    def put(self, change: T) -> None:
        """Add an event, or set `overrun` if the queue is full."""
        if len(self._waiting) < self._capacity:
            self._waiting.append(change)
        else:
            self.overrun = True
        self.changed.set()

    def take(self) -> list[T]:
        """Remove and return all queued events."""
        taken = list(self._waiting)
        self._waiting.clear()
        return taken


class EventBroadcaster[T]:
    """Sends events to all watchers. A slow watcher blocks neither the others nor the sender."""

    def __init__(self, limit: int) -> None:
        """`limit` is the queue size per watcher."""
        self._capacity = limit
        self._watches: set[EventQueue[T]] = set()

    def broadcast(self, change: T) -> None:
        """Send an event to all watchers."""
        for watch in self._watches:
            watch.put(change)

    @contextmanager
    def watched(self) -> Iterator[EventQueue[T]]:
        """Register a watcher for the duration of the context."""
        watch: EventQueue[T] = EventQueue(self._capacity)
        self._watches.add(watch)
        try:
            yield watch
        finally:
            self._watches.discard(watch)
