"""The callbacks that wait for the progress of one object, so that a change wakes only those that it concerns."""

from __future__ import annotations

from bisect import bisect_left, bisect_right, insort
from itertools import count
from math import inf
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Callable


class Waiters:
    """Callbacks, each with the position that it waits for. They run inside the core, so they may only schedule work."""

    __slots__ = ("_entries", "_ordered", "_serials")

    def __init__(self) -> None:
        self._entries: dict[Callable[[], None], tuple[int, int, Callable[[], None]]] = {}
        self._ordered: list[tuple[int, int, Callable[[], None]]] = []
        self._serials = count()

    def add(self, callback: Callable[[], None], position: int = 0) -> None:
        """Call `callback` once, when `position` is reached. This replaces its earlier position."""
        self.discard(callback)
        entry = self._entries[callback] = position, next(self._serials), callback
        insort(self._ordered, entry)

    def discard(self, callback: Callable[[], None]) -> None:
        """Remove a callback, if it still waits."""
        if entry := self._entries.pop(callback, None):
            del self._ordered[bisect_left(self._ordered, entry)]

    def wake(self, position: float = inf) -> None:
        """Call and remove the callbacks up to `position`, by default all."""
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
    """What a wait needs next: that the owner of `waiters` reaches `position`."""

    waiters: Waiters
    position: int = 0
