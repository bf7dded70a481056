"""Handles that report when appended entries have reached Redis' disk."""

import asyncio
from copy import copy


class SyncRound:
    """The appends that one WAITAOF covers."""

    def __init__(self, run_id: str) -> None:
        self.run_id = run_id
        """The server process that accepted the appends. No other process can confirm them."""
        self.markers: set[str] = set()
        self.failed: dict[str, Exception] = {}
        self.over = asyncio.Event()

    def fail(self, error: Exception) -> None:
        """Complete the round without confirming any append."""
        self.failed = dict.fromkeys(self.markers, error)
        self.over.set()


class Durable:
    """A handle that completes when appended entries are on Redis' disk.

    Many appends share one `SyncRound`, so a handle needs no task of its own.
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
        """Wait until the entries are on disk. During an outage, wait for the same server process to return.

        Raises `SpillUnavailableError` if Redis was restarted first; append the entries again.
        """
        if self._round is None:
            return
        await self._round.over.wait()
        if error := self._round.failed.get(self._marker):
            raise copy(error)
