"""Iterates over large collections without blocking the event loop."""

import asyncio
import time
from collections.abc import AsyncIterator, Callable, Iterable

ITEMS_PER_TURN = 100
TURN_SECONDS = 0.02
"""The approximate time after which work with an unpredictable cost lets other tasks run."""
READ_TURN = 15
"""The length of a turn that handles the bytes of one read from a socket, in usual turns.

It is enough for ordinary traffic, which should not pause: a client's reset discards what has not been read yet.
"""


class Turn:
    """Tells when work that began at its creation has used the event loop for long enough."""

    __slots__ = ("_cpu_end", "_half", "_halftime")

    def __init__(self, length: int = 1) -> None:
        """Begin a turn that is `length` times as long as usual."""
        self._half = length * TURN_SECONDS / 2
        self._halftime = time.monotonic() + self._half
        self._cpu_end: float | None = None

    def is_over(self) -> bool:
        """Return whether the work should pause. The first call never returns True, so every turn makes progress."""
        if time.monotonic() < self._halftime:
            return False
        # CPU time takes a system call to read, but does not count the time for which the process was not scheduled.
        if self._cpu_end is None:
            self._cpu_end = time.thread_time() + self._half
            return False
        return time.thread_time() >= self._cpu_end


async def map_in_turns[T, R](function: Callable[[T], R], items: Iterable[T]) -> list[R]:
    """Return the results of `function` for `items`, and let other asyncio tasks run after each `Turn`.

    Quick work never yields to the event loop. Other tasks must not change `items` meanwhile.
    """
    turn, results = Turn(), []
    for item in items:
        results.append(function(item))
        if turn.is_over():
            await asyncio.sleep(0)
            turn = Turn()
    return results


async def in_turns[T](items: Iterable[T]) -> AsyncIterator[T]:
    """Iterate over a copy of `items`, and let other asyncio tasks run after every hundred elements."""
    for number, item in enumerate(list(items), 1):
        yield item
        if not number % ITEMS_PER_TURN:
            await asyncio.sleep(0)
