"""Power loss at each disk operation of a queue, its index and its message store."""

import random
from contextlib import suppress

import pytest

from forebay.msgstore import MessageStoreError
from forebay.store.backing.run import spans_of
from support.common.power_loss import PowerLossDisk
from support.store.backing_queues import contents, fetch
from support.store.queues import BackingQueueHarness, arrivals, content, numbers

pytestmark = pytest.mark.slow

SEEDS = (None, 1)
"""Seeds for unsynced data: None discards it, and the others leave it in a random state."""


class Workload:
    """Publishes, acknowledges and checkpoints until it finishes or the power fails."""

    def __init__(self, disk):
        self.harness = BackingQueueHarness(disk, checked=False)
        self.confirmed = set()
        self.taken = set()
        """Acknowledged, whether that was confirmed or not."""
        self.done = set()
        """Durably acknowledged."""
        self.first_free = 0

    async def run(self):
        with suppress(OSError, MessageStoreError):
            await self.work()
        with suppress(OSError, MessageStoreError):
            await self.harness.close()

    async def work(self):
        queue = await self.harness.open()
        queue.set_target(0)
        for step in range(6):
            fresh = range(step * 6, step * 6 + 6)
            await self.harness.publish(arrivals(fresh, 300, embedded=step % 2 == 0))
            self.confirmed.update(fresh)
            self.first_free = self.harness.index.next_seq
            runs = await fetch(queue, 4)
            fetched = set(numbers(contents(runs)))
            self.taken |= fetched
            queue.ack(spans_of(runs))
            self.harness.settle()
            self.done |= fetched
            if step % 2:
                queue.checkpoint()


async def check(disk, workload):
    """Assert that confirmed messages survive and settled ones stay removed, over two restarts."""
    harness = BackingQueueHarness(disk, checked=False)
    for _ in range(2):
        await harness.reopen()
        assert harness.missing == []
        assert harness.index.next_seq >= workload.first_free
        runs = await fetch(harness.queue, 100)
        found = numbers(contents(runs))
        assert workload.confirmed - workload.taken <= set(found)
        assert not set(found) & workload.done
        assert found == sorted(set(found))
        assert contents(runs) == [content(n, 300) for n in found]
        assert harness.queue.lost == 0
        # Unreferenced bodies are removed too.
        assert harness.store.stats.messages == sum(n // 6 % 2 for n in found)
    await harness.close()


async def test_queue_recovers_from_power_loss_at_every_disk_operation():
    uninterrupted = PowerLossDisk()
    await Workload(uninterrupted).run()
    assert uninterrupted.operations > 60
    for crash_at in range(1, uninterrupted.operations + 3):
        disk = PowerLossDisk(crash_at=crash_at)
        workload = Workload(disk)
        await workload.run()
        for seed in SEEDS:
            await check(disk.after_power_loss(random.Random(seed) if seed else None), workload)


@pytest.mark.parametrize("seed", SEEDS)
async def test_queue_recovers_from_power_loss_at_every_startup_operation(seed):
    disk = PowerLossDisk()
    workload = Workload(disk)
    await workload.work()
    crashed_disk = disk.after_power_loss()
    await workload.harness.close()
    harness = BackingQueueHarness(crashed_disk.after_power_loss(), checked=False)
    await harness.open()
    operations = harness.disk.operations
    await harness.close()
    assert operations > 5
    for crash_at in range(1, operations + 2):
        again = crashed_disk.after_power_loss()
        again.crash_at = crash_at
        starting = BackingQueueHarness(again, checked=False)
        with suppress(OSError, MessageStoreError):
            await starting.open()
        await starting.close()
        await check(again.after_power_loss(random.Random(seed) if seed else None), workload)
