"""The consumer of a durable subscription acknowledges no more samples than it is told to, and forgets none."""

import asyncio
from contextlib import suppress
from functools import partial
from unittest.mock import AsyncMock

import pytest

from forebay.client.conduitservice import ConduitClient, ServiceError
from forebay.client.conduitservice import consumer as module
from forebay.client.conduitservice.consumer import Consumer, DurableDelivery
from forebay.common.grpc.cancellation import failed
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from support.common.eventually import eventually

DELIVERY = DurableDelivery("first", 10, b"peer", 1, "/press", [b"a", b"b", b"c"])


@pytest.mark.parametrize(("count", "position"), [(0, 9), (2, 11), (None, 12)])
async def test_acknowledgement_ends_at_the_counted_sample(count, position):
    stub = AsyncMock()
    await Consumer(stub, "archive").ack(DELIVERY, count)
    (request,) = stub.Acknowledge.call_args.args
    assert request.position == position
    assert request.incarnation == "first"


async def test_count_beyond_the_delivery_acknowledges_nothing():
    stub = AsyncMock()
    with pytest.raises(ValueError, match="count is 4"):
        await Consumer(stub, "archive").ack(DELIVERY, 4)
    stub.Acknowledge.assert_not_called()


class FakeNode:
    """The stub and the Consume call of a subscription with five deliveries, at the positions 1 to 5."""

    def __init__(self):
        self.responses = asyncio.Queue()
        self.acknowledged = []
        self.failures = []
        self.answers = asyncio.Event()
        self.answers.set()
        self.read = self.responses.get
        self.cancel = partial(self.acknowledged.append, "closed")
        self.send("first")

    def send(self, incarnation):
        deliveries = [pb.Delivery(position=position, samples=[b"a"]) for position in range(1, 6)]
        self.responses.put_nowait(pb.ConsumeResponse(incarnation=incarnation, deliveries=deliveries))

    def Consume(self, _request):  # noqa: N802
        return self

    async def Acknowledge(self, request, **_):  # noqa: N802
        await self.answers.wait()
        if self.failures:
            raise self.failures.pop()
        self.acknowledged.append(request.position)


@pytest.fixture
def node(monkeypatch):
    monkeypatch.setattr(module, "GATHER_SECONDS", 600)
    return FakeNode()


async def acknowledge(consumer, count):
    """Read all deliveries, acknowledge the first ones singly, and return the others."""
    deliveries = await consumer.read()
    for delivery in deliveries[:count]:
        await consumer.ack(delivery)
    return deliveries[count:]


async def test_only_the_first_and_the_last_acknowledgement_of_a_backlog_wait(node):
    async with Consumer(node, "archive") as consumer:
        await acknowledge(consumer, 5)
        assert node.acknowledged == [1, 5]
    assert node.acknowledged == [1, 5, "closed"]


async def test_every_acknowledgement_of_a_slow_handler_waits(node, monkeypatch):
    monkeypatch.setattr(module, "GATHER_SECONDS", 0)
    async with Consumer(node, "archive") as consumer:
        await acknowledge(consumer, 3)
        assert node.acknowledged == [1, 2, 3]


async def test_flush_sends_the_highest_gathered_position_once(node):
    async with Consumer(node, "archive") as consumer:
        second, third, *_ = await acknowledge(consumer, 1)
        await consumer.ack(third)
        await consumer.ack(second)
        await consumer.flush()
        await consumer.flush()
        assert node.acknowledged == [1, 3]


async def test_repeated_acknowledgement_does_not_make_later_ones_unconfirmed(node, monkeypatch):
    async with Consumer(node, "archive") as consumer:
        first, second, *_, last = await consumer.read()
        await consumer.ack(first)
        await consumer.ack(second)
        monkeypatch.setattr(module, "GATHER_SECONDS", 0)
        await consumer.ack(last)
        await consumer.ack(first)
    assert node.acknowledged == [1, 5, 1, "closed"]


async def test_gathered_acknowledgements_are_sent_while_the_program_is_idle(node, monkeypatch):
    monkeypatch.setattr(module, "GATHER_SECONDS", 0.01)
    async with Consumer(node, "archive") as consumer:
        deliveries = await consumer.read()
        for first, second in (deliveries[:2], deliveries[2:4]):
            await consumer.ack(first)
            await consumer.ack(second)
            await eventually(lambda second=second: node.acknowledged[-1] == second.position)


@pytest.mark.parametrize("ending", [None, KeyError, asyncio.CancelledError])
async def test_gathered_acknowledgements_are_sent_before_the_next_consumer_can_start(node, ending, caplog):
    tasks = asyncio.all_tasks()
    with suppress(KeyError, asyncio.CancelledError):
        async with Consumer(node, "archive") as consumer:
            await acknowledge(consumer, 3)
            if ending:
                raise ending
    assert node.acknowledged == [1, 3, "closed"]
    assert asyncio.all_tasks() == tasks
    assert not caplog.records


async def test_acknowledgement_after_closing_waits(node):
    async with Consumer(node, "archive") as consumer:
        second, third, *_ = await acknowledge(consumer, 1)
    await consumer.ack(second)
    await consumer.ack(third)
    assert node.acknowledged == [1, "closed", 2, 3]


async def test_cancelled_flush_forgets_no_acknowledgement(node):
    async with Consumer(node, "archive") as consumer:
        await acknowledge(consumer, 3)
        node.answers.clear()
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(consumer.flush(), 0.001)
        node.answers.set()
    assert node.acknowledged == [1, 3, "closed"]


async def test_failed_flush_raises_and_forgets_no_acknowledgement(node):
    async with Consumer(node, "archive", timeout=0) as consumer:
        await acknowledge(consumer, 3)
        node.failures.append(failed("the connection was lost"))
        with pytest.raises(ServiceError, match="connection was lost"):
            await consumer.flush()
    assert node.acknowledged == [1, 3, "closed"]


async def test_closing_gives_up_on_a_silent_node_and_warns(node, monkeypatch, caplog):
    monkeypatch.setattr(module, "HANDOVER_SECONDS", 0.001)
    async with Consumer(node, "archive") as consumer:
        await acknowledge(consumer, 3)
        node.answers.clear()
    assert node.acknowledged == [1, "closed"]
    assert "may be delivered again: subscription='archive'" in caplog.text


async def test_closing_names_the_error_that_kept_acknowledgements_from_the_node(node, caplog):
    async with Consumer(node, "archive", timeout=0) as consumer:
        await acknowledge(consumer, 3)
        node.failures.append(failed("the connection was lost"))
    assert "the connection was lost" in caplog.text


async def test_client_that_closes_before_its_consumer_sends_the_acknowledgements_and_ends_the_gathering(node):
    client = ConduitClient(AsyncMock())
    client._stub, client._pods = lambda: node, AsyncMock(__bool__=lambda _: False)
    async with client.consume("archive") as consumer:
        fourth, _ = await acknowledge(consumer, 3)
        await client.close()
        assert node.acknowledged == [1, 3]
        await consumer.ack(fourth)
        assert node.acknowledged == [1, 3, 4]


@pytest.mark.parametrize("reads_first", [False, True])
async def test_acknowledgements_are_not_held_back_while_the_consumer_waits_for_the_node(node, reads_first):
    """At its prefetch limit, the node sends nothing until it gets them."""
    async with Consumer(node, "archive") as consumer:
        second, *_ = await acknowledge(consumer, 1)
        reading = asyncio.ensure_future(consumer.read())
        if reads_first:
            await asyncio.sleep(0)
        await consumer.ack(second)
        await eventually(lambda: node.acknowledged == [1, 2])
        node.send("second")
        for delivery in (await reading)[:3]:
            await consumer.ack(delivery)
            await asyncio.sleep(0)
        assert node.acknowledged == [1, 2]


async def test_positions_of_a_deleted_subscription_do_not_apply_to_the_new_one(node):
    async with Consumer(node, "archive", timeout=0) as consumer:
        old, _ = await acknowledge(consumer, 3)
        node.failures.append(failed("the subscription was created again"))
        node.send("second")
        await acknowledge(consumer, 2)
        await consumer.ack(old)  # A real node refuses it.
    assert node.acknowledged == [1, 4, 2, "closed"]


async def test_iteration_returns_each_delivery_once_and_none_after_its_end(node):
    async with Consumer(node, "archive") as consumer:
        node.send("second")
        assert [(await anext(consumer)).position for _ in range(7)] == [1, 2, 3, 4, 5, 1, 2]
    assert [delivery async for delivery in consumer] == []
    async with Consumer(FakeNode(), "archive") as consumer:
        consumer.stop()
        assert [delivery async for delivery in consumer] == []
