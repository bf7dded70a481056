"""For every outcome of a delivery, the source keeps a message until it or its dead letter is stored."""

import asyncio
from contextlib import asynccontextmanager, nullcontext
from functools import partial

import pytest

from forebay.pb.store.v1.store_pb2 import Message
from forebay.runtime.host import cancel_and_wait
from forebay.shovel.endpoints import EndpointError, Envelope, Expiry, Outcome, Source, Stream
from forebay.shovel.progress import Progress
from forebay.shovel.pump import Pump
from support.common.fake_clock import FakeClock

NUMBERS = {0, 1, 2}
SUBJECT = 1
"""The message that meets the failure."""
MAX_HOPS = 4
FAILURES = "silent", "refused", "undeliverable", "disconnected", "crashed"
SECONDS = 10
"""Enough fake time for several retries."""


class FakeSource(Source):
    """Delivers one batch. `changes` apply to the envelope of the subject."""

    def __init__(self, cumulative, **changes):
        self.cumulative = cumulative
        self.kept = set(NUMBERS)
        self.expired = set()
        content = Message(body=b"body").SerializeToString()
        batch = [Envelope(content, "a", Stream("s", ordered=True), number, None) for number in sorted(NUMBERS)]
        batch[SUBJECT] = batch[SUBJECT]._replace(**changes)
        self._batches = asyncio.Queue()
        self._batches.put_nowait(batch)

    async def read(self):
        return await self._batches.get()

    async def ack(self, batch):
        numbers = {each.number for each in batch}
        self.kept -= set(range(max(numbers) + 1)) if self.cumulative else numbers

    def expire(self, batch):
        self.expired |= {each.number for each in batch}

    async def backlog(self):
        return len(self.kept)


class FakeDestination:
    """Answers the subject with a failure until `repaired` is set."""

    def __init__(self, failure=None):
        self.stored = set()
        self.repaired = asyncio.Event()
        self._failure = failure

    async def send(self, batch, on_blocked):
        failing = [each for each in batch if each.number == SUBJECT and not self.repaired.is_set()]
        numbers = {each.number for each in batch}
        match self._failure if failing else None:
            case "disconnected":
                raise EndpointError("the connection is lost")
            case "crashed":
                raise RuntimeError("a bug")
            case "refused":
                self.stored |= numbers - {SUBJECT}
                return Outcome(retry=failing, problem="the queue is full")
            case "undeliverable":
                self.stored |= numbers - {SUBJECT}
                return Outcome(undeliverable=[(failing[0], "no route")])
            case "silent":
                await self.repaired.wait()
        self.stored |= numbers
        return Outcome()


@asynccontextmanager
async def pumping(source, destination, dead_letters=None):
    """Run a pump until it makes no more progress, and yield its clock."""
    clock = FakeClock()
    endpoints = [each and partial(nullcontext, each) for each in (source, destination, dead_letters)]
    running = asyncio.create_task(Pump("mover", *endpoints, MAX_HOPS, Progress(clock), clock).run())
    try:
        await clock.run(SECONDS)
        yield clock
    finally:
        await cancel_and_wait(running)


@pytest.fixture(params=[False, True], ids=["single", "cumulative"])
def cumulative(request):
    return request.param


@pytest.mark.parametrize("failure", FAILURES)
async def test_source_keeps_a_message_until_the_destination_has_it(cumulative, failure):
    source = FakeSource(cumulative)
    destination = FakeDestination(failure)
    async with pumping(source, destination) as clock:
        assert SUBJECT in source.kept
        assert source.kept | destination.stored == NUMBERS
        destination.repaired.set()
        await clock.run(SECONDS)
        assert destination.stored == NUMBERS
        assert not source.kept


@pytest.mark.quick("single-hop limit-silent", "cumulative-no route-refused")
@pytest.mark.parametrize("failure", FAILURES)
@pytest.mark.parametrize(("answer", "hops"), [("undeliverable", 0), (None, MAX_HOPS)], ids=["no route", "hop limit"])
async def test_source_keeps_an_undeliverable_message_until_its_dead_letter_is_stored(cumulative, answer, hops, failure):
    source = FakeSource(cumulative, hops=hops)
    destination = FakeDestination(answer)
    dead_letters = FakeDestination(failure)
    async with pumping(source, destination, dead_letters) as clock:
        assert SUBJECT in source.kept
        dead_letters.repaired.set()
        await clock.run(SECONDS)
        assert destination.stored == NUMBERS - {SUBJECT}
        assert dead_letters.stored == {SUBJECT}
        assert not source.kept


async def test_message_at_the_hop_limit_stays_without_a_dead_letter_destination(cumulative):
    source = FakeSource(cumulative, hops=MAX_HOPS)
    destination = FakeDestination()
    async with pumping(source, destination):
        assert SUBJECT in source.kept - destination.stored


async def test_expired_message_is_left_to_the_source_and_not_acknowledged():
    source = FakeSource(cumulative=False, expiry=Expiry(at=0, deadline=None))
    destination = FakeDestination()
    async with pumping(source, destination):
        assert source.kept == source.expired == NUMBERS - destination.stored == {SUBJECT}
