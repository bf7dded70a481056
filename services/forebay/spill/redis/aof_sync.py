"""Fences: one WAITAOF about once a second tells all who wait for it that what they wrote is on disk."""

import asyncio
from collections.abc import Awaitable, Callable

from redis.exceptions import ResponseError

from forebay.runtime import Supervisor
from forebay.spill.durable import Durable, SyncRound
from forebay.spill.errors import SpillUnavailableError
from forebay.spill.redis import scripts
from forebay.spill.redis.session import RedisSession
from forebay.spill.settings import RESTART

INTERVAL = 1.0
"""Seconds between two fences of one server."""


class AofSyncBarrier:
    """The fences of one server."""

    def __init__(self, server: str, connected: Callable[[], Awaitable[RedisSession]]) -> None:
        self._connected = connected
        self._next: SyncRound | None = None
        self._current: SyncRound | None = None
        self._requested = asyncio.Event()
        self._supervisor = Supervisor()
        self._supervisor.spawn(f"spill fences of {server}", self._work, RESTART)

    def cover(self, run_id: str, marker: str) -> Durable:
        """A handle on what was just appended, in this run of Redis, by the owner whose marker this is."""
        if self._next is None or self._next.run_id != run_id:
            self._drop_next()
            self._next = SyncRound(run_id)
            self._requested.set()
        self._next.markers.add(marker)
        return Durable(self._next, marker)

    async def close(self) -> None:
        """Stop; who still waits is told that it is not known."""
        await self._supervisor.close()
        self._drop_next()
        if self._current:
            self._current.fail(SpillUnavailableError("the spill client was closed before the entries were on disk"))

    def _drop_next(self) -> None:
        if self._next:
            self._next.fail(SpillUnavailableError("Redis was restarted before the entries were known to be on disk"))
            self._next = None

    async def _work(self) -> None:
        loop = asyncio.get_running_loop()
        while True:
            await self._requested.wait()
            self._requested.clear()
            began = loop.time()
            self._current, self._next = self._next, None
            if self._current:
                await self._finish(self._current)
                self._current = None
            await asyncio.sleep(max(0.0, began + INTERVAL - loop.time()))

    async def _finish(self, current: SyncRound) -> None:
        while not current.over.is_set():
            session = await self._connected()
            if session.run_id != current.run_id:
                current.fail(SpillUnavailableError("Redis was restarted before the entries were known to be on disk"))
                return
            try:
                await self._fence(session, current)
            except SpillUnavailableError:
                # The session is ending, or the disk is slow: ask again once it is known which.
                await asyncio.sleep(INTERVAL / 10)

    async def _fence(self, session: RedisSession, current: SyncRound) -> None:
        markers = sorted(current.markers)
        replies = await session.run_fence([scripts.with_text(scripts.FENCE.call([marker])) for marker in markers])
        refused = [number for number, reply in enumerate(replies) if isinstance(reply, ResponseError)]
        for number in refused:
            current.failed[markers[number]] = SpillUnavailableError(f"not known to be on disk: {replies[number]}")
        current.over.set()
