"""By default, a durable subscription confirms only samples that are on Redis' disk."""

import asyncio

import pytest

from forebay.conduit.durable import subscription as subscription_module
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from integration.spill.conftest import any_server  # noqa: F401 a fixture
from support.common.eventually import eventually
from support.peers.valkey import run_valkey
from support.spill.acl import documented_user
from support.spill.observed_disk import ObservedDisk

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("long_redis_timeouts")]

URI = "/plant/press/force"


@pytest.fixture
def disk(tmp_path, monkeypatch):
    observed = ObservedDisk(tmp_path)
    for name, value in observed.environment.items():
        monkeypatch.setenv(name, value)
    return observed


@pytest.fixture
async def valkey(disk):
    async with run_valkey("--appendfsync", "everysec") as server:
        yield server


@pytest.fixture
def start(valkey, make_node, stack, attach):
    """Return a function that starts a node with a subscription, and returns it with a client and a publisher."""

    async def start(url=valkey.url, overflow=None, **spill):
        press = make_node(redis=url)
        press.keys = {"url": url}
        press.spill = {"urlFrom": {"secretRef": {"name": "keys", "key": "url"}}, **spill}
        await press.start()
        client = await stack.enter_async_context(press.client())
        await client.create_subscription("archive", URI, overflow=overflow)
        publisher = await (await attach(press)).publisher(URI, congestion=pb.CONGESTION_BLOCK, deadline=0)
        return press, client, publisher

    return start


async def next_samples(consumer):
    deliveries = await consumer.read()
    await consumer.ack(deliveries[-1])
    return [sample for delivery in deliveries for sample in delivery.samples]


@pytest.mark.usefixtures("any_server")
async def test_confirmed_samples_are_on_the_disk_of_a_server_that_syncs_once_a_second(valkey, disk, start, outside):
    press, _, publisher = await start(await documented_user(valkey, "service"))
    device = (await outside(press.locator)).publisher(URI)
    for number, sender in enumerate([publisher, device] * 2):
        sample = b"confirmed sample %d" % number
        await sender.deliver([sample], durable=True)
        assert sample in disk.synced(valkey.directory)
    await publisher.publish([b"drained sample"])
    await publisher.drained()
    assert b"drained sample" in disk.synced(valkey.directory)


@pytest.mark.usefixtures("any_server")
async def test_only_the_confirmation_waits_for_the_disk(disk, start):
    _, client, publisher = await start()
    async with client.consume("archive") as consumer:
        with disk.stalled():
            delivering = asyncio.create_task(publisher.deliver([b"durable"], durable=True))
            assert await next_samples(consumer) == [b"durable"]
            await publisher.publish([b"plain"])
            assert await next_samples(consumer) == [b"plain"]
            assert not delivering.done()
        assert await delivering == 1


async def test_device_keeps_sending_while_its_samples_wait_for_the_disk(disk, start, outside):
    press, _, _ = await start()
    device = (await outside(press.locator)).publisher(URI)
    await device.deliver([b"first"], durable=True)
    with disk.stalled():
        for _ in range(50):
            await device.write([bytes(100)] * 100)
        delivering = asyncio.create_task(device.deliver([b"last"], durable=True))
        await eventually(lambda: press.service.node.durable.get("archive").log.samples >= 5001)
        assert not delivering.done()
    assert await delivering == 1


@pytest.mark.usefixtures("any_server")
async def test_samples_that_redis_loses_before_their_confirmation_are_stored_again(valkey, disk, start):
    press, client, publisher = await start()
    await publisher.deliver([b"first"], durable=True)
    with disk.stalled():
        delivering = asyncio.create_task(publisher.deliver([b"second", b"third"], durable=True))
        await eventually(lambda: press.service.node.durable.get("archive").log.samples == 3)
        await valkey.kill()
    disk.lose_unsynced(valkey.directory)
    assert b"second" not in disk.synced(valkey.directory)
    await valkey.start()
    await delivering
    assert b"second" in disk.synced(valkey.directory)
    status = await client.subscription("archive")
    assert (status.samples, status.dropped) == (3, 0)
    async with client.consume("archive") as consumer:
        assert await next_samples(consumer) == [b"first", b"second", b"third"]


async def test_samples_that_survive_a_restart_of_redis_are_not_stored_again(valkey, disk, start):
    _, client, publisher = await start()
    await publisher.deliver([b"first"], durable=True)
    with disk.stalled():
        delivering = asyncio.create_task(publisher.deliver([b"second"], durable=True))
        (file,) = valkey.directory.rglob("*.incr.aof")
        await eventually(lambda: b"second" in file.read_bytes())
        await valkey.kill()
    await valkey.start()
    await delivering
    assert b"second" in disk.synced(valkey.directory)
    assert (await client.subscription("archive")).samples == 2


async def test_stalled_disk_limits_the_samples_in_memory(disk, start, monkeypatch):
    monkeypatch.setattr(subscription_module, "UNSYNCED_BYTES", 1)
    _, client, publisher = await start()
    with disk.stalled():
        await publisher.publish([b"first"])
        delivering = asyncio.create_task(publisher.deliver([b"second"], durable=True))
        await eventually(lambda: publisher._counter.accepted == 2)
        await client.create_subscription("archive", URI)  # Waits for a write.
        assert (await client.subscription("archive")).samples == 1
    await delivering
    assert (await client.subscription("archive")).samples == 2


async def test_outage_during_the_wait_does_not_delay_the_publisher_of_a_dropping_subscription(valkey, disk, start):
    press, _, publisher = await start(overflow=pb.OVERFLOW_DROP_OLDEST)
    with disk.stalled():
        delivering = asyncio.create_task(publisher.deliver([b"sample"], durable=True))
        await eventually(lambda: press.service.node.durable.get("archive").log.samples)
        await valkey.kill()
        assert await delivering == 1


async def test_stated_everysec_waits_for_no_sync_until_it_is_removed(valkey, disk, start):
    press, _, publisher = await start(durability="everysec")
    with disk.stalled():
        await publisher.deliver([b"quick sample"], durable=True)
        assert b"quick sample" not in disk.synced(valkey.directory)
    del press.spill["durability"]
    await press.apply()
    await publisher.deliver([b"safe sample"], durable=True)
    assert b"safe sample" in disk.synced(valkey.directory)


@pytest.mark.parametrize("calls", [20, 200])
@pytest.mark.parametrize("spill", [{}, {"durability": "always"}], ids=["default", "always"])
async def test_concurrent_calls_share_syncs(valkey, disk, start, spill, calls):
    await valkey.command("CONFIG", "SET", "appendfsync", "always")
    _, client, publisher = await start(**spill)
    before = disk.syncs
    with disk.stalled():
        delivering = asyncio.gather(*(publisher.deliver([b"%d" % each], durable=True) for each in range(calls)))
        await eventually(lambda: publisher._counter.accepted == calls)
    await delivering
    assert disk.syncs - before < calls / 2
    assert (await client.subscription("archive")).samples == calls
