"""Owns a node's spill queues, moves their samples to and from Redis, and recovers the queues of earlier processes."""

import asyncio
from collections.abc import Callable, Collection

import structlog

from forebay.common.clock import Clock
from forebay.conduit.spilling.owners import SpoolOwner, parse_owner
from forebay.conduit.spilling.publisher_spill_queue import PublisherHandle, PublisherSpillQueue
from forebay.protocols.conduit.errors import ConduitError
from forebay.spill import Spill
from forebay.spill.pump import SpillPump

log = structlog.stdlib.get_logger(__name__)


class SpillManager(SpillPump[PublisherSpillQueue]):
    """The spill queues of all publishers of a node. Samples found in Redis at startup are sent, not deleted."""

    unavailable_event = "cannot spill samples; publishers are blocked"
    close_failed_event = "cannot write the remaining samples to Redis"

    def __init__(self, spill: Spill, node: str, clock: Clock) -> None:
        """Create the manager. `node` is a name that identifies the node across restarts."""
        super().__init__(spill, clock)
        self.node = node
        self.detached: dict[str, str] = {}
        """The spill queues whose samples cannot be published, as a map from queue name to the reason.

        Their samples stay in Redis until the node's next start.
        """
        self._spill_queues: dict[int, PublisherSpillQueue] = {}
        """Queues by publisher number."""
        self._served: dict[PublisherSpillQueue, None] = {}
        """All spill queues of this node. The dictionary serves as an ordered set."""

    @property
    def waiting(self) -> int:
        """Number of samples in all queues."""
        return sum(spill_queue.waiting for spill_queue in self._queues())

    def create_queue(
        self, handle: PublisherHandle, owner: str, limit: int, spill: Spill | None = None
    ) -> PublisherSpillQueue:
        """Create a publisher's spill queue with a buffer of `limit` bytes.

        For a recovered queue, `spill` is the Redis client through which it was found.
        """
        spool = (spill or self._spill).spool(owner)
        queue: PublisherSpillQueue = PublisherSpillQueue(handle, spool, limit, lambda: self._wake_queue(queue), owner)
        self._remove(handle.number)  # The number of a refused publisher is used again.
        self._spill_queues[handle.number] = queue
        self._served[queue] = None
        return queue

    def _remove(self, publisher: int) -> None:
        if queue := self._spill_queues.pop(publisher, None):
            del self._served[queue]
            self._refusals.pop(queue, None)

    def find_queue(self, publisher: int) -> PublisherSpillQueue | None:
        """Return a publisher's queue, or None."""
        return self._spill_queues.get(publisher)

    def _queues(self) -> Collection[PublisherSpillQueue]:
        return self._served

    def _needs_redis(self) -> bool:
        return any(spill_queue.busy for spill_queue in self._queues())

    async def _transfer(self, queue: PublisherSpillQueue, *, write: bool) -> None:
        if self._spill.available:
            queue.check_lease()
        await queue.transfer(write=write)
        if write and queue.retiring and (queue.settled or not queue.handle.exists):
            await queue.close()
            if not queue.settled:
                self._detach(queue.owner, "its resource was refused")
            queue.handle.forget()
            if queue in self._served:  # Otherwise the next publisher has got its number meanwhile.
                self._remove(queue.handle.number)

    async def _close_queue(self, queue: PublisherSpillQueue) -> None:
        await queue.close()

    def _lease_lost(self, queue: PublisherSpillQueue) -> None:
        log.warning("spool lease lost; reloading the spool", owner=queue.owner)
        super()._lease_lost(queue)

    def _detach(self, owner: str, reason: str) -> None:
        self.detached[owner] = reason
        log.warning("spilled samples cannot be published and stay in Redis", owner=owner, reason=reason)

    async def resume(self, publish: Callable[[SpoolOwner], PublisherHandle], limit: int) -> None:
        """Continue sending the spill queues that this node's earlier processes left in Redis.

        This includes queues stored under earlier UIDs of the ConduitNode. `publish` declares a publisher for each
        queue.
        """

        def adopt(spill: Spill, name: str, owner: SpoolOwner) -> None:
            try:
                spill_queue = self.create_queue(publish(owner), name, limit, spill)
            except ConduitError as error:
                self._detach(name, str(error))
            else:
                spill_queue.retiring = True
                spill_queue.resume()

        async def inherit(spill: Spill, name: str, owner: SpoolOwner) -> None:
            # Wait for the lease here: in a transfer, a predecessor that still runs would hold up every publisher.
            await self._retry(spill, spill.spool(name).load)
            adopt(spill, name, owner)

        for name, owner in await self._unclaimed_spools(self._spill):
            adopt(self._spill, name, owner)
        async with asyncio.TaskGroup() as tasks:
            for spill in await self._retry(self._spill, self._spill.predecessors):
                for name, owner in await self._unclaimed_spools(spill):
                    tasks.create_task(inherit(spill, name, owner))

    async def _unclaimed_spools(self, spill: Spill) -> list[tuple[str, SpoolOwner]]:
        """Return the name and the parsed owner of each of this node's Redis queues that no publisher is using."""
        names = await self._retry(spill, spill.owners)
        known = {spill_queue.owner for spill_queue in self._queues()}
        parsed = [(name, parse_owner(name)) for name in names if name not in known]
        return [(name, owner) for name, owner in parsed if owner and owner.node == self.node]
