"""The largest source of a queue gives way first, also while a consumer takes messages from it."""

import pytest

from support.store.broker import BrokerHarness
from support.store.hub import REQUEUE, RecordingConsumer

QUEUE = "mixed"
FLOOD = [b"f%d" % number for number in range(6)]


@pytest.fixture
async def core():
    core = BrokerHarness()
    await core.open()
    await core.declare(QUEUE)
    yield core
    await core.close()


async def shed(core, size):
    """The first letter of a body names its source."""
    await core.hub.queue(QUEUE).shed(lambda: size, lambda message: message.body[:1].decode())
    await core.hub.flush()


async def test_messages_consumed_behind_the_first_do_not_count_towards_their_source(core):
    await core.publish(QUEUE, b"first", *[b"job".ljust(1000)] * 10, exchange="")
    await shed(core, 0)
    consumer = RecordingConsumer(core.hub, QUEUE, credit=11)
    await consumer.deliveries(11)
    consumer.settle(2, 10)
    consumer.close()
    await core.publish(QUEUE, b"job", *FLOOD, exchange="")
    await shed(core, 1)
    assert await core.contents(QUEUE) == [b"job", *FLOOD]


async def test_small_source_does_not_give_way_for_messages_that_a_consumer_holds(core):
    await core.publish(QUEUE, b"job", *FLOOD, exchange="")
    consumer = RecordingConsumer(core.hub, QUEUE, credit=2)
    await consumer.deliveries(2)
    consumer.settle(1, 1, REQUEUE)
    await core.until(lambda: core.status(QUEUE).ready == len(FLOOD))
    for _ in range(2):
        await shed(core, 1)
    assert await core.contents(QUEUE) == [b"job", FLOOD[0], *FLOOD[2:]]
