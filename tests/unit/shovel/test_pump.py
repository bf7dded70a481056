"""The order of deliveries and acknowledgements, with a fake source and destination."""

import asyncio
from contextlib import nullcontext

from forebay.common.clock import SystemClock
from forebay.shovel.endpoints import BATCH_BYTES, BATCH_MESSAGES, Envelope, Outcome, Source, Stream
from forebay.shovel.progress import Progress
from forebay.shovel.pump import Pump
from forebay.store.queueing.publishing.publisher_sequences import REMEMBERED_RUNS
from support.common.eventually import eventually


class FakeEndpoints(Source):
    """A source of three messages that each fill a batch, and a destination that confirms at once."""

    def __init__(self):
        stream = Stream("s", ordered=True)
        self.waiting = [Envelope(bytes(BATCH_BYTES), "a", stream, number, None) for number in range(3)]
        self.sent, self.acknowledged = [], []
        self.may_acknowledge = asyncio.Event()

    async def read(self):
        if not self.waiting:
            await asyncio.Future()
        return [self.waiting.pop(0)]

    async def ack(self, batch):
        await self.may_acknowledge.wait()
        self.acknowledged += [each.number for each in batch]

    async def backlog(self):
        return 3 - len(self.acknowledged)

    async def send(self, batch, on_blocked):
        self.sent += [each.number for each in batch]
        return Outcome()


async def test_one_batch_is_delivered_while_another_is_acknowledged_and_a_stop_waits_for_both():
    endpoints, clock = FakeEndpoints(), SystemClock()
    pump = Pump(
        "mover", lambda: nullcontext(endpoints), lambda: nullcontext(endpoints), None, 16, Progress(clock), clock
    )
    running = asyncio.create_task(pump.run())
    await eventually(lambda: len(endpoints.sent) >= 2)
    pump.stop()
    assert not (await asyncio.wait([running], timeout=0.05))[0]
    endpoints.may_acknowledge.set()
    await running
    assert endpoints.sent == endpoints.acknowledged == [0, 1]


def test_store_deduplication_window_covers_two_shovel_batches():
    assert 2 * BATCH_MESSAGES <= REMEMBERED_RUNS
