"""Spills messages to Redis when an output queue of the router reaches its memory limit, and reads them back later.

Each such output queue gets its own overflow queue in Redis.
"""

import secrets
from collections.abc import Collection

import structlog

from forebay.common.clock import Clock
from forebay.router.output_queue import OutputQueue
from forebay.router.overflow.overflow_queue import OverflowQueue
from forebay.spill import Spill
from forebay.spill.pump import SpillPump

log = structlog.stdlib.get_logger(__name__)


class OverflowPump(SpillPump[OverflowQueue]):
    """Moves the messages that overflow a router's output queues to Redis and back.

    The names in Redis contain the router's name and a random ID of this run, and the data of earlier runs is deleted.
    That loses no reliable message: a spilled message is not yet acknowledged, so its sender still has it and
    retransmits it.
    """

    unavailable_event = "cannot spill messages to Redis; senders keep them"
    close_failed_event = "cannot delete spilled messages from Redis; the next start deletes them"

    def __init__(self, spill: Spill, router: str, clock: Clock) -> None:
        super().__init__(spill, clock)
        self.discarded = 0
        """Number of spilled message batches that were deleted from Redis undelivered.

        This happens when the connection that they were queued for has ended, or when the router has restarted.
        """
        self._router_prefix = f"{router}/"
        self._incarnation_prefix = f"{router}/{secrets.token_hex(4)}/"
        self._overflows: dict[OverflowQueue, None] = {}
        self._number = 0

    @property
    def nbytes(self) -> int:
        """Bytes queued in all overflow queues."""
        return sum(overflow.nbytes for overflow in self._overflows)

    def create_queue(self, output_queue: OutputQueue) -> OverflowQueue | None:
        """Create the overflow queue in Redis for an output queue. Return None while Redis is unusable."""
        if not self._spill.available or self._spill.full or self._problem:
            return None
        self._number += 1
        spool = self._spill.spool(f"{self._incarnation_prefix}{self._number}/{output_queue.name}")
        overflow: OverflowQueue = OverflowQueue(output_queue, spool, lambda: self._wake_queue(overflow))
        output_queue.overflow = overflow
        self._overflows[overflow] = None
        return overflow

    async def purge_stale(self) -> None:
        """Delete the overflow queues that earlier runs of this router left in Redis, retrying until that succeeds."""
        await self._retry(self._spill, self._purge_stale_once)

    async def _purge_stale_once(self) -> None:
        for owner in await self._spill.owners():
            if owner.startswith(self._router_prefix) and not owner.startswith(self._incarnation_prefix):
                spool = self._spill.spool(owner)
                await spool.load()
                parcels = spool.unread
                await spool.purge()
                self._discard(owner, parcels)

    def _queues(self) -> Collection[OverflowQueue]:
        return self._overflows

    async def _transfer(self, queue: OverflowQueue, *, write: bool) -> None:
        queue.check_lease()
        if queue.closed:
            await self._close_queue(queue)
            del self._overflows[queue]
        else:
            await queue.transfer(write=write)

    async def _close_queue(self, queue: OverflowQueue) -> None:
        self._discard(queue.output_queue.name, await queue.purge())

    def _discard(self, owner: str, parcels: int) -> None:
        if parcels:
            self.discarded += parcels
            log.warning(
                "messages spilled to Redis were discarded; senders resend those that they still hold",
                owner=owner,
                parcels=parcels,
            )
