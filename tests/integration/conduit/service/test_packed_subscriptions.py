"""A node whose durable subscriptions are packed, and their limit in Redis."""

import asyncio

import pytest

from forebay.api.jobs.spill_threshold import SpillWatch
from forebay.common.errors import InvalidArgumentError
from forebay.runtime.config.servicer import reported_spill_usage
from support.common.eventually import eventually
from support.conduit.readings import consume, pack_node, readings

URI = "/plant/press"
pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("long_redis_timeouts")]


@pytest.fixture
async def press(make_node, valkey):
    press = make_node(redis=valkey.url)
    await press.start()
    return press


@pytest.fixture
async def client(press, stack):
    return await stack.enter_async_context(press.client())


@pytest.fixture
def limits(client):
    async def create(name, **given):
        status = await client.create_subscription(name, URI, **given)
        return status.max_samples, status.max_bytes, status.max_stored_bytes

    return create


async def test_new_subscription_without_a_limit_in_bytes_gets_one_in_redis(limits):
    assert await limits("plain") == (0, 0, 64 << 20)
    assert await limits("counted", max_samples=7) == (7, 0, 64 << 20)
    assert await limits("payloads", max_bytes=1 << 30) == await limits("payloads") == (0, 1 << 30, 0)
    assert await limits("stored", max_stored_bytes=5000) == await limits("stored") == (0, 0, 5000)
    assert await limits("stored", max_samples=7) == (7, 0, 5000)


async def test_removing_a_limit_unblocks_the_publisher(press, client, attach, limits):
    await limits("archive", max_samples=2, max_bytes=1000)
    publisher = await (await attach(press)).publisher(URI, deadline=0)
    delivering = asyncio.create_task(publisher.deliver(readings(100), durable=True))
    await eventually(lambda: press.service.node.durable.get("archive").full)
    assert await limits("archive", remove_limits=["max_samples"]) == (0, 1000, 0)
    assert await limits("archive", remove_limits=["max_bytes"], max_stored_bytes=1 << 20) == (0, 0, 1 << 20)
    await delivering
    assert (await client.subscription("archive")).samples == 100
    assert await limits("archive", remove_limits=["max_stored_bytes"]) == await limits("archive") == (0, 0, 0)


@pytest.mark.parametrize(
    ("given", "message"),
    [
        ({"remove_limits": ["samples"]}, "remove_limits contains 'samples': use max_samples, max_bytes, max_stored"),
        ({"remove_limits": ["max_bytes"], "max_bytes": 5}, "max_bytes is 5, but remove_limits contains it"),
    ],
)
async def test_unclear_removal_is_refused(client, limits, given, message):
    with pytest.raises(InvalidArgumentError, match=message):
        await limits("archive", **given)
    assert not await client.subscriptions()


async def test_default_subscription_is_not_limited_by_count(press, client, attach):
    await client.create_subscription("archive", URI)
    publisher = await (await attach(press)).publisher(URI)
    for _ in range(11):
        await publisher.deliver([b"reading"] * 10_000, durable=True)
    assert (await client.subscription("archive")).samples == 110_000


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
