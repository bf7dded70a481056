"""The store consumer over real connections, including reconnects."""

import asyncio

import pytest

from forebay.client import ConsumeSettings, ProtocolError, SettledError, Store
from forebay.common.backoff import BackoffSettings
from forebay.common.errors import NotFoundError, UnavailableError
from forebay.pb.store.v1 import store_pb2 as pb
from integration.client.scripted_store import ScriptedStore, serving
from support.common.eventually import eventually
from support.common.ports import free_port

pytestmark = pytest.mark.slow
QUICK = ConsumeSettings(backoff=BackoffSettings(0.01, 0.05), retry_timeout=20)


def bodies(count):
    return [b"%d" % number for number in range(count)]


@pytest.fixture
def scripted():
    return ScriptedStore()


@pytest.fixture
async def store(scripted):
    async with serving(scripted) as port, Store.connect(f"127.0.0.1:{port}") as store:
        yield store


async def take(consumer, count):
    """Return the next `count` deliveries."""
    found = []
    async for delivery in consumer:
        found.append(delivery)
        if len(found) == count:
            return found
    raise AssertionError(f"it ended after {len(found)}")


async def test_messages_come_in_order_and_are_acknowledged(store, scripted):
    scripted.queue.extend(bodies(100))
    async with store.consume("orders", prefetch=10, settings=QUICK) as orders:
        got = []
        async for delivery in orders:
            got.append(delivery.body)
            delivery.ack()
            if len(got) == 100:
                break
        assert await orders.flush()
    assert got == bodies(100)
    assert scripted.settled == [("ACK", body) for body in bodies(100)]


@pytest.mark.quick
async def test_closing_a_consumer_sends_settlements_and_requeues_the_rest(store, scripted):
    scripted.queue.extend(bodies(5))
    async with store.consume("orders", prefetch=5, settings=QUICK) as orders:
        found = await take(orders, 5)
        found[1].ack()
        found[3].reject()
    assert sorted(scripted.settled) == [("ACK", b"1"), ("REJECT", b"3")]
    assert list(scripted.queue) == [b"0", b"2", b"4"]
    assert scripted.clean_closes == 1


@pytest.mark.quick
async def test_closing_the_client_sends_the_acknowledgements_of_its_open_consumers(store, scripted):
    scripted.queue.extend(bodies(1))
    async with store.consume("orders", settings=ConsumeSettings(settle_seconds=3600)) as orders:
        (delivery,) = await orders.read()
        delivery.ack()
        await store.close()
        assert scripted.settled == [("ACK", b"0")]


async def test_consumer_can_be_iterated_without_a_context_manager(store, scripted):
    scripted.queue.extend(bodies(3))
    count = 0
    async for delivery in store.consume("orders", settings=QUICK):
        delivery.ack()
        count += 1
        if count == 3:
            break
    await eventually(lambda: len(scripted.settled) == 3)


async def test_prefetch_limits_the_number_of_unsettled_deliveries(store, scripted):
    scripted.queue.extend(bodies(10))
    async with store.consume("orders", prefetch=4, settings=QUICK) as orders:
        found = await take(orders, 4)
        assert len(scripted.queue) == 6
        found[0].ack()
        (fifth,) = await take(orders, 1)
        assert fifth.body == b"4"


async def test_start_request_carries_the_consumer_options(store, scripted):
    async with store.consume(
        "orders", prefetch=7, consumer="me", exclusive=True, priority=-2, settings=QUICK
    ) as consumer:
        await eventually(lambda: consumer.active)
    (start,) = scripted.starts
    expected = pb.ConsumeStart(queue="orders", consumer="me", prefetch=7, exclusive=True, priority=-2, credit=14)
    expected.max_response_bytes, expected.credit_bytes = 65 << 20, 32 << 20
    expected.quiet = True
    expected.backoff = False
    assert start == expected


async def test_no_ack_consumer_renews_credit_and_cannot_settle_deliveries(store, scripted):
    scripted.queue.extend(bodies(100))
    async with store.consume("orders", prefetch=5, no_ack=True, settings=QUICK) as orders:
        found = await take(orders, 100)
        assert [delivery.body for delivery in found] == bodies(100)
        with pytest.raises(SettledError):
            found[0].ack()
    assert scripted.settled == []


@pytest.mark.quick
async def test_settling_a_delivery_twice_raises_an_error(store, scripted):
    scripted.queue.extend(bodies(1))
    async with store.consume("orders", settings=QUICK) as orders:
        (delivery,) = await take(orders, 1)
        delivery.ack()
        with pytest.raises(SettledError, match="settle each delivery exactly once"):
            delivery.reject()


async def test_requeued_message_is_redelivered(store, scripted):
    scripted.queue.extend(bodies(1))
    async with store.consume("orders", settings=QUICK) as orders:
        (delivery,) = await take(orders, 1)
        delivery.requeue()
        (again,) = await take(orders, 1)
        assert again.body == b"0"


@pytest.mark.quick
async def test_flush_waits_until_settlements_are_durable(store, scripted):
    scripted.queue.extend(bodies(1))
    scripted.durable.clear()
    async with store.consume("orders", settings=QUICK) as orders:
        (delivery,) = await take(orders, 1)
        delivery.ack()
        flushing = asyncio.ensure_future(orders.flush())
        await eventually(lambda: scripted.settled)
        assert not flushing.done()
        scripted.durable.set()
        assert await flushing


async def test_unsettled_messages_are_redelivered_after_a_lost_connection(store, scripted):
    scripted.queue.extend(bodies(3))
    async with store.consume("orders", settings=QUICK) as orders:
        found = await take(orders, 3)
        found[0].ack()
        await orders.flush()
        scripted.error = UnavailableError("crashed", reason="QUEUE_CRASHED", retry_after=0.01)
        scripted.cut.set()
        again = await take(orders, 2)
        assert [delivery.body for delivery in again] == [b"1", b"2"]
        # Settlements of deliveries from the lost connection are dropped, which the next flush reports.
        found[1].reject()
        again[0].ack()
        assert not await orders.flush()
        again[1].ack()
        assert await orders.flush()
    assert scripted.settled == [("ACK", b"0"), ("ACK", b"1"), ("ACK", b"2")]


@pytest.mark.quick
@pytest.mark.parametrize(("no_ack", "expected"), [(True, [b"1", b"2", b"end"]), (False, [*bodies(3), b"end"])])
async def test_buffered_messages_are_delivered_once_after_a_lost_connection(store, scripted, caplog, no_ack, expected):
    scripted.queue.extend(bodies(3))
    async with store.consume("orders", no_ack=no_ack, settings=QUICK) as orders:
        await take(orders, 1)
        scripted.error = UnavailableError("gone")
        scripted.cut.set()
        await eventually(lambda: len(scripted.starts) == 2 and len(scripted.consumers) == 1)
        scripted.queue.append(b"end")
        [responses] = scripted.consumers
        responses.put_nowait(pb.ConsumeResponse())  # Wakes the new stream.
        received = []
        while b"end" not in received:
            received += [each.body for each in await take(orders, 1)]
    assert received == expected
    assert (orders.interruptions, caplog.text.count("messages may have been missed")) == (no_ack, no_ack)


@pytest.mark.quick
async def test_program_can_reset_the_count_of_interruptions(store, scripted):
    scripted.queue.extend(bodies(1))
    async with store.consume("orders", no_ack=True, settings=QUICK) as orders:
        await take(orders, 1)
        scripted.error = UnavailableError("gone")
        scripted.cut.set()
        await eventually(lambda: orders.interruptions == 1)

        orders.interruptions = 0

        assert orders.interruptions == 0


async def test_slow_consumer_keeps_receiving_after_a_lost_connection(store, scripted):
    scripted.queue.extend(bodies(5))
    async with store.consume("orders", prefetch=1, settings=QUICK) as orders:
        deliveries = aiter(orders)
        await anext(deliveries)
        scripted.error = UnavailableError("gone")
        scripted.cut.set()
        await eventually(lambda: len(scripted.starts) == 2)
        # The buffer is not empty until the new stream has used all its credit.
        for _ in range(2):
            await eventually(lambda: orders._deliveries)
            (await anext(deliveries)).ack()
        assert (await asyncio.wait_for(anext(deliveries), 60)).body == b"2"


async def test_consumer_iteration_can_be_exited_and_resumed_repeatedly(store, scripted):
    scripted.queue.extend(bodies(5))
    async with store.consume("orders", prefetch=1, settings=QUICK) as orders:
        for body in bodies(5):
            (delivery,) = await asyncio.wait_for(take(orders, 1), 60)
            assert delivery.body == body
            delivery.ack()


async def test_flush_returns_false_if_the_connection_was_lost_earlier(store, scripted):
    scripted.queue.extend(bodies(1))
    scripted.durable.clear()
    async with store.consume("orders", settings=QUICK) as orders:
        (delivery,) = await take(orders, 1)
        delivery.ack()
        await eventually(lambda: scripted.settled)
        scripted.error = UnavailableError("crashed", reason="QUEUE_CRASHED", retry_after=0.01)
        scripted.cut.set()
        scripted.durable.set()
        scripted.queue.extend(bodies(1))
        (again,) = await take(orders, 1)
        again.ack()
        assert not await orders.flush()


@pytest.mark.quick
async def test_flush_returns_false_if_the_connection_is_lost_while_waiting(store, scripted):
    scripted.queue.extend(bodies(1))
    scripted.durable.clear()
    async with store.consume("orders", settings=QUICK) as orders:
        (delivery,) = await take(orders, 1)
        delivery.ack()
        flushing = asyncio.ensure_future(orders.flush())
        await eventually(lambda: scripted.settled)
        scripted.error = UnavailableError("gone")
        scripted.cut.set()
        assert not await flushing
        scripted.durable.set()


async def test_consuming_an_unknown_queue_raises_not_found(store):
    async with store.consume("gone", settings=QUICK) as gone:
        with pytest.raises(NotFoundError) as caught:
            await take(gone, 1)
    assert caught.value.resource == ("StoreQueue", "gone")


async def test_consumer_retries_until_the_store_starts(scripted):
    port = free_port()
    scripted.queue.extend(bodies(1))
    async with Store.connect(f"127.0.0.1:{port}") as store, store.consume("orders", settings=QUICK) as orders:
        waiting = asyncio.ensure_future(take(orders, 1))
        await eventually(lambda: orders._stream._retrying.failures > 1)
        async with serving(scripted, f"127.0.0.1:{port}"):
            await waiting


async def test_consumer_raises_unavailable_after_the_retry_timeout():
    settings = ConsumeSettings(backoff=BackoffSettings(0.01, 0.05), retry_timeout=0)
    async with Store.connect(f"127.0.0.1:{free_port()}") as store, store.consume("x", settings=settings) as orders:
        with pytest.raises(UnavailableError):
            await take(orders, 1)


async def test_consume_stream_ending_without_an_error_status_is_a_protocol_error(scripted):
    async def consume(requests, context):
        yield pb.ConsumeResponse(active=True)

    scripted.Consume = consume
    async with serving(scripted) as port, Store.connect(f"127.0.0.1:{port}") as store, store.consume("x") as orders:
        with pytest.raises(ProtocolError, match="without an error status"):
            await take(orders, 1)


async def test_closing_a_consumer_ends_its_iteration(store, scripted):
    async with store.consume("orders", settings=QUICK) as orders:
        waiting = asyncio.ensure_future(take(orders, 1))
        await eventually(lambda: orders.active)
        await orders.close()
        with pytest.raises(AssertionError, match="it ended after 0"):
            await waiting
