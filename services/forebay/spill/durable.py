"""Handles that report when appended entries have reached Redis' disk."""

import asyncio
from copy import copy


class SyncRound:
    """The appends that one fence covers."""

    def __init__(self, run_id: str) -> None:
        self.run_id = run_id
        """The run of Redis that took them: no later one can vouch for them."""
        self.markers: set[str] = set()
        self.failed: dict[str, Exception] = {}
        self.over = asyncio.Event()

    def fail(self, error: Exception) -> None:
        """None of them can be told to be on disk."""
        self.failed = dict.fromkeys(self.markers, error)
        self.over.set()


class Durable:
    """Tells when appended entries are on Redis' disk. Many appends share one round, none has a task of its own."""

    __slots__ = ("_marker", "_round")

    def __init__(self, covering: SyncRound | None = None, marker: str = "") -> None:
        self._round = covering
        self._marker = marker

    @property
    def done(self) -> bool:
        """Whether `wait` would return at once."""
        return self._round is None or self._round.over.is_set()

    async def wait(self) -> None:
        """Return once the entries are on disk; while Redis is away it waits for the same process to come back.

        Raises `SpillUnavailableError` when that cannot happen any more, since Redis was restarted: append them again.
        """
        if self._round is None:
            return
        await self._round.over.wait()
        if error := self._round.failed.get(self._marker):
            raise copy(error)
