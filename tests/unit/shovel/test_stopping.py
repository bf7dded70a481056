"""A pump that stops during a batch acknowledges exactly what is confirmed. The endpoints are fakes."""

import asyncio
from contextlib import asynccontextmanager, nullcontext
from functools import partial

import pytest

from forebay.pb.store.v1.store_pb2 import Message
from forebay.runtime.host import cancel_and_wait
from forebay.shovel.dead_letters import DeadLetters
from forebay.shovel.endpoints import EndpointError, Envelope, Outcome, Source, Stream
from forebay.shovel.progress import Progress
from forebay.shovel.pump import Pump
from support.common.eventually import eventually
from support.common.fake_clock import FakeClock, settle

NUMBERS = [0, 1, 2, 3, 4]
"""One batch. Its first message is sent alone, as a probe."""


class FakeSource(Source):
    def __init__(self, *, cumulative=False, redelivers=True):
        self.cumulative = cumulative
        self.redelivers = redelivers
        self.acknowledged = []
        content = Message(body=b"body").SerializeToString()
        self._batches = asyncio.Queue()
        self._batches.put_nowait([Envelope(content, "a", Stream("s", ordered=True), each, None) for each in NUMBERS])

    def disconnect(self):
        self._batches.put_nowait(None)

    async def read(self):
        if batch := await self._batches.get():
            return batch
        raise EndpointError("the connection is lost")

    async def ack(self, batch):
        self.acknowledged += [each.number for each in batch]

    async def backlog(self):
        return len(NUMBERS) - len(self.acknowledged)


class FakeWorkers:
    """A gradual destination. The messages in `running` have reached a worker, and cannot be withdrawn."""

    def __init__(self, running=()):
        self.sent = []
        self._running = running
        self._receipts = {}

    async def send(self, batch, on_blocked):
        self.sent += [each.number for each in batch]
        self._batch = batch
        self._receipts = {each.number: asyncio.Future() for each in batch}
        await asyncio.wait(self._receipts.values())
        return Outcome(retry=[each for each in batch if self._receipts[each.number].cancelled()])

    async def confirm(self, *numbers):
        for number in numbers:
            self._receipts[number].set_result(None)
            await settle(100)

    def withdraw(self):
        for number, receipt in self._receipts.items():
            if number not in self._running:
                receipt.cancel()

    def abandon(self):
        receipts = self._receipts
        confirmed = {number for number, receipt in receipts.items() if receipt.done() and not receipt.cancelled()}
        is_reported = all(receipt.done() for receipt in receipts.values())
        return [] if is_reported else [each for each in self._batch if each.number in confirmed]


class FakeSilentDestination:
    """Confirms only the probe, and cannot withdraw."""

    async def send(self, batch, on_blocked):
        if batch[0].number:
            await asyncio.Future()
        return Outcome()


@asynccontextmanager
async def pumping(source, destination, dead_letters=None):
    clock = FakeClock()
    endpoints = [each and partial(nullcontext, each) for each in (source, destination, dead_letters)]
    pump = Pump("mover", *endpoints, 4, Progress(clock), clock)
    running = asyncio.create_task(pump.run())

    async def has_ended():
        await clock.run(5)
        await settle(100)
        return running.done()

    try:
        await settle(100)
        yield pump, has_ended
    finally:
        await cancel_and_wait(running)


@pytest.mark.parametrize(
    ("options", "acknowledged"),
    [({}, [0, 1, 3]), ({"cumulative": True, "redelivers": False}, [0, 1])],
    ids=["single", "cumulative"],
)
async def test_stop_withdraws_the_waiting_messages_and_waits_for_the_running_ones(options, acknowledged):
    source, workers = FakeSource(**options), FakeWorkers(running={3})
    async with pumping(source, workers) as (pump, has_ended):
        await workers.confirm(0, 1)
        pump.stop()
        assert not await has_ended()
        await workers.confirm(3)
        assert await has_ended()
        assert (workers.sent, source.acknowledged) == (NUMBERS, acknowledged)


async def test_stop_sends_no_further_part_of_the_batch():
    source, workers = FakeSource(), FakeWorkers(running={0})
    async with pumping(source, workers) as (pump, has_ended):
        pump.stop()
        assert not await has_ended()
        await workers.confirm(0)
        assert await has_ended()
        assert workers.sent == source.acknowledged == [0]


async def test_stop_withdraws_nothing_that_the_source_would_not_deliver_again():
    source, workers = FakeSource(redelivers=False), FakeWorkers()
    async with pumping(source, workers) as (pump, has_ended):
        pump.stop()
        assert not await has_ended()
        await workers.confirm(*NUMBERS)
        assert await has_ended()
        assert source.acknowledged == NUMBERS


@pytest.mark.parametrize(("cumulative", "acknowledged"), [(False, [0, 1, 3]), (True, [0, 1])])
async def test_pump_that_gives_up_on_a_worker_acknowledges_what_the_others_have_confirmed(cumulative, acknowledged):
    source, workers = FakeSource(cumulative=cumulative), FakeWorkers(running=NUMBERS)
    async with pumping(source, workers) as (pump, has_ended):
        await workers.confirm(0, 1, 3)
        pump.stop()
        assert not await has_ended()
        assert pump.give_up()
        assert await has_ended()
        assert source.acknowledged == acknowledged


async def test_pump_that_gives_up_on_a_silent_destination_acknowledges_its_earlier_confirmations():
    source = FakeSource()
    async with pumping(source, FakeSilentDestination()) as (pump, has_ended):
        pump.stop()
        assert not await has_ended()
        assert pump.give_up()
        assert await has_ended()
        assert source.acknowledged == [0]


async def test_idle_pump_stops_at_once_and_acknowledges_nothing_twice():
    source, workers = FakeSource(), FakeWorkers()
    async with pumping(source, workers) as (pump, has_ended):
        await workers.confirm(*NUMBERS)
        pump.stop()
        assert await has_ended()
        assert not pump.give_up()
        assert source.acknowledged == NUMBERS


async def test_stop_after_a_reconnect_acknowledges_nothing_of_the_earlier_connection():
    source = FakeSource()
    async with pumping(source, FakeSilentDestination()) as (pump, has_ended):
        source.disconnect()
        assert not await has_ended()
        pump.stop()
        assert await has_ended()
        assert source.acknowledged == []


async def test_pump_that_has_given_up_ignores_later_confirmations(monkeypatch):
    async def ack_slowly(batch):
        await workers.confirm(1, 2, 3, 4)
        await ack(batch)

    source, workers = FakeSource(), FakeWorkers(running=NUMBERS)
    ack = source.ack
    async with pumping(source, workers) as (pump, has_ended):
        await workers.confirm(0)
        monkeypatch.setattr(source, "ack", ack_slowly)
        pump.stop()
        pump.give_up()
        await eventually(has_ended)
        assert source.acknowledged == [0]


async def test_reconnect_for_skipped_dead_letters_withdraws_nothing(monkeypatch):
    rereads = asyncio.Queue()
    monkeypatch.setattr(DeadLetters, "wait_for_reread", lambda *_: rereads.get())
    source, workers = FakeSource(), FakeWorkers()
    async with pumping(source, workers, FakeSilentDestination()) as (_, has_ended):
        rereads.put_nowait(None)
        assert not await has_ended()
        await workers.confirm(*NUMBERS)
        assert source.acknowledged == NUMBERS
