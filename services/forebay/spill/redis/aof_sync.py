"""Confirms that appends are on disk, with one shared WAITAOF per server about once a second."""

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
"""Seconds between two WAITAOF calls to one server."""


class AofSyncBarrier:
    """Finds out when one Redis server has saved earlier appends to disk, and wakes those who wait for it.

    WAITAOF covers only the writes of its own connection. So this writes a small marker key for each backlog, and then
    calls WAITAOF on the same connection. Once the markers are on disk, all writes before them are too.
    """

    def __init__(self, server: str, connected: Callable[[], Awaitable[RedisSession]]) -> None:
        self._connected = connected
        self._next: SyncRound | None = None
        self._current: SyncRound | None = None
        self._requested = asyncio.Event()
        self._supervisor = Supervisor()
        self._supervisor.spawn(f"spill AOF sync of {server}", self._work, RESTART)

    def cover(self, run_id: str, marker: str) -> Durable:
        """Return a handle with which to wait until a backlog's latest writes are on Redis' disk.

        `run_id` identifies the Redis server process that accepted the writes. `marker` is a key of that backlog. It is
        written just before WAITAOF, which waits only for writes made on its own connection.
        """
        if self._next is None or self._next.run_id != run_id:
            self._drop_next()
            self._next = SyncRound(run_id)
            self._requested.set()
        self._next.markers.add(marker)
        return Durable(self._next, marker)

    async def close(self) -> None:
        """Stop the background task, and fail the pending waits for appends to reach the disk."""
        await self._supervisor.close()
        self._drop_next()
        if self._current:
            self._current.fail(SpillUnavailableError("the spill client was closed before the entries were on disk"))

    def _drop_next(self) -> None:
        if self._next:
            self._next.fail(
                SpillUnavailableError("Redis was restarted before it confirmed that the entries are on disk")
            )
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
                current.fail(
                    SpillUnavailableError("Redis was restarted before it confirmed that the entries are on disk")
                )
                return
            try:
                await self._fence(session, current)
            except SpillUnavailableError:
                # Either the session is ending or the disk is slow; the next attempt shows which.
                await asyncio.sleep(INTERVAL / 10)

    async def _fence(self, session: RedisSession, current: SyncRound) -> None:
        markers = sorted(current.markers)
        replies = await session.run_fence([scripts.with_text(scripts.FENCE.call([marker])) for marker in markers])
        refused = [number for number, reply in enumerate(replies) if isinstance(reply, ResponseError)]
        for number in refused:
            current.failed[markers[number]] = SpillUnavailableError(
                f"cannot confirm that the entries are on disk: {replies[number]}"
            )
        current.over.set()
