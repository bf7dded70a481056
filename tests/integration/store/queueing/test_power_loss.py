"""Power loss at any disk operation: confirmed messages survive exactly once, and settled ones stay removed."""

import asyncio
import random

import pytest

from support.common.power_loss import PowerLossDisk
from support.store.hub import ACK, CONFIRMED, REJECT, HubHarness, RecordingConsumer, RecordingPublisher, message, queue

pytestmark = pytest.mark.slow

SPECS = (queue("q", bindings=("a",)), queue("other", bindings=("a",)))
BATCH = 8


class Workload:
    """Publishes to two queues and settles deliveries of one, at random."""

    def __init__(self, queues, seed):
        self.rng = random.Random(seed)
        self.source = RecordingPublisher(queues.hub, "p")
        self.consumer = RecordingConsumer(queues.hub, "q", credit=10_000)
        self.idle = RecordingConsumer(queues.hub, "other", credit=10_000)
        self.settle_requested = set()
        """Numbers of the deliveries that were settled, durably or not."""

    async def run(self):
        for _ in range(6):
            first = self.source.next
            sizes = [self.rng.choice((5, 200, 5000)) for _ in range(BATCH)]
            self.source.send([message("a", b"%d:" % (first + at) + bytes(size)) for at, size in enumerate(sizes)])
            assert await self.source.outcomes(first + BATCH - 1) == [CONFIRMED] * (first + BATCH - 1)
            self.idle.poll()
            self.consumer.poll()
            for number in range(1, len(self.consumer.received) + 1):
                if number not in self.settle_requested and self.rng.random() < 0.6:
                    self.settle_requested.add(number)
                    self.consumer.settle(number, disposition=self.rng.choice((ACK, REJECT)))
            await self.consumer.until(lambda: self.settle_requested <= set(self.consumer.settled))

    @property
    def confirmed(self):
        return {number for number, outcome in enumerate(self.source.poll(), 1) if outcome == CONFIRMED}

    def numbers(self, deliveries):
        """Return the message numbers of the settling consumer's deliveries."""
        return {self.consumer.received[number - 1].message.number for number in deliveries}


async def run_until_power_loss(queues, session):
    work, end = asyncio.ensure_future(session.run()), asyncio.ensure_future(queues.tasks.crashed())
    # If the power is lost while the queue of failed jobs is created, only that queue crashes.
    await queues.until(lambda: work.done() or end.done() or "PowerLoss" in queues.status("q").dead_letter_problem)
    work.cancel()
    end.cancel()
    await asyncio.gather(work, end, return_exceptions=True)


@pytest.mark.parametrize("seed", range(3))
async def test_power_loss_preserves_confirmed_messages_and_settlements(seed):
    uninterrupted = PowerLossDisk()
    queues = HubHarness(uninterrupted)
    await queues.open(*SPECS)
    started = uninterrupted.operations
    await Workload(queues, seed).run()
    total = uninterrupted.operations
    await queues.close()
    rng = random.Random(seed)
    for crash_at in sorted(rng.sample(range(1, total - started), 7)):
        disk = PowerLossDisk()
        queues = HubHarness(disk)
        await queues.open(*SPECS)
        disk.crash_at = disk.operations + crash_at
        session = Workload(queues, seed)
        await run_until_power_loss(queues, session)
        session.consumer.poll()
        await queues.lose_power(disk.after_power_loss(rng))
        found = {
            name: [int(delivery.message.body.partition(b":")[0]) for delivery in await queues.browse(name)]
            for name in ("q", "other")
        }
        assert all(numbers == sorted(set(numbers)) for numbers in found.values()), crash_at
        assert session.confirmed - session.numbers(session.settle_requested) <= set(found["q"]), crash_at
        assert session.confirmed <= set(found["other"]), crash_at
        assert not session.numbers(session.consumer.settled) & set(found["q"]), crash_at
        await queues.close()
