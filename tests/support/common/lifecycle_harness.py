"""The lifecycle manager with a fake backend that only holds counts."""

from unittest.mock import AsyncMock

from forebay.lifecycle.catalog import ChildResource
from forebay.lifecycle.manager import DesiredState, LifecycleManager
from forebay.runtime.tasks import Supervisor
from support.common.eventually import eventually
from support.common.fake_clock import FakeClock

RETENTION = 100_000


class LifecycleHarness:
    def __init__(self, directory):
        self.directory, self.clock = directory, FakeClock()
        self.counts = {"1": 5}
        self.backend = AsyncMock(kind="StoreQueue", unmanaged=tuple, handovers=tuple, undo_copies=tuple)
        self.backend.held_up = tuple
        self.backend.restore.return_value = False
        self.backend.stored.side_effect = lambda: {key: {} for key in self.counts}
        self.backend.existing.side_effect = lambda keys: set(keys) & self.counts.keys()
        self.backend.serve.return_value = {}
        self.backend.count.side_effect = lambda key: self.counts.get(key, 0)
        self.backend.claimed.return_value = False
        self.backend.erase.side_effect = lambda key: self.counts.pop(key, None)

    async def start(self):
        self.tasks = Supervisor(self.clock)
        self.manager = LifecycleManager(self.directory, ("Store", "n", "s"), self.backend, self.clock, AsyncMock())
        await self.manager.start(self.tasks)

    async def stop(self):
        await self.manager.close()
        await self.tasks.close()

    async def apply(self, **uids):
        children = [ChildResource(name, uid, {}) for name, uid in uids.items()]
        await self.manager.apply(DesiredState("s", children, RETENTION, from_kubernetes=True))

    async def until(self, reasons):
        await eventually(lambda: self.clock.advance(30) or self.reasons() == reasons)

    def reasons(self):
        return [each.reason for each in self.manager.report.degradations()]
