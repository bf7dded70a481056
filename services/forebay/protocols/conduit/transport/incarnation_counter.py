"""Incarnation numbers, which distinguish the restarts of a node that keeps its peer ID."""

import time
from collections.abc import Callable

INCARNATIONS_PER_SECOND = 16
MAX_INCARNATION = (1 << 32) - 1


class IncarnationCounter:
    """Issues incarnation numbers, which tell a node's restarts apart.

    The numbers come from the wall clock, so they also increase from one process to the next. They wrap around after
    eight years.
    """

    def __init__(self, wall: Callable[[], float] = time.time) -> None:
        """Create a counter. `wall` returns seconds since the epoch."""
        self._wall = wall
        self._latest = -1

    def begin(self) -> int:
        """Return a number that distinguishes this start of a node from earlier ones (its incarnation).

        It is derived from the wall clock, and increases with each call until it wraps around.
        """
        now = int(self._wall() * INCARNATIONS_PER_SECOND)
        self._latest = max(now, self._latest + 1)
        return self._latest & MAX_INCARNATION


INCARNATIONS = IncarnationCounter()
"""The counter from which the nodes in this process get the numbers that tell their restarts apart."""
