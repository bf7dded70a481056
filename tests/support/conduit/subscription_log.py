"""A durable subscription's log on a real Valkey, without a node."""

import time

from forebay.conduit.durable.formats import SubscriptionState
from forebay.conduit.durable.subscription_log import SubscriptionLog
from forebay.protocols.conduit.subscribers import Delivery
from forebay.spill import Spill, SpillSettings
from forebay.spill.batch_rows import BatchKey
from support.spill.packing import compaction_task, run_compaction

OWNER = "0:subscription:archive:1:/plant/**"


class Stored:
    """One subscription's log, without a node."""

    def __init__(self, url, job_url):
        settings = SpillSettings(url, connect_timeout=30, answer_timeout=30, lease_ttl=600)
        self.spill = Spill(settings, "conduitnode", "uid")
        self.table = self.spill.redis_table(OWNER)
        self.keys = self.table.lease_holder.keys
        self.log = SubscriptionLog(self.table, SubscriptionState())
        self._task = compaction_task(job_url, "conduitnode", "uid")

    async def __aenter__(self):
        await self.spill.ready()
        await self.load()
        return self

    async def __aexit__(self, *_):
        await self.spill.close()

    async def load(self):
        await self.table.load()
        return await self.log.load()

    async def restart(self):
        self.log = SubscriptionLog(self.table, None)
        return await self.load()

    async def write(self, samples, batch=1):
        starts = range(0, len(samples), batch)
        deliveries = [Delivery(bytes(16), 1, "/plant/press", samples[at : at + batch]) for at in starts]
        self.log.add(deliveries, time.time_ns() // 1000)
        await self.log.write()

    async def read(self, count=500):
        """Return the unacknowledged samples with their positions."""
        found = []
        while deliveries := await self.log.read(found[-1][0] if found else self.log.state.acknowledged, count):
            found += [pair for each in deliveries for pair in enumerate(each.samples, each.position)]
        return found

    async def samples(self):
        return [sample for _, sample in await self.read()]

    async def rows(self):
        return list(map(BatchKey.decode, await self.table.keys(2, None, 100_000)))

    async def pack(self):
        return await run_compaction(self._task)
