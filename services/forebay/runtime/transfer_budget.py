"""Limits the bytes that are being transferred at once, without letting a stalled transfer hold up the others."""

import asyncio
from collections import OrderedDict
from collections.abc import Callable, Hashable, Iterator
from contextlib import contextmanager

LAPSE_SECONDS = 0.25
"""While others wait, a reservation stops counting after this time. Its peer is then idle, slow or not reading."""


class TransferBudget:
    """Reservations in bytes, by holder. One may start while any of the budget is left, so that every size fits.

    Waiters are resumed in order. The memory of lapsed reservations is bounded only by `memory.ProcessMemory`.
    """

    def __init__(self, limit: int) -> None:
        self._limit = limit
        self.lapse_factor = 1.0
        """Multiplies `LAPSE_SECONDS`."""
        self.pinned = 0
        """Bytes that count until they are unpinned, however long that takes."""
        self._used = 0
        self._held: OrderedDict[Hashable, tuple[int, float]] = OrderedDict()
        """Size and start time, oldest first."""
        self._waiting: OrderedDict[Hashable, Callable[[], None]] = OrderedDict()
        self._timer: asyncio.TimerHandle | None = None
        self._resuming: asyncio.Handle | None = None

    @property
    def limit(self) -> int:
        """The size of the budget in bytes."""
        return self._limit

    @limit.setter
    def limit(self, limit: int) -> None:
        self._limit = limit
        self._resume_soon()

    @property
    def available(self) -> bool:
        """Whether a transfer may start now, without overtaking a waiting one."""
        return self._used < self._limit and not self._waiting

    @property
    def waiters(self) -> int:
        """The number of transfers that are waiting."""
        return len(self._waiting)

    def hold(self, holder: Hashable, size: int) -> None:
        """Reserve bytes, replacing the holder's earlier reservation."""
        if holder in self._held:
            self.release(holder)
        self._held[holder] = size, asyncio.get_running_loop().time()
        self._used += size

    def release(self, holder: Hashable) -> None:
        """End a reservation, if there is one."""
        if held := self._held.pop(holder, None):
            self._used -= held[0]
            self._resume_soon()

    def pin(self, size: int) -> None:
        """Count bytes that do not lapse. A negative size unpins them."""
        self.pinned += size
        self._used += size
        if self._waiting:
            self._resume_soon()

    def wait(self, waiter: Hashable, resume: Callable[[], None]) -> None:
        """Call `resume` once, when it is this waiter's turn to start one transfer."""
        self._waiting.setdefault(waiter, resume)
        self._resume_soon()

    async def acquire(self, holder: Hashable, size: int) -> None:
        """Wait for a turn, and reserve bytes."""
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
        """Provide a new holder, whose reservation ends in the loop iteration after the block.

        A read from the page cache does not yield, so any number could otherwise precede the next memory check.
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
