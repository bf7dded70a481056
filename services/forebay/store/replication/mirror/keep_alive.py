"""Sends a mirror's acknowledgements for the batches of changes that it receives from the primary.

While maintenance work, such as creating queues, delays an acknowledgement, the mirror sends heartbeats so that the
primary keeps waiting.
"""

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
"""Seconds after which one maintenance task on a mirror, such as creating queues, counts as stuck.

The mirror then stops sending heartbeats to the primary.
"""

Respond = Callable[[pb.FollowResponse], Awaitable[None]]


class StepAnswers:
    """Sends a mirror's acknowledgement for each batch of changes on one replication stream.

    To show that it is still working on a batch, the mirror repeats its previous acknowledgement. The primary
    accepts that as a heartbeat.
    """

    def __init__(self, replica: Replica, disk: DiskMonitor, respond: Respond) -> None:
        self._replica = replica
        self._disk = disk
        self._respond = respond
        self._last_step = 0
        self._pause_seconds = 0.0

    async def answer(self, last: pb.FollowRequest, storing: Awaitable[None]) -> None:
        """Wait until `storing` has stored a batch of changes from the primary, and acknowledge the batch.

        `last` is the batch's final gRPC request. If the mirror has fallen behind in trimming its write-ahead log, the
        next acknowledgement asks the primary to pause its publishers.
        """
        await self._finish(storing)
        inventory = await self._replica.describe(last.inventory) if last.HasField("inventory") else None
        self._last_step = last.step
        await self._respond(pb.FollowResponse(step=last.step, pause_seconds=self._pause_seconds, inventory=inventory))
        self._pause_seconds = self._replica.start_housekeeping()
        if self._pause_seconds:
            await self._finish(self._replica.wait_for_memory())

    async def _finish(self, work: Awaitable[None]) -> None:
        """Wait for `work` to finish, even if the caller is cancelled, and send heartbeats to the primary.

        A heartbeat repeats the previous acknowledgement. Heartbeats are sent only while the delay has a known, harmless
        cause, such as a maintenance task on this mirror.
        """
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
