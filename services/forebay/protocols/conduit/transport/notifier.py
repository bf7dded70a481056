"""A wake-up signal for asyncio tasks."""

import asyncio


class Notifier:
    """Wakes the tasks that are currently waiting. Unlike `asyncio.Event`, it keeps no flag that has to be cleared."""

    def __init__(self) -> None:
        self._future: asyncio.Future[None] | None = None

    def wake(self) -> None:
        """Wake all waiting tasks."""
        if self._future and not self._future.done():
            self._future.set_result(None)

    async def wait(self) -> None:
        """Wait for the next `wake`."""
        if self._future is None or self._future.done():
            self._future = asyncio.get_running_loop().create_future()
        await asyncio.shield(self._future)  # noqa: TID251 it is faster, and this future never fails
