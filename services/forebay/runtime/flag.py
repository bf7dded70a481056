"""An event that takes little memory, for objects that exist by the thousand."""

import asyncio


class Flag:
    """A replacement for `asyncio.Event` that uses less memory.

    `asyncio.Event` keeps its waiters in a deque, which takes 760 bytes even while it is empty.
    """

    __slots__ = ("_is_set", "_waiters")

    def __init__(self) -> None:
        self._is_set = False
        self._waiters: list[asyncio.Future[None]] = []

    def is_set(self) -> bool:
        """Return whether the flag is set."""
        return self._is_set

    def set(self) -> None:
        """Set the flag, and wake all waiters."""
        self._is_set = True
        if waiters := self._waiters:
            for waiter in waiters:
                if not waiter.done():
                    waiter.set_result(None)
            waiters.clear()

    def clear(self) -> None:
        """Clear the flag, so that later calls of `wait` block until it is set again."""
        self._is_set = False

    async def wait(self) -> None:
        """Wait until the flag is set."""
        if self._is_set:
            return
        waiter = asyncio.get_running_loop().create_future()
        self._waiters.append(waiter)
        try:
            await waiter
        except asyncio.CancelledError:
            if waiter in self._waiters:
                self._waiters.remove(waiter)
            raise
