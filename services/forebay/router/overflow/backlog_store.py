"""Stores in Redis the broadcasts that are buffered for slow Router threads.

The Redis names are derived from the endpoint, so that a restarted router or another replica can find the data.
"""

import asyncio
from contextlib import suppress
from functools import partial
from typing import NoReturn

import structlog

from forebay.router.backlog import BroadcastBacklog, Fate, ThreadId
from forebay.router.held_broadcasts import HeldBroadcasts
from forebay.router.overflow.backlog_worker import BacklogWorker
from forebay.router.overflow.owners import backlog_owner, backlog_thread
from forebay.runtime.tasks import Supervisor
from forebay.spill import Spill
from forebay.spill.errors import SpillError
from forebay.spill.pump import SHUTDOWN_TIMEOUT

SEARCH_SECONDS = 30.0
"""Seconds between searches of Redis for buffered broadcasts that earlier routers left behind."""

log = structlog.stdlib.get_logger(__name__)


class BacklogStore:
    """Stores in Redis the broadcasts that are buffered for slow Router threads.

    It runs one `BacklogWorker` for each such endpoint.
    """

    def __init__(self, spill: Spill, held: HeldBroadcasts, tasks: Supervisor) -> None:
        self._spill = spill
        self._held = held
        self._tasks = tasks
        self._next: dict[ThreadId, BroadcastBacklog] = {}
        """For each slow endpoint, a new broadcast backlog that cannot start using Redis yet.

        It must wait until the endpoint's previous backlog has released the Redis stream, which has the same name.
        """
        self._running: dict[ThreadId, asyncio.Task[None]] = {}
        self._workers: set[BacklogWorker] = set()
        self._searching = tasks.spawn("backlog search", self._adopt_orphans)
        held.on_created = self._add

    @property
    def nbytes(self) -> int:
        """Bytes in Redis."""
        return sum(worker.nbytes for worker in self._workers)

    @property
    def problem(self) -> str:
        """Why a backlog cannot use Redis, or ""."""
        in_use = (backlog for backlog in self._held.queues() if backlog.process or backlog.unwritten)
        return next((backlog.problem for backlog in in_use if backlog.problem), "")

    async def close(self) -> None:
        """Write the broadcasts in memory to Redis, and release the leases of all backlogs.

        This waits for at most `SHUTDOWN_TIMEOUT` seconds, and not at all if Redis is unavailable.
        """
        self._searching.cancel()
        self._held.hand_over()
        running = list(self._running.values())
        if running and self._spill.available:
            await asyncio.wait(running, timeout=SHUTDOWN_TIMEOUT)
        for task in running:
            task.cancel()
        await asyncio.wait([self._searching, *running])

    def _add(self, backlog: BroadcastBacklog) -> None:
        backlog.problem = self._spill.problem
        self._next[backlog.thread] = backlog
        if backlog.thread not in self._running:
            self._running[backlog.thread] = self._tasks.spawn("backlog", partial(self._serve, backlog.thread))

    async def _serve(self, thread: ThreadId) -> None:
        while backlog := self._next.pop(thread, None):
            worker = BacklogWorker(backlog, self._spill.spool(backlog_owner(thread)))
            self._workers.add(worker)
            try:
                await worker.run()
            finally:
                self._workers.remove(worker)
                if backlog.fate is Fate.HANDED_OVER and (lost := sum(parcel.count for parcel in backlog.unwritten)):
                    log.warning("cannot store a slow thread's last broadcasts", thread=thread.name, messages=lost)
        del self._running[thread]

    async def _adopt_orphans(self) -> NoReturn:
        """Periodically take over the broadcast backlogs that earlier routers have left in Redis.

        They are then deleted if their Router threads do not reconnect.
        """
        while True:
            with suppress(SpillError):
                await self._spill.ready()
                for thread in filter(None, map(backlog_thread, await self._spill.owners())):
                    if thread not in self._running:
                        self._held.adopt(thread)
            await asyncio.sleep(SEARCH_SECONDS)
