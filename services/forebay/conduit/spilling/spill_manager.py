"""The Spill of a node: gives each publisher that spills its reserve, and carries out what these have to do."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

import structlog

from forebay.conduit.core.errors import ConduitError
from forebay.conduit.spilling.owners import Owner, parse_owner
from forebay.conduit.spilling.publisher_spill_queue import Reserve
from forebay.spill.pump import SpillPump

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from forebay.conduit.spilling.publisher_spill_queue import Outflow
    from forebay.runtime.clock import Clock
    from forebay.spill import Spill

LOOK_SECONDS = 0.1
"""How often is looked whether peers have acknowledged what was sent."""

log = structlog.stdlib.get_logger(__name__)


class Reservoir(SpillPump[Reserve]):
    """What an earlier life of the node has left is sent first of all that comes later."""

    unavailable_event = "cannot spill samples; publishers are blocked"
    close_failed_event = "cannot write the remaining samples to Redis"

    def __init__(self, spill: Spill, node: str, clock: Clock) -> None:
        """`node`: its name, over all its lives."""
        super().__init__(spill, clock)
        self.node = node
        self.detached: dict[str, str] = {}
        """Spools that stay in Redis until the next start because they cannot be published: the reason by owner."""
        self._reserves: dict[int, Reserve] = {}
        """With their owners, by the numbers of their publishers."""

    @property
    def waiting(self) -> int:
        """Samples that wait."""
        return sum(reserve.waiting for reserve in self._queues())

    def give(self, outflow: Outflow, owner: str, limit: int, spill: Spill | None = None) -> Reserve:
        """The reserve of a publisher; `limit`: octets that it keeps in memory; `spill`: a predecessor's client."""
        reserve = Reserve(outflow, (spill or self._spill).spool(owner), limit, self.wake, owner)
        self._reserves[outflow.number] = reserve
        return reserve

    def of(self, publisher: int) -> Reserve | None:
        """The reserve of the publisher of that number; None: it has none."""
        return self._reserves.get(publisher)

    def _queues(self) -> Iterable[Reserve]:
        return self._reserves.values()

    def _poll_interval(self) -> float | None:
        return LOOK_SECONDS if any(reserve.pending for reserve in self._queues()) else None

    def _needs_redis(self) -> bool:
        return any(reserve.busy for reserve in self._queues())

    async def _transfer(self, queue: Reserve) -> None:
        if self._spill.available:
            queue.check_lease()
        await queue.round()
        if queue.retiring and (queue.settled or not queue.outflow.here):
            await queue.close()
            if not queue.settled:
                self._detach(queue.owner, "its resource was refused")
            queue.outflow.forget()
            del self._reserves[queue.outflow.number]

    async def _close_queue(self, queue: Reserve) -> None:
        await queue.close()

    def _lease_lost(self, queue: Reserve) -> None:
        log.warning("spool lease lost; reloading the spool", owner=queue.owner)
        super()._lease_lost(queue)

    def _detach(self, owner: str, reason: str) -> None:
        self.detached[owner] = reason
        log.warning("spilled samples cannot be published and stay in Redis", owner=owner, reason=reason)

    async def resume(self, publish: Callable[[Owner], Outflow], limit: int) -> None:
        """Send what earlier processes of this node left, also under other UIDs; `publish` declares a publisher."""

        def adopt(spill: Spill, name: str, owner: Owner) -> None:
            try:
                reserve = self.give(publish(owner), name, limit, spill)
            except ConduitError as error:
                self._detach(name, str(error))
            else:
                reserve.retiring = True
                reserve.resume()

        async def inherit(spill: Spill, name: str, owner: Owner) -> None:
            # Wait for the lease here: in a round, a predecessor that still runs would hold up every publisher.
            await self._retry(spill, spill.spool(name).load)
            adopt(spill, name, owner)

        for name, owner in await self._left_in(self._spill):
            adopt(self._spill, name, owner)
        async with asyncio.TaskGroup() as tasks:
            for spill in await self._retry(self._spill, self._spill.predecessors):
                for name, owner in await self._left_in(spill):
                    tasks.create_task(inherit(spill, name, owner))

    async def _left_in(self, spill: Spill) -> list[tuple[str, Owner]]:
        """Return this node's spools that have no reserve."""
        names = await self._retry(spill, spill.owners)
        known = {reserve.owner for reserve in self._queues()}
        parsed = [(name, parse_owner(name)) for name in names if name not in known]
        return [(name, owner) for name, owner in parsed if owner and owner.node == self.node]
