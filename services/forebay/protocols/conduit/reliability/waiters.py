"""Callbacks that wait for a counter, such as the acknowledged sequence number, to reach some value.

When the counter advances, only the callbacks whose value it has reached are called.
"""

from bisect import bisect_left, bisect_right, insort
from collections.abc import Callable
from itertools import count
from math import inf
from typing import NamedTuple


class Waiters:
    """A set of callbacks, each called once when a counter reaches the value that it waits for.

    They run inside protocol code, so they may only schedule work.
    """

    __slots__ = ("_entries", "_ordered", "_serials")

    def __init__(self) -> None:
        self._entries: dict[Callable[[], None], tuple[int, int, Callable[[], None]]] = {}
        self._ordered: list[tuple[int, int, Callable[[], None]]] = []
        self._serials = count()

    def add(self, callback: Callable[[], None], position: int = 0) -> None:
        """Register `callback` to be called once when the counter reaches `position`.

        This replaces an earlier registration of the same callback.
        """
        self.discard(callback)
        entry = self._entries[callback] = position, next(self._serials), callback
        insort(self._ordered, entry)

    def discard(self, callback: Callable[[], None]) -> None:
        """Remove a callback, if it still waits."""
        if entry := self._entries.pop(callback, None):
            del self._ordered[bisect_left(self._ordered, entry)]

    def wake(self, position: float = inf) -> None:
        """Call and remove the callbacks that wait for a counter value of at most `position`, by default all."""
        ordered = self._ordered
        if not ordered or ordered[0][0] > position:
            return
        stop = bisect_right(ordered, (position, inf))
        reached = ordered[:stop]
        del ordered[:stop]
        for _, _, callback in reached:
            del self._entries[callback]
            callback()


class Obstacle(NamedTuple):
    """A handle for waiting until a counter, such as the acknowledged sequence number, reaches `position`.

    To wait, add a callback to `waiters`. It is called when the counter reaches that value.
    """

    waiters: Waiters
    position: int = 0
