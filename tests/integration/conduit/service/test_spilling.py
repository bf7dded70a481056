"""Spilled samples are delivered in order and exactly once."""

import asyncio
from contextlib import asynccontextmanager

import pytest

from forebay.conduit.spilling.owners import SpoolOwner
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.protocols.conduit.reliability.settings import ConduitSettings
from forebay.spill import Kind, Spill, SpillSettings
from integration.conduit.service.waiting import collect, numbered, wait_for_declaration
from support.common.eventually import eventually
from support.common.harness import NAMESPACE
from support.spill.damage import on_keys

pytestmark = pytest.mark.slow
URI = "/plant/press/force"
SMALL = [{"window": {"samples": 8}}]
EDGE = {"queue_samples": 4, "conduits": (ConduitSettings(window_samples=8),)}


@pytest.fixture
async def spilling(make_node, outside, valkey):
    """Start a service with a Spill, and an edge node with a small subscription queue."""
    press = make_node(redis=valkey.url, conduits=SMALL)
    # With `everysec`, a killed server may lose its most recent writes.
    press.spill["durability"] = "always"
    await press.start()
    edge = await outside(press.locator, **EDGE)
    subscription = edge.subscribe(URI)
    await wait_for_declaration(press, pb.DECLARATION_KIND_SUBSCRIBER, URI)
    return press, subscription


async def spilled_count(press):
    async with press.client() as client:
        return (await client.node()).spilled


async def test_samples_beyond_the_window_are_spilled_and_delivered_in_order(spilling, attach):
    press, subscription = spilling
    publisher = await (await attach(press)).publisher(URI, congestion=pb.CONGESTION_SPILL)
    outcomes = [await publisher.publish(numbered(100, first)) for first in range(0, 2000, 100)]
    assert sum(outcome.accepted for outcome in outcomes) == 2000
    assert sum(outcome.spilled for outcome in outcomes) > 1900
    assert await eventually(lambda: spilled_count(press))
    await eventually(press.service.packable_bytes)
    collecting = asyncio.ensure_future(collect(subscription, 3000))
    for first in range(2000, 3000, 100):
        assert (await publisher.publish(numbered(100, first))).accepted == 100
    assert await collecting == numbered(3000)
    await eventually(lambda: empty(press))


async def test_samples_that_a_full_redis_refuses_do_not_overtake_the_spilled_ones(spilling, attach, valkey):
    press, subscription = spilling
    publisher = await (await attach(press)).publisher(URI, congestion=pb.CONGESTION_SPILL)
    await publisher.publish(numbered(300))
    await eventually(press.service.packable_bytes)
    await valkey.command("CONFIG", "SET", "maxmemory", 1)
    publishing = asyncio.ensure_future(publisher.publish(numbered(300, 300)))
    await eventually(press.degradations)
    received = await collect(subscription, 200)
    await valkey.command("CONFIG", "SET", "maxmemory", 0)
    assert received + await collect(subscription, 600 - len(received)) == numbered(600)
    await publishing


async def test_pull_subscriber_gets_new_samples_while_the_backlog_waits_for_a_push_subscriber(
    spilling, make_node, attach, outside
):
    press, subscription = spilling
    viewer = make_node("viewer", peers=[press.locator])
    await viewer.start()
    publisher = await (await attach(press)).publisher(URI, congestion=pb.CONGESTION_SPILL)
    await publisher.publish(numbered(300))
    subscription.close()
    await eventually(lambda: is_unmatched(publisher))
    pulling = await (await attach(viewer)).subscribe(URI, mode=pb.SUBSCRIPTION_MODE_PULL)
    await eventually(publisher.matched)
    assert (await publisher.publish([b"latest"])).spilled == 1
    await pulling.pull()
    assert await collect(pulling, 1) == [b"latest"]
    successor, received = (await outside(press.locator)).subscribe(URI), []
    while b"latest" not in received:
        received += await collect(successor, 1)
    assert received[-251:] == [*numbered(250, 50), b"latest"]


async def is_unmatched(publisher):
    return not await publisher.matched()


async def empty(press):
    return not await spilled_count(press)


async def test_spilled_samples_are_delivered_after_their_publisher_closes(spilling, attach):
    press, subscription = spilling
    attached = await attach(press)
    publisher = await attached.publisher(URI, congestion=pb.CONGESTION_SPILL)
    assert (await publisher.publish(numbered(500))).accepted == 500
    await publisher.close()
    assert await collect(subscription, 500) == numbered(500)
    manager = press.service.node.spill_manager
    await eventually(lambda: not manager._spill_queues)
    assert await manager._spill.owners() == []


async def test_spilled_samples_are_delivered_after_a_service_restart(make_node, outside, attach, valkey):
    press = make_node(redis=valkey.url, conduits=SMALL)
    await press.start()
    edge = await outside(press.locator, **EDGE)
    subscription = edge.subscribe(URI)
    await wait_for_declaration(press, pb.DECLARATION_KIND_SUBSCRIBER, URI)
    publisher = await (await attach(press)).publisher(URI, congestion=pb.CONGESTION_SPILL)
    assert (await publisher.publish(numbered(500))).accepted == 500
    await eventually(lambda: spilled_count(press))
    found, hurried = [], asyncio.Event()

    async def read_slowly():
        async for delivery in subscription:
            found.extend(delivery.payloads)
            if not hurried.is_set():
                await asyncio.sleep(0.02)

    reading = asyncio.ensure_future(read_slowly())
    await press.stop()
    assert len(found) < 500
    hurried.set()
    await press.start()
    await eventually(lambda: len(found) >= 500, within=90)
    assert found == numbered(500)
    manager = press.service.node.spill_manager
    # The publisher itself is declared again by its client.
    await eventually(lambda: not any(spill_queue.retiring for spill_queue in manager._spill_queues.values()))
    reading.cancel()


async def test_publishers_block_while_the_spill_is_unavailable(spilling, attach, valkey):
    press, subscription = spilling
    publisher = await (await attach(press)).publisher(URI, congestion=pb.CONGESTION_SPILL)
    await publisher.publish(numbered(100))
    await valkey.kill()
    publishing = asyncio.ensure_future(publisher.publish(numbered(100, 100)))
    [degradation] = await eventually(press.degradations)
    assert (degradation.reason, degradation.kind, degradation.name) == ("SpillUnavailable", "Spill", "spill")
    assert "publishers that spill are blocked" in degradation.message
    assert not publishing.done()
    await valkey.start()
    assert (await publishing).accepted == 100
    found = await collect(subscription, 200)
    assert found[-100:] == numbered(100, 100)
    await eventually(lambda: healthy(press))


async def healthy(press):
    return not await press.degradations()


async def test_batch_with_a_deadline_is_accepted_after_a_spill_outage(spilling, attach, valkey):
    press, _ = spilling
    publisher = await (await attach(press)).publisher(URI, congestion=pb.CONGESTION_SPILL, deadline=0.5)
    await publisher.publish(numbered(100))
    await valkey.kill()
    waiting_batch = await publisher.send(numbered(100, 100))
    await eventually(press.degradations)
    assert not waiting_batch.done()
    await valkey.start()
    assert (await waiting_batch).accepted == 100


async def test_spill_can_be_added_at_runtime_but_changing_its_url_needs_a_restart(make_node, attach, valkey):
    press = make_node()
    await press.start()
    press.spill["url"], press.spec["spillRef"] = valkey.url, {"name": "spill"}
    await press.applied()
    await (await attach(press)).publisher(URI, congestion=pb.CONGESTION_SPILL)
    press.spill["url"] = "redis://127.0.0.1:1"
    results = await press.apply()
    [violation] = results["Spill/spill"].violations
    assert "the URL changed: restart the service" in violation.description
    assert results["ConduitNode/press"].applied


@asynccontextmanager
async def earlier_node(valkey, uid, conduit=0):
    """Hold the lease of a spool with 20 samples, as an earlier node named `press` does."""
    spill = Spill(SpillSettings(valkey.url), "conduitnode", uid, f"{NAMESPACE}/press")
    try:
        await spill.ready()
        spool = spill.spool(str(SpoolOwner("0", URI, conduit).with_nonce()))
        await spool.load()
        await spool.append(Kind.BACKLOG, numbered(20))
        yield spool
        await spool.release()
    finally:
        await spill.close()


async def with_leftovers(make_node, valkey, conduit=0):
    press = make_node(redis=valkey.url)
    async with earlier_node(valkey, press.uids["ConduitNode/press"], conduit):
        pass
    await press.start()
    return press


async def degraded(press, reason):
    return [each for each in await press.degradations() if each.reason == reason]


async def test_a_new_uid_delivers_the_samples_of_its_predecessor_once_the_lease_is_free(make_node, outside, valkey):
    press = make_node(redis=valkey.url)
    async with earlier_node(valkey, "old-uid") as spool:
        await press.start()
        subscription = (await outside(press.locator)).subscribe(URI)
        await wait_for_declaration(press, pb.DECLARATION_KIND_SUBSCRIBER, URI)
        await spool.append(Kind.BACKLOG, numbered(5, 20))
    assert await collect(subscription, 25) == numbered(25)

    async def purged():
        return not await valkey.command("KEYS", "*old-uid*:meta")

    await eventually(purged)


async def test_spill_data_loss_is_reported_without_subscribers_and_the_rest_delivered(make_node, outside, valkey):
    press = await with_leftovers(make_node, valkey)
    await eventually(lambda: spilled_count(press))
    await on_keys(valkey, "*:B:1", "XTRIM", "MAXLEN", 5)
    await press.service.node.spill_manager._spill.verify()
    await eventually(lambda: degraded(press, "SpillDataLost"))
    assert await press.metric("forebay_spill_lost_entries_total") == 15
    assert await collect((await outside(press.locator)).subscribe(URI), 5) == numbered(5, 15)


@pytest.mark.quick
async def test_samples_of_a_conduit_that_is_no_longer_configured_are_retained(make_node, valkey):
    press = await with_leftovers(make_node, valkey, conduit=3)
    await eventually(lambda: degraded(press, "SpoolDetached"))
    assert await valkey.command("KEYS", "*:B:1")


async def test_samples_whose_publisher_was_withdrawn_are_delivered_after_a_restart(make_node, outside, valkey):
    press = await with_leftovers(make_node, valkey)
    await eventually(lambda: spilled_count(press))
    manager = press.service.node.spill_manager
    # The core does this when the resource is refused.
    [spill_queue] = manager._spill_queues.values()
    spill_queue.handle.forget()
    manager.wake()
    await eventually(lambda: degraded(press, "SpoolDetached"))
    await press.stop()
    await press.start()
    assert await collect((await outside(press.locator)).subscribe(URI), 20) == numbered(20)
