"""A node whose durable subscriptions are packed, and their limit in Redis."""

import asyncio

import pytest

from forebay.api.spill_threshold import SpillWatch
from forebay.runtime.config.servicer import reported_spill_usage
from support.common.eventually import eventually
from support.conduit.readings import consume, pack_node, readings

URI = "/plant/press"
pytestmark = pytest.mark.usefixtures("long_redis_timeouts")


@pytest.fixture
async def press(make_node, valkey):
    press = make_node(redis=valkey.url)
    await press.start()
    return press


@pytest.fixture
async def client(press, stack):
    return await stack.enter_async_context(press.client())


async def test_the_limit_in_redis_replaces_the_defaults_only_if_it_is_given_alone_at_creation(client):
    async def limits(name, **given):
        status = await client.create_subscription(name, URI, **given)
        return status.max_samples, status.max_bytes, status.max_stored_bytes

    assert await limits("alone", max_stored_bytes=5000) == await limits("alone") == (0, 0, 5000)
    assert await limits("alone", max_samples=7) == (7, 0, 5000)
    assert await limits("both", max_samples=7, max_stored_bytes=5000) == (7, 32 << 20, 5000)
    assert await limits("later") == (100_000, 32 << 20, 0)
    assert await limits("later", max_stored_bytes=5000) == (100_000, 32 << 20, 5000)


@pytest.mark.slow
async def test_packing_unblocks_a_subscription_at_its_limit_in_redis(press, client, attach, valkey):
    await client.create_subscription("archive", URI, max_stored_bytes=50_000)
    publisher = await (await attach(press)).publisher(URI)
    await publisher.deliver(readings(1000), durable=True)
    assert (await client.subscription("archive")).problem == "it is full"
    waiting = asyncio.ensure_future(publisher.deliver(readings(500, 1000), durable=True))
    await pack_node(press, valkey.url)
    await waiting
    status = await client.subscription("archive")
    assert status.stored_bytes < 50_000 < status.payload_bytes
    assert await consume(client, 1500) == readings(1500)


async def test_a_subscription_near_its_limit_asks_for_a_run_although_redis_has_room(press, client, attach):
    await client.create_subscription("archive", URI, max_stored_bytes=50_000)
    publisher = await (await attach(press)).publisher(URI)
    watch = SpillWatch()
    for expected in (False, True):
        await publisher.deliver(readings(400), durable=True)
        watch.observe(reported_spill_usage(await press.status()))
        assert watch.needs_room is expected


async def test_an_adopted_subscription_is_packed(press, client, attach, valkey):
    await client.create_subscription("archive", URI)
    await (await (await attach(press)).publisher(URI)).deliver(readings(500), durable=True)
    await press.stop()
    press.uids.clear()
    await press.start()
    async with press.client() as again:
        await again.create_subscription("archive", URI)
        await eventually(lambda: press.service.spill_usage().subscription_bytes)
        assert press.service.packable_bytes() == 0
        stats = await pack_node(press, valkey.url)
        assert 0 < stats.memory_after["press/subscription archive"] < stats.memory_before.total() / 5
        assert await consume(again, 500) == readings(500)
