"""Lets a caller wait until the entries that it has appended to Redis are on Redis' disk."""

import asyncio
from copy import copy


class SyncRound:
    """A group of writes to Redis that wait for the same disk sync. One WAITAOF command confirms all of them."""

    def __init__(self, run_id: str) -> None:
        self.run_id = run_id
        """The run ID (process identity) of the Redis server that accepted these writes.

        Only that same process can confirm that they are on disk.
        """
        self.markers: set[str] = set()
        self.failed: dict[str, Exception] = {}
        self.over = asyncio.Event()

    def fail(self, error: Exception) -> None:
        """Report `error` to everyone who waits for this group of appends to reach the disk."""
        self.failed = dict.fromkeys(self.markers, error)
        self.over.set()


class Durable:
    """A handle for waiting until Redis has saved appended entries to its disk.

    It is cheap and has no task of its own, because many handles wait for the same WAITAOF command (a `SyncRound`).
    """

    __slots__ = ("_marker", "_round")

    def __init__(self, covering: SyncRound | None = None, marker: str = "") -> None:
        self._round = covering
        self._marker = marker

    @property
    def done(self) -> bool:
        """Whether `wait` would return immediately."""
        return self._round is None or self._round.over.is_set()

    async def wait(self) -> None:
        """Wait until Redis has saved the entries to disk. If Redis is unreachable, keep waiting.

        Raises `SpillUnavailableError` if that cannot be confirmed, for example because Redis has restarted or the
        client was closed. The entries may then be lost, and must be appended again.
        """
        if self._round is None:
            return
        await self._round.over.wait()
        if error := self._round.failed.get(self._marker):
            raise copy(error)
