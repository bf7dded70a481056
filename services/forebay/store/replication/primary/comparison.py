"""Compares the in-sync mirrors with the primary in the background, and repairs those that differ.

The data is compared in small parts. The primary summarizes one part at an instant when it has sent all of its changes.
It then asks the mirrors for the same summary, on the replication stream. Mirrors process that stream in order, so all
summaries describe the same commit.

A summary has the sequence numbers of the persistent messages, and a hash of the queues' named counters. The last part
also covers the list of queues and the metadata catalog.

Delivery counts are not compared, because they may be higher on a mirror. Messages that are being moved to another
queue, or that the primary cannot read, are ignored too. The result is discarded if the primary has found damage in its
own data and not yet dealt with it.
"""

import asyncio
from collections.abc import Awaitable, Callable, Collection
from contextlib import suppress
from itertools import islice

import structlog

from forebay.common.clock import Clock
from forebay.lifecycle.report import NAMES_SHOWN
from forebay.msgstore.damage_log import DamageLog
from forebay.pb.store.v1 import mirror_pb2 as pb
from forebay.pb.store.v1.store_pb2 import MirrorComparison
from forebay.store.replication.primary.differences import Difference, ExpectedPart, PrimaryScan
from forebay.store.replication.primary.followers import Followers
from forebay.store.replication.primary.link import Link
from forebay.store.replication.steps import Step

log = structlog.stdlib.get_logger(__name__)

INTERVAL_SECONDS = 10.0
"""Seconds between two comparisons of the mirrors with the primary."""
COST_PER_INTERVAL = 20_000
"""Units of work that the primary may spend per `INTERVAL_SECONDS` on comparing its data with the mirrors'.

The comparison pauses in proportion to its work to keep this pace. The value is the work for about 1,000 ordinary
queues.
"""
RECONNECT_SECONDS = 60.0
"""Seconds to wait for a mirror to reconnect after it was disconnected to repair its data.

If it has not reconnected by then, the next mirror is repaired.
"""
DIFFERS = "a mirror differs from the primary, and is being repaired"


class ReplicaComparison:
    """Periodically checks that the mirrors have the same data as the primary.

    The callback `flush` must start a commit, and wait for it to finish.
    """

    def __init__(
        self, followers: Followers, damage: DamageLog, clock: Clock, flush: Callable[[], Awaitable[None]]
    ) -> None:
        self.results: dict[str, MirrorComparison] = {}
        """The result of each mirror's last complete comparison with the primary, by mirror name."""
        self._followers = followers
        self._in_sync = followers.in_sync
        self._damage = damage
        self._clock = clock
        self._flush = flush
        self._comparing = asyncio.Lock()

    async def run(self) -> None:
        """Periodically compare the mirrors' data with the primary's, until cancelled."""
        while True:
            await self._clock.sleep(INTERVAL_SECONDS)
            await self.compare()

    async def compare(self) -> None:
        """Compare each in-sync mirror's data with the primary's, and repair the mirrors that differ.

        A mirror is skipped if it falls out of sync during the comparison. Nothing is repaired while the primary has
        unresolved damage of its own.
        """
        async with self._comparing:
            began = self._clock.wall()
            for link, difference in (await self._find_differences()).items():
                # What a damaged primary lacks is no fault of the mirror, which has to stay eligible.
                if link.in_sync and not self._damage.pending:
                    await self._conclude(link, difference, began)

    async def _find_differences(self) -> dict[Link, Difference]:
        differences = {link: Difference(link.unreadable) for link in self._in_sync.links.values() if link.in_sync}
        scan = PrimaryScan(self._followers.queues, self._followers.repairs)
        while differences:
            part = await self._exchange(scan, differences)
            for link in list(differences):
                answer, link.inventory = link.inventory, None
                if answer is None:  # The link has failed.
                    del differences[link]
                else:
                    differences[link].add(part, answer)
            if part.outline is not None:
                break
            await self._clock.sleep(INTERVAL_SECONDS * part.cost / COST_PER_INTERVAL)
        return differences

    async def _exchange(self, scan: PrimaryScan, links: Collection[Link]) -> ExpectedPart:
        """Summarize the next part of the primary's queues, and ask the mirrors for their summaries of it.

        Return the primary's summary once every mirror has answered or failed.
        """
        sent: asyncio.Queue[tuple[ExpectedPart, int]] = asyncio.Queue()

        def send() -> None:
            part = scan.next_part(self._followers.catalog)
            step = self._in_sync.query(links, Step(pb.FollowRequest(inventory=part.request())))
            sent.put_nowait((part, step))

        self._followers.when_shipped(send)
        if sent.empty():
            await self._flush()
        part, step = await sent.get()
        await self._in_sync.until(lambda: all(link.failure or link.answered >= step for link in links))
        return part

    async def _conclude(self, link: Link, difference: Difference, began: float) -> None:
        result = self.results.setdefault(link.name, MirrorComparison(mirror=link.name))
        result.time.FromMilliseconds(int(began * 1000))
        result.difference = str(difference)
        if result.difference:
            result.repairs += 1
            queues = list(islice(difference.queues, NAMES_SHOWN))
            log.error(DIFFERS, mirror=link.name, difference=result.difference, queue_ids=queues)
            await self._repair(link)

    async def _repair(self, link: Link) -> None:
        """Repair a mirror whose data differs, by disconnecting it so that it catches up again.

        Then wait for that to finish. A mirror cannot be elected while it catches up, so only one is repaired at a time.
        """
        in_sync, name = self._in_sync, link.name
        link.fail("it differs from the primary")
        with suppress(TimeoutError):
            async with asyncio.timeout(RECONNECT_SECONDS):
                await in_sync.until(lambda: in_sync.links.get(name, link) is not link)
        await in_sync.until(lambda: name in in_sync.members or name not in in_sync.links)
