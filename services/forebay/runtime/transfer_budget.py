"""Limits the bytes that are being transferred at once, without letting a stalled transfer hold up the others."""

import asyncio
from collections import OrderedDict
from collections.abc import Callable, Hashable, Iterator
from contextlib import contextmanager

LAPSE_SECONDS = 0.25
"""Seconds after which a transfer's reserved bytes are given back to the budget if other transfers are waiting.

A transfer takes that long if the other side is idle, slow or not reading, and it must not hold up the rest.
"""


class TransferBudget:
    """Limits the total bytes of memory that concurrent data transfers reserve.

    A transfer may start as long as any of the budget is left, even if it needs more than that. A transfer of any size
    can therefore run. Waiting transfers are resumed in order.

    A reservation can expire after `LAPSE_SECONDS`. The budget then no longer counts that transfer's memory, which only
    the process-wide check in `memory.ProcessMemory` still limits.
    """

    def __init__(self, limit: int) -> None:
        self._limit = limit
        self.lapse_factor = 1.0
        """A multiplier for `LAPSE_SECONDS`, the time after which a stalled transfer can lose its reserved bytes."""
        self.pinned = 0
        """The number of bytes in the budget that stay reserved until they are explicitly released.

        They never expire, unlike the bytes that an ordinary transfer reserves.
        """
        self._used = 0
        self._held: OrderedDict[Hashable, tuple[int, float]] = OrderedDict()
        """The reserved bytes and the start time of each transfer in progress, oldest first."""
        self._waiting: OrderedDict[Hashable, Callable[[], None]] = OrderedDict()
        self._timer: asyncio.TimerHandle | None = None
        self._resuming: asyncio.Handle | None = None

    @property
    def limit(self) -> int:
        """The number of bytes that concurrent transfers may reserve before new transfers have to wait."""
        return self._limit

    @limit.setter
    def limit(self, limit: int) -> None:
        self._limit = limit
        self._resume_soon()

    @property
    def available(self) -> bool:
        """Whether a new transfer may start now.

        Some of the byte budget must be left, and no other transfer may be waiting.
        """
        return self._used < self._limit and not self._waiting

    @property
    def waiters(self) -> int:
        """The number of transfers that are waiting."""
        return len(self._waiting)

    def hold(self, holder: Hashable, size: int) -> None:
        """Reserve `size` bytes of the budget for the transfer `holder`, without waiting.

        This replaces any earlier reservation of that transfer.
        """
        if holder in self._held:
            self.release(holder)
        self._held[holder] = size, asyncio.get_running_loop().time()
        self._used += size

    def release(self, holder: Hashable) -> None:
        """Return the bytes that the transfer `holder` has reserved, if any, to the budget."""
        if held := self._held.pop(holder, None):
            self._used -= held[0]
            self._resume_soon()

    def pin(self, size: int) -> None:
        """Count `size` bytes against the budget until they are released by a call with a negative `size`.

        Unlike a transfer's reservation, these bytes never expire.
        """
        self.pinned += size
        self._used += size
        if self._waiting:
            self._resume_soon()

    def wait(self, waiter: Hashable, resume: Callable[[], None]) -> None:
        """Queue `waiter` for the budget, and call `resume` once when it may start a transfer."""
        self._waiting.setdefault(waiter, resume)
        self._resume_soon()

    async def acquire(self, holder: Hashable, size: int) -> None:
        """Wait until the budget has room and earlier waiters have started, then reserve `size` bytes for `holder`."""
        if self.available:
            self.hold(holder, size)
            return
        turn = asyncio.get_running_loop().create_future()

        def resume() -> None:
            if not turn.done():
                self.hold(holder, size)
                turn.set_result(None)

        self.wait(turn, resume)
        try:
            await turn
        except asyncio.CancelledError:
            self._waiting.pop(turn, None)
            self.release(holder)
            raise

    @contextmanager
    def holder(self) -> Iterator[Hashable]:
        """A context manager that yields a new key for reserving bytes, and releases the reservation on exit.

        The release is delayed by one iteration of the event loop. A read from the page cache completes without yielding
        to the loop. With an immediate release, any number of such reads could run before the next memory check.
        """
        holder, loop = object(), asyncio.get_running_loop()
        try:
            yield holder
        finally:
            if not loop.is_closed():
                loop.call_soon(self.release, holder)

    def _resume_soon(self) -> None:
        # Not at once: the caller may be in the middle of changing the state that a waiter reads.
        if self._waiting and not self._resuming:
            self._resuming = asyncio.get_running_loop().call_soon(self._resume)

    def _resume(self) -> None:
        loop, lapse = asyncio.get_running_loop(), LAPSE_SECONDS * self.lapse_factor
        if self._timer:
            self._timer.cancel()
        while self._held and (oldest := next(iter(self._held.items())))[1][1] + lapse <= loop.time():
            self._used -= self._held.pop(oldest[0])[0]
        try:
            while self._waiting and self._used < self._limit:
                self._waiting.popitem(last=False)[1]()
        finally:
            self._resuming = self._timer = None
        if self._waiting and self._held:
            _, started = next(iter(self._held.values()))
            self._timer = loop.call_later(max(started + lapse - loop.time(), 0.001), self._resume_soon)
