"""How a consumer opens, reopens and ends its Consume streams, against a fake Store in memory."""

import asyncio
from types import SimpleNamespace

import grpc
import pytest

from forebay.client.errors import ProtocolError
from forebay.client.settings import ConsumeSettings
from forebay.client.store.consumer import Consumer
from forebay.common.backoff import BackoffSettings
from forebay.common.errors import UnavailableError
from forebay.pb.store.v1 import store_pb2 as pb
from support.client.grpc_errors import failed
from support.common.fake_clock import FakeClock, run_ready_tasks

END = object()
MAX_BACKOFF_SECONDS = 1.0


class FakeCall:
    """A Consume call that records its requests, and gives the responses and errors that a test queues."""

    def __init__(self):
        self.requests = []
        self.responses = asyncio.Queue()

    async def initial_metadata(self):
        return ()

    async def write(self, request):
        self.requests.append(request)

    async def done_writing(self):
        self.responses.put_nowait(END)

    def cancel(self):
        pass

    async def __aiter__(self):
        while (response := await self.responses.get()) is not END:
            if isinstance(response, Exception):
                raise response
            yield response


class FakeStore:
    """Stands in for the route to a Store with one pod, and for its stub."""

    bootstrap = None

    def __init__(self):
        self.clock = FakeClock()
        self.calls = []

    def consumer(self, *, no_ack=False, **settings):
        start = pb.ConsumeStart(queue="jobs", prefetch=4, no_ack=no_ack)
        backoff = BackoffSettings(0.1, MAX_BACKOFF_SECONDS)
        return Consumer(self, start, ConsumeSettings(backoff=backoff, settle_seconds=0, **settings), self.clock)

    def endpoint(self):
        return SimpleNamespace(channel=None)

    async def run_stream(self, stream, endpoint):
        await stream(self)

    async def failed(self, error, endpoint):
        return None

    def Consume(self):  # noqa: N802
        self.calls.append(FakeCall())
        return self.calls[-1]

    async def send(self, response):
        await run_ready_tasks()
        self.calls[-1].responses.put_nowait(response)
        await run_ready_tasks()

    async def deliver(self, *numbers):
        await self.send(pb.ConsumeResponse(deliveries=[pb.Delivery(number=number) for number in numbers]))

    async def cut(self, reason="STOPPING"):
        """Break the current stream, and let the consumer's backoff pass."""
        await self.send(failed(grpc.StatusCode.UNAVAILABLE, UnavailableError("the stream broke", reason=reason)))
        self.clock.advance(MAX_BACKOFF_SECONDS)
        await run_ready_tasks()


@pytest.fixture
def store():
    return FakeStore()


async def read_numbers(consumer):
    return [delivery.raw.number for delivery in await consumer.read()]


async def test_first_request_grants_credit_for_twice_the_prefetch_and_for_its_bytes(store):
    async with store.consumer(prefetch_bytes=1000):
        await run_ready_tasks()
    start = store.calls[0].requests[0].start
    assert (start.queue, start.credit, start.credit_bytes, start.quiet) == ("jobs", 8, 1000, True)


async def test_stopped_consumer_reconnects_without_credit(store):
    async with store.consumer() as consumer:
        await store.deliver(1)
        consumer.stop()
        await store.cut()
        assert store.calls[1].requests[0].start.credit == 0


async def test_worker_identifies_itself_in_its_first_request(store):
    consumer = store.consumer()
    consumer._stream.track_jobs(ack_frees_key=True)
    async with consumer:
        await run_ready_tasks()
    assert store.calls[0].requests[0].start.HasField("worker")


async def test_closing_reports_the_last_delivery_that_the_application_saw(store):
    async with store.consumer() as consumer:
        await store.deliver(1, 2)
        await consumer.read()
        await store.deliver(3)
    assert store.calls[0].requests[-1].last_seen == 2


async def test_new_stream_counts_its_deliveries_from_the_start(store):
    async with store.consumer() as consumer:
        await store.deliver(1, 2, 3)
        await consumer.read()
        await store.cut()
        await store.deliver(1)
        await consumer.read()
    requests = store.calls[1].requests
    assert (sum(request.credit for request in requests), requests[-1].last_seen) == (1, 1)


async def test_unread_deliveries_of_a_broken_stream_are_discarded(store):
    async with store.consumer() as consumer:
        await store.deliver(1, 2)
        await store.cut()
        await store.deliver(1)
        assert (await read_numbers(consumer), consumer.interruptions) == ([1], 0)


async def test_no_ack_consumer_keeps_its_deliveries_and_counts_the_break(store, caplog):
    async with store.consumer(no_ack=True) as consumer:
        await store.deliver(1, 2)
        await store.cut()
        assert (await read_numbers(consumer), consumer.interruptions) == ([1, 2], 1)
    assert "messages may have been missed" in caplog.text


async def test_stream_that_never_answered_is_no_interruption(store):
    async with store.consumer(no_ack=True) as consumer:
        await store.cut()
        assert (len(store.calls), consumer.interruptions) == (2, 0)


async def test_stopped_no_ack_consumer_still_reads_what_the_store_has_sent(store):
    async with store.consumer(no_ack=True) as consumer:
        await store.deliver(1)
        consumer.stop()
        assert [await read_numbers(consumer), await read_numbers(consumer)] == [[1], []]


async def test_consumer_reconnects_after_an_ack_timeout_only_when_the_application_reads(store):
    async with store.consumer() as consumer:
        await store.deliver(1)
        await store.cut("ACK_TIMEOUT")
        assert len(store.calls) == 1
        reading = asyncio.create_task(read_numbers(consumer))
        await store.deliver(1)
        assert (await reading, len(store.calls)) == ([1], 2)


async def test_active_keeps_the_last_value_that_the_store_reported(store):
    async with store.consumer() as consumer:
        seen = []
        for response in ({}, {"active": False}, {"active": True}, {}):
            await store.send(pb.ConsumeResponse(**response))
            seen.append(consumer.active)
    assert seen == [None, False, True, True]


async def test_connected_seconds_count_from_the_first_response_of_the_current_stream(store):
    async with store.consumer() as consumer:
        await store.deliver(1)
        store.clock.advance(5)
        await store.deliver(2)
        assert consumer.connected_seconds == 5
        await store.cut()
        assert consumer.connected_seconds is None


async def test_response_on_a_new_stream_ends_the_outage(store):
    async with store.consumer(retry_timeout=10) as consumer:
        await store.cut()
        assert consumer._stream._retrying.failures == 1
        await store.deliver(1)
        assert consumer._stream._retrying.failures == 0
        store.clock.advance(60)
        await store.cut()
        await store.deliver(1)
        assert await read_numbers(consumer) == [1]


async def test_consumer_gives_up_after_its_retry_timeout(store):
    async with store.consumer(retry_timeout=10) as consumer:
        await store.cut()
        store.clock.advance(60)
        await store.cut()
        with pytest.raises(UnavailableError, match="the stream broke"):
            await consumer.read()


async def test_stream_that_ends_without_a_status_is_a_protocol_error(store):
    async with store.consumer() as consumer:
        await store.send(END)
        with pytest.raises(ProtocolError):
            await consumer.read()


async def test_full_buffer_pauses_the_stream_until_the_application_reads(store):
    async with store.consumer(buffer_bytes=1) as consumer:
        await store.deliver(1)
        await store.deliver(2)
        assert [await read_numbers(consumer), await read_numbers(consumer)] == [[1], [2]]


async def test_flush_fails_if_the_stream_breaks_before_the_store_answers(store):
    async with store.consumer() as consumer:
        await store.deliver(1)
        [delivery] = await consumer.read()
        delivery.ack()
        flushing = asyncio.create_task(consumer.flush())
        await store.cut()
        assert await flushing is False


async def test_broken_stream_releases_a_reader_that_waits_for_its_acks_to_be_written(store):
    async with store.consumer() as consumer:
        await store.deliver(1)
        written = consumer._sender.handed_over
        written.clear()
        await store.cut()
        assert written.is_set()


async def test_flush_fails_in_the_task_whose_ack_was_lost_although_another_task_has_flushed_first(store):
    async def flush():
        return await consumer.flush()

    async with store.consumer() as consumer:
        await store.deliver(1)
        [delivery] = await consumer.read()
        delivery.ack()
        await store.cut()
        assert await asyncio.create_task(flush()) is False
        assert [await consumer.flush(), await consumer.flush()] == [False, True]
