"""Transient and persistent resources of a service."""

import pytest

from forebay.client.conduitservice import Durability
from integration.conduit.service.waiting import collect, numbered
from support.common.eventually import eventually

PERSISTENT = [{"uri": "/maps/**", "durability": "persistent"}]
pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("long_redis_timeouts")]


async def publish_once(press, uri, samples):
    async with press.client() as client, client.attach() as attachment:
        await (await attachment.publisher(uri)).publish(samples)


async def test_persistent_samples_survive_their_publisher_and_a_restart(make_node, valkey, outside, attach):
    press = make_node(redis=valkey.url, resources=PERSISTENT, limits={"retainedSamples": 3})
    await press.start()
    await publish_once(press, "/maps/floor", numbered(10))
    await press.stop()
    await press.start()
    late = await outside(press.locator)
    assert await collect(late.subscribe("/maps/*", history=5), 3) == numbered(3, 7)
    assert await collect(await (await attach(press)).subscribe("/maps/floor", history=1), 1) == numbered(1, 9)
    assert not await press.degradations()


async def test_declaring_a_resource_volatile_deletes_its_samples(make_node, valkey, attach):
    press = make_node(redis=valkey.url, resources=PERSISTENT)
    await press.start()
    await publish_once(press, "/maps/floor", [b"old"])
    assert await valkey.command("KEYS", "*retained*:V")
    await (await attach(press)).resource("/maps/floor", durability=Durability.DURABILITY_VOLATILE)

    async def deleted():
        return not await valkey.command("KEYS", "*retained*:V")

    await eventually(deleted)
    assert await press.metric("forebay_conduit_retained_bytes") == 0


async def test_without_a_spill_persistent_samples_stay_in_memory_and_the_status_says_so(make_node, outside):
    press = make_node(resources=PERSISTENT)
    await press.start()
    await publish_once(press, "/maps/floor", [b"map"])
    assert await collect((await outside(press.locator)).subscribe("/maps/floor", history=1), 1) == [b"map"]
    assert [each.reason for each in await press.degradations()] == ["NotPersistent"]


async def test_evicting_retained_samples_is_counted_and_degrades_the_node(make_node, valkey):
    press = make_node(redis=valkey.url, resources=PERSISTENT, limits={"retained": "1MiB"})
    await press.start()
    for name in "ab":
        await publish_once(press, f"/maps/{name}", [bytes(600_000)])
    assert await press.metric("forebay_conduit_retained_evicted_total") == 1
    [degradation] = await press.degradations()
    assert (degradation.reason, "/maps/a" in degradation.message) == ("SamplesLost", True)


async def test_a_refused_volatile_definition_in_the_configuration_deletes_nothing(make_node, outside):
    floor = {"uri": "/maps/floor", "id": 5, "durability": "volatile"}
    press = make_node(resources=PERSISTENT)
    await press.start()
    await publish_once(press, "/maps/floor", [b"map"])
    peer = await outside(press.locator)
    await peer.until(lambda: peer.peers)
    await peer.resource("/other", rid=5)
    press.spec["resources"] = [*PERSISTENT, floor]
    await press.apply()
    assert await press.metric("forebay_conduit_retained_bytes") == 3
    press.spec["resources"] = [*PERSISTENT, floor | {"id": 6}]
    await press.applied()

    async def deleted():
        return await press.metric("forebay_conduit_retained_bytes") == 0

    await eventually(deleted)
