"""Limits the number of bytes that are being processed at once."""

from asyncio import Future, get_running_loop
from collections import deque
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from forebay.common.errors import ResourceExhaustedError


class ByteBudget:
    """A semaphore counted in bytes. Waiters are admitted in FIFO order."""

    def __init__(self, limit: int) -> None:
        self.limit = limit
        self.used = 0
        self._waiting: deque[tuple[int, Future[None]]] = deque()

    @asynccontextmanager
    async def hold(self, size: int) -> AsyncIterator[None]:
        """Reserve `size` bytes for the duration of the block.

        Raises `ResourceExhaustedError` if it exceeds the limit.
        """
        await self.acquire(size)
        try:
            yield
        finally:
            self.release(size)

    async def acquire(self, size: int) -> None:
        """Wait until `size` bytes are available, and reserve them."""
        if size > self.limit:
            raise ResourceExhaustedError(
                f"a batch of {size} bytes exceeds the limit of {self.limit}: send smaller batches",
                reason="BATCH_TOO_LARGE",
                facts={"limit": str(self.limit)},
            )
        if not self._waiting and self.used + size <= self.limit:
            self.used += size
            return
        await self._wait(size)

    async def _wait(self, size: int) -> None:
        waiter: Future[None] = get_running_loop().create_future()
        self._waiting.append((size, waiter))
        try:
            await waiter
        except BaseException:
            # If it was already admitted, return its bytes. Either way, later waiters may fit now.
            self.release(0 if waiter.cancelled() else size)
            raise

    def release(self, size: int) -> None:
        """Give `size` reserved bytes back to the budget, and wake waiters in FIFO order for as long as they fit."""
        self.used -= size
        self._admit()

    def _admit(self) -> None:
        while self._waiting:
            size, waiter = self._waiting[0]
            if not waiter.cancelled():
                if self.used + size > self.limit:
                    return
                self.used += size
                waiter.set_result(None)
            self._waiting.popleft()
