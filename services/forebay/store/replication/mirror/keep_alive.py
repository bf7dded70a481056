"""Answers a primary's steps, and keeps it from taking a mirror's own housekeeping for a failure."""

import asyncio
from collections.abc import Awaitable, Callable

from forebay.pb.store.v1 import mirror_pb2 as pb
from forebay.runtime.tasks import finished
from forebay.store.replication.mirror.replica import Replica
from forebay.store.replication.primary.connector import STEP_SYNCS
from forebay.store.replication.primary.disk_monitor import DiskMonitor
from forebay.store.replication.primary.link import STALL_SECONDS

INTERVAL_SECONDS = 1.0
CHORE_SECONDS = 30.0
"""A single piece of housekeeping that takes longer counts as stuck."""

Respond = Callable[[pb.FollowResponse], Awaitable[None]]


class StepAnswers:
    """The answers of one stream. To a primary of any release, a repeated answer is a sign of life."""

    def __init__(self, replica: Replica, disk: DiskMonitor, respond: Respond) -> None:
        self._replica = replica
        self._disk = disk
        self._respond = respond
        self._last_step = 0
        self._pause_seconds = 0.0

    async def answer(self, last: pb.FollowRequest, storing: Awaitable[None]) -> None:
        """Store a step and answer its last request. If trimming lags, the next answer asks for a pause."""
        await self._finish(storing)
        inventory = await self._replica.describe(last.inventory) if last.HasField("inventory") else None
        self._last_step = last.step
        await self._respond(pb.FollowResponse(step=last.step, pause_seconds=self._pause_seconds, inventory=inventory))
        self._pause_seconds = self._replica.start_housekeeping()
        if self._pause_seconds:
            await self._finish(self._replica.wait_for_memory())

    async def _finish(self, work: Awaitable[None]) -> None:
        """Run work to its end, even if the caller is cancelled. Repeat the last answer while the delay is explained."""
        task = asyncio.ensure_future(work)
        chore, waited = self._replica.chore, 0.0
        try:
            while not (await asyncio.wait([task], timeout=INTERVAL_SECONDS))[0]:
                waited = waited + INTERVAL_SECONDS if chore is self._replica.chore else INTERVAL_SECONDS
                chore = self._replica.chore
                allowed = CHORE_SECONDS if chore else self._disk.excused_seconds()
                if waited <= allowed and self._disk.worst_seconds * STEP_SYNCS <= STALL_SECONDS:
                    await self._respond(pb.FollowResponse(step=self._last_step))
        finally:
            await finished(task)
