"""Durable subscriptions with `drop-oldest` on a Redis that fills before their own limits."""

import time
from random import Random

import pytest

from forebay.conduit.durable.subscription import BUFFER_BYTES
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.spill import RedisTable, SpillUnavailableError
from forebay.spill.pump import RETRY_DELAY
from support.common.eventually import eventually
from support.conduit.readings import consume, pack_node, readings

URI = "/plant/camera"
SIZE = 10_000
BUFFERED = BUFFER_BYTES // SIZE
pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("long_redis_timeouts")]


@pytest.fixture
async def press(valkey, make_node):
    press = make_node(redis=valkey.url)
    await press.start()
    return press


@pytest.fixture
async def client(press, stack):
    client = await stack.enter_async_context(press.client())
    await client.create_subscription("archive", URI, overflow=pb.OVERFLOW_DROP_OLDEST)
    return client


@pytest.fixture
async def publish(press, client, attach):
    publisher = await (await attach(press)).publisher(URI)

    async def publish(first, end):
        for start in range(first, end, 20):
            samples = [
                (number.to_bytes(4) + Random(number).randbytes(1000)).ljust(SIZE) for number in range(start, start + 20)
            ]
            await publisher.deliver(samples, durable=True)

    return publish


async def fill(valkey):
    """Leave no room, whatever is deleted, as if a neighbor took it at once."""
    await valkey.command("CONFIG", "SET", "maxmemory", 1)


async def newest(client, end, name="archive"):
    """Consume up to the last sample, assert that all others were counted as dropped, and return the numbers."""
    numbers = []
    async with client.consume(name) as consumer:
        while end - 1 not in numbers:
            deliveries = await consumer.read()
            numbers += [int.from_bytes(sample[:4]) for each in deliveries for sample in each.samples]
            await consumer.ack(deliveries[-1])
    assert numbers[-BUFFERED // 2 :] == list(range(end)[-BUFFERED // 2 :])
    assert numbers == sorted(set(numbers))
    assert (await client.subscription(name)).dropped >= end - len(numbers)
    return numbers


async def test_subscriptions_that_share_a_full_redis_keep_their_newest_samples(client, publish, valkey):
    await valkey.command("CONFIG", "SET", "maxmemory", "8mb")
    await client.create_subscription("alarms", URI, overflow=pb.OVERFLOW_DROP_OLDEST)
    await publish(0, 1200)
    for name in ("archive", "alarms"):
        assert BUFFERED < len(await newest(client, 1200, name)) < 1200


@pytest.mark.parametrize(("end", "kept"), [(600, 600), (2000, 200 + BUFFERED - 10)])
async def test_only_what_fits_neither_in_redis_nor_in_memory_is_dropped(client, publish, valkey, end, kept):
    await publish(0, 200)
    before = (await client.subscription("archive")).stored_bytes
    await fill(valkey)
    await publish(200, end)
    assert (await client.subscription("archive")).stored_bytes <= before
    assert len(await newest(client, end)) >= kept


async def test_trickle_into_a_full_buffer_is_stored_in_batches(press, publish, attach, valkey):
    async def refusals():
        return (await valkey.command("INFO", "stats"))["total_error_replies"]

    publisher = await (await attach(press)).publisher(URI)
    await fill(valkey)
    await publish(0, BUFFERED + 20)
    began, before = time.monotonic(), await refusals()
    for _ in range(100):
        await publisher.deliver([bytes(SIZE)], durable=True)
    assert await refusals() - before < 10 + 3 * (time.monotonic() - began) / RETRY_DELAY


async def test_stopping_node_stores_the_newest_samples_in_place_of_the_oldest(press, publish, valkey):
    await publish(0, 300)
    await fill(valkey)
    await publish(300, 600)
    await press.stop()
    await press.start()
    async with press.client() as client:
        await newest(client, 600)


async def test_subscription_without_room_in_redis_keeps_the_newest_in_memory(client, publish, valkey):
    await fill(valkey)
    await publish(0, 1000)
    await valkey.command("CONFIG", "SET", "maxmemory", 0)
    await newest(client, 1000)


@pytest.mark.parametrize("event", ["packing", "lost reply"])
async def test_disturbed_replacement_is_no_loss_of_data(press, client, publish, valkey, monkeypatch, event):
    exchange = RedisTable.exchange

    async def disturbed(*arguments):
        monkeypatch.setattr(RedisTable, "exchange", exchange)
        if event == "packing":
            await pack_node(press, valkey.url)
            return await exchange(*arguments)
        await exchange(*arguments)
        raise SpillUnavailableError("a fake lost reply")

    await publish(0, 400)
    await fill(valkey)
    monkeypatch.setattr(RedisTable, "exchange", disturbed)
    await publish(400, 840)
    await eventually(lambda: RedisTable.exchange is exchange)
    await valkey.command("CONFIG", "SET", "maxmemory", 0)
    await eventually(lambda: not press.service.node.durable.get("archive").obstacle)
    numbers = await newest(client, 840)
    assert numbers == list(range((await client.subscription("archive")).dropped, 840))
    assert await press.metric("forebay_spill_losses_total") == 0


@pytest.mark.quick
async def test_replacement_of_packed_samples_is_no_loss_of_data(press, client, attach, valkey, monkeypatch):
    monkeypatch.setattr("forebay.conduit.durable.subscription.BUFFER_SAMPLES", 20)
    monkeypatch.setattr("forebay.conduit.durable.subscription.RETRY_DELAY", 0.01)
    publisher = await (await attach(press)).publisher(URI)
    subscription = press.service.node.durable.get("archive")
    for first in range(0, 200, 20):
        await publisher.deliver(readings(20, first), durable=True)
    assert not (await pack_node(press, valkey.url)).skipped
    await fill(valkey)
    for first in range(200, 240, 5):
        await publisher.deliver(readings(5, first), durable=True)
    await eventually(lambda: subscription.log.state.dropped)
    await valkey.command("CONFIG", "SET", "maxmemory", 0)
    await eventually(lambda: not subscription.obstacle)
    dropped = (await client.subscription("archive")).dropped
    kept = await consume(client, 240 - dropped)
    # There can be a gap, because a batch is dropped if it is larger than all that are stored.
    assert kept == [each for each in readings(240) if each in kept]
    assert (len(kept), kept[-5:]) == (240 - dropped, readings(5, 235))
    assert (await client.subscription("archive")).stored_bytes == 0
    assert await press.metric("forebay_spill_losses_total") == 0


@pytest.mark.parametrize(
    "limit",
    [
        {"max_samples": 100},
        {"max_bytes": 100 * SIZE},
        pytest.param({"max_stored_bytes": 100 * SIZE}, marks=pytest.mark.quick),
    ],
)
async def test_subscription_warns_before_its_limit_blocks_publishers(press, client, publish, limit):
    await client.create_subscription("archive", URI, overflow=pb.OVERFLOW_BLOCK, **limit)
    await publish(0, 60)
    assert not (await press.status()).warnings
    await publish(60, 80)
    status = await press.status()
    assert ([each.reason for each in status.warnings], list(status.degradations)) == (["SubscriptionFilling"], [])
    assert f"archive has used 80% of {min(limit)}" in status.warnings[0].message
    await client.create_subscription("archive", URI, **{name: 2 * value for name, value in limit.items()})
    assert not (await press.status()).warnings
