"""A publisher with `merge` joins small batches, and each call keeps its outcome. The service is a fake."""

import asyncio
import random
from unittest.mock import AsyncMock

import pytest

from forebay.client.conduitservice import Attachment, PublishResult
from forebay.client.conduitservice.merger import MAX_CALL_BYTES, MAX_SAMPLES, part_of
from forebay.client.errors import ClosedError
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from support.client.scripted_conduit import ScriptedService
from support.common.fake_clock import settle

OPENING_REQUESTS = 2


class Session:
    """An attachment with one publisher."""

    def __init__(self, service, attachment):
        self._service = service
        self._attachment = attachment
        self.publisher = None

    async def open(self, **options):
        self.publisher = await self._attachment.publisher("/a", **options)
        await settle()
        await self.respond(count=OPENING_REQUESTS)

    async def reconnect(self):
        await self.publisher.declare(self._service, self.publisher.client)
        await settle()

    async def respond(self, **result):
        self._service.streams[-1].responses.put_nowait(pb.PublishResponse(results=[pb.BatchResult(**result)]))
        await settle()

    async def answer_later(self, **result):
        await settle()
        await self.respond(**result)

    async def send(self, text):
        return [await self.publisher.send([each.encode()]) for each in text]

    @property
    def written(self):
        requests = self._service.streams[-1].written[OPENING_REQUESTS:]
        return [batch.samples[:] for request in requests for batch in (request, *request.more)]


@pytest.fixture
async def session():
    service = ScriptedService()
    async with Attachment(service, "test") as attachment:
        yield Session(service, attachment)


async def test_by_default_each_batch_is_written_before_send_returns(session):
    await session.open()
    await session.send("abc")
    assert session.written == [[b"a"], [b"b"], [b"c"]]


async def test_calls_share_a_batch_and_get_their_part_of_its_outcome(session):
    await session.open(merge=True)
    first, cancelled, last = await session.send("abc")
    cancelled.cancel()
    await settle()
    assert session.written == [[b"a", b"b", b"c"]]
    await session.respond(count=1, accepted=2, refused=1, reason="WINDOW_FULL")
    assert first.result() == PublishResult(1)
    assert last.result() == PublishResult(0, refused=1, reason="WINDOW_FULL")


def test_outcome_is_divided_in_the_order_of_the_samples():
    whole = PublishResult(accepted=4, spilled=3, dropped=1, expired=2, again=True)
    assert [part_of(whole, start, count) for start, count in [(0, 2), (2, 3), (5, 0), (5, 2)]] == [
        PublishResult(2, spilled=1, again=True),
        PublishResult(2, spilled=2, dropped=1, again=True),
        PublishResult(0, again=True),
        PublishResult(0, expired=2, again=True),
    ]


async def test_concurrent_calls_keep_their_order_and_large_ones_stay_alone(session):
    await session.open(merge=True)
    sizes = random.Random(1).choices([3, MAX_CALL_BYTES + 1], [5, 1], k=100)
    samples = [b"%0*d" % (size, number) for number, size in enumerate(sizes)]
    await asyncio.gather(*(session.publisher.send([each]) for each in samples))
    await settle()
    assert [each for batch in session.written for each in batch] == samples
    assert all(len(batch) == 1 for batch in session.written if max(map(len, batch)) > MAX_CALL_BYTES)


async def test_call_beyond_a_full_batch_waits_until_that_is_written(session):
    await session.open(merge=True)
    await session.send("a" * (MAX_SAMPLES + 1))
    assert len(session.written[0]) == MAX_SAMPLES


async def test_long_burst_fills_every_batch(session):
    await session.open(merge=True)
    await session.send("a" * 3 * MAX_SAMPLES)
    await settle()
    assert [len(batch) for batch in session.written] == [MAX_SAMPLES] * 3


@pytest.mark.parametrize("merge", [False, True])
@pytest.mark.parametrize("size", [1, MAX_CALL_BYTES + 1])
async def test_call_that_is_cancelled_during_a_reconnect_publishes_nothing(session, merge, size):
    await session.open(merge=merge)
    publisher = session.publisher
    publisher.lost()
    first = asyncio.create_task(publisher.send([b"a"]))
    cancelled = asyncio.create_task(publisher.publish([bytes(size)]))
    last = asyncio.create_task(publisher.send([b"b"]))
    await settle()
    cancelled.cancel()
    await session.reconnect()
    await asyncio.gather(first, last)
    assert [each for batch in session.written for each in batch] == [b"a", b"b"]
    assert all(session.written)


@pytest.mark.parametrize("merge", [False, True])
async def test_call_that_waits_for_a_reconnect_raises_when_the_publisher_closes(session, merge):
    await session.open(merge=merge)
    session.publisher.lost()
    sending = asyncio.create_task(session.publisher.send([b"a"]))
    await settle()
    await session.publisher.close()
    with pytest.raises(ClosedError):
        await sending


async def test_calls_are_merged_when_tasks_start_eagerly(session):
    await session.open(merge=True)
    asyncio.get_running_loop().set_task_factory(asyncio.eager_task_factory)
    await session.send("ab")
    await settle()
    assert session.written == [[b"a", b"b"]]


async def test_invalid_batch_fails_only_its_own_call(session):
    await session.open(merge=True)
    await session.send("a")
    with pytest.raises(TypeError):
        await session.publisher.send([b"b", 1])
    await settle()
    assert session.written == [[b"a"]]


async def test_drained_waits_for_samples_that_are_not_written_yet(session):
    await session.open(merge=True)
    [outcome] = await session.send("a")
    answering = asyncio.ensure_future(session.answer_later(count=1, accepted=1))
    await session.publisher.drained()
    assert outcome.done()
    await answering


async def test_close_writes_the_calls_that_have_returned(session, monkeypatch):
    monkeypatch.setattr("forebay.client.conduitservice.publisher.CLOSE_TIMEOUT", None)
    await session.open(merge=True)
    await session.send("ab")
    await session.publisher.close()
    assert session.written == [[b"a", b"b"]]


async def test_close_without_a_connection_fails_the_written_and_the_unwritten_calls(session, monkeypatch):
    monkeypatch.setattr("forebay.client.conduitservice.publisher.CLOSE_TIMEOUT", 0.0)
    await session.open(merge=True)
    outcomes = await session.send("a")
    await settle()
    outcomes += await session.send("b")
    session.publisher.lost()
    await session.publisher.close()
    for outcome in outcomes:
        with pytest.raises(ClosedError):
            await outcome
    with pytest.raises(ClosedError):
        await session.send("c")


async def test_unexpected_error_of_a_write_reaches_its_caller(session, monkeypatch):
    await session.open()
    monkeypatch.setattr("forebay.client.conduitservice.publisher.CLOSE_TIMEOUT", 0.0)
    monkeypatch.setattr("forebay.client.conduitservice.batch_writer._write", AsyncMock(side_effect=MemoryError))
    with pytest.raises(MemoryError):
        await session.send("a")
