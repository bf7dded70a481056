"""Durable subscriptions, with a real Valkey."""

import asyncio
import json
import sys
from functools import partial
from pathlib import Path

import pytest

from forebay.client.conduitservice import NotFoundError, Overflow, SamplesLostError, ServiceError
from forebay.client.conduitservice import consumer as consumer_module
from forebay.client.sync import SyncConduitClient
from forebay.conduit.durable import subscription_log
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.spill import RedisTable
from integration.conduit.service.waiting import numbered, wait_for_recovery
from support.common.eventually import eventually
from support.conduit.durable_samples import by_position, peek, take
from support.conduit.server import ConduitProcess
from support.peers.valkey import run_small_valkey

URI = "/plant/press/force"
FIXTURE = Path(__file__).parents[3] / "data" / "conduit-durable-v1.json"
pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("long_redis_timeouts")]


@pytest.fixture
def outside(outside):
    """Start peers whose first write waits for the node's subscriptions, however long that takes."""
    return partial(outside, discovery_timeout=600)


@pytest.fixture
async def press(make_node, valkey):
    press = make_node(redis=valkey.url)
    await press.start()
    return press


@pytest.fixture
async def client(press, stack):
    client = await stack.enter_async_context(press.client())
    await client.create_subscription("archive", "/plant/**")
    return client


@pytest.fixture
async def publisher(press, attach):
    return await (await attach(press)).publisher(URI)


async def backlog(client):
    return (await client.subscription("archive")).samples


async def test_samples_accumulate_without_a_consumer_and_leave_when_acknowledged(client, publisher, press, outside):
    edge = await outside(press.locator)
    await edge.publisher("/plant/oven").write(numbered(1000))
    await edge.drained()
    await publisher.publish([b"local"])
    assert await backlog(client) == 1001
    async with client.consume("archive") as consumer:
        deliveries = await take(consumer, 1001)
        positions, samples = zip(*by_position(deliveries), strict=True)
        assert list(samples) == [*numbered(1000), b"local"]
        assert list(positions) == sorted(set(positions))
        assert (deliveries[0].uri, deliveries[0].peer_id) == ("/plant/oven", edge.peer_id)
        await consumer.ack(deliveries[-1])
    status = await client.subscription("archive")
    assert (status.stored, status.samples, status.payload_bytes, status.acknowledged) == (1001, 0, 0, positions[-1])


@pytest.mark.quick
async def test_unacknowledged_samples_keep_their_positions_across_consumers_and_restarts(client, publisher, press):
    await publisher.publish(numbered(10))
    async with client.consume("archive") as consumer:
        (delivery,) = await take(consumer, 10)
        await consumer.ack(delivery, 4)
    rest = by_position([delivery])[4:]
    assert await peek(client, 6) == rest
    await press.stop()
    await press.start()
    async with press.client() as again:
        assert await peek(again, 6) == rest
        status = await again.subscription("archive")
    assert (status.incarnation, status.stored, status.samples) == (delivery.incarnation, 6, 6)


async def test_positions_rise_after_a_restart_with_an_earlier_clock(client, publisher, press, monkeypatch):
    await publisher.publish([b"before"])
    async with client.consume("archive") as consumer:
        await consumer.ack(before := await anext(consumer))
        await press.stop()
        monkeypatch.setattr(subscription_log, "time", type("Clock", (), {"time_ns": staticmethod(lambda: 10**9)}))
        await press.start()
        await publisher.publish([b"after"])
        after = await anext(consumer)
    assert after.samples == [b"after"]
    assert after.position > before.position


async def test_a_consumer_that_reconnects_returns_no_sample_twice(client, publisher, press):
    await publisher.publish(numbered(5))
    async with client.consume("archive") as consumer:
        await take(consumer, 5)
        await press.stop()
        await press.start()
        await publisher.publish(numbered(5, 5))
        assert [sample for _, sample in by_position(await take(consumer, 5))] == numbered(5, 5)


@pytest.fixture
async def five_deliveries(client, publisher, monkeypatch):
    """Store the samples of `numbered(5)` singly, and let a consumer gather acknowledgements until it flushes."""
    monkeypatch.setattr(consumer_module, "GATHER_SECONDS", 600)
    for sample in numbered(5):
        await publisher.deliver([sample], durable=True)


@pytest.mark.usefixtures("five_deliveries")
async def test_gathered_acknowledgements_outlast_a_lost_connection(client, press):
    async with client.consume("archive") as consumer:
        for delivery in (await take(consumer, 5))[:3]:
            await consumer.ack(delivery)
        assert await backlog(client) == 4
        await press.stop()
        await press.start()
    assert [sample for _, sample in await peek(client, 2)] == numbered(2, 3)


@pytest.mark.usefixtures("five_deliveries")
@pytest.mark.parametrize("ending", ["stop", "close"])
async def test_blocking_consumer_returns_nothing_of_its_backlog_after_its_end(press, ending):
    def receive():
        with SyncConduitClient(press.address) as client, client.consume("archive") as consumer:
            samples = [*consumer.receive().samples, *consumer.receive().samples]
            getattr(consumer, ending)()
            return samples, list(consumer)

    assert await asyncio.to_thread(receive) == (numbered(2), [])


BLOCKING_CONSUMER = """
import multiprocessing, os, sys
from forebay.client.conduitservice import consumer
from forebay.client.sync import SyncConduitClient

consumer.GATHER_SECONDS = 600

def consume():
    archive = SyncConduitClient(sys.argv[1]).consume("archive")
    for _ in range(3):
        archive.ack(archive.receive())
    return archive

"""


@pytest.mark.usefixtures("five_deliveries")
@pytest.mark.parametrize(
    ("ending", "left"),
    [
        ("consume()", 2),
        ("multiprocessing.get_context('fork').Process(target=consume).start()", 2),
        ("consume(); os._exit(0)", 4),
        ("consume().flush(); os._exit(0)", 2),
    ],
)
async def test_only_a_crash_repeats_the_samples_of_gathered_acknowledgements(client, press, ending, left):
    async def is_free():
        return not (await client.subscription("archive")).consumed

    program = await asyncio.create_subprocess_exec(sys.executable, "-c", BLOCKING_CONSUMER + ending, press.address)
    assert await program.wait() == 0
    await eventually(is_free)
    assert [sample for _, sample in await peek(client, left)] == numbered(left, 5 - left)


async def test_a_node_with_a_new_uid_adopts_the_subscriptions_of_its_name(client, publisher, press):
    await publisher.publish([b"kept"])
    await press.stop()
    press.uids.clear()
    await press.start()
    async with press.client() as again:
        assert [sample for _, sample in await peek(again, 1)] == [b"kept"]


async def test_prefetch_limits_the_unacknowledged_samples(client, publisher):
    await publisher.publish(numbered(10))
    async with client.consume("archive", prefetch=4) as consumer:
        first = await anext(consumer)
        await consumer.ack(first, 3)
        assert (first.samples, (await anext(consumer)).samples) == (numbered(4), numbered(3, 4))


async def test_canceled_consumer_read_loses_no_samples(client, publisher):
    async with client.consume("archive") as consumer:
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(consumer.read(), 0.01)
        await publisher.publish([b"late"])
        assert (await anext(consumer)).samples == [b"late"]


async def test_full_subscription_applies_backpressure_to_its_senders(client, press, outside):
    await client.create_subscription("archive", "/plant/**", max_samples=50)
    edge = await outside(press.locator)
    await edge.publisher(URI).write(numbered(120))
    [degradation] = await eventually(press.degradations)
    assert (degradation.reason, "archive: it is full" in degradation.message) == ("SubscriptionBlocked", True)
    assert await backlog(client) <= 50
    found = []
    async with client.consume("archive") as consumer:
        async for delivery in consumer:
            found += delivery.samples
            await consumer.ack(delivery)
            if len(found) == 120:
                break
    await edge.drained()
    assert found == numbered(120)


@pytest.mark.parametrize("limit", [{"max_samples": 15}, {"max_bytes": 80}], ids=["samples", "bytes"])
async def test_dropped_samples_are_the_oldest_and_are_counted(client, publisher, press, limit):
    await client.create_subscription("archive", "/plant/**", overflow=Overflow.OVERFLOW_DROP_OLDEST, **limit)
    for first in range(0, 50, 10):
        await publisher.publish(numbered(10, first))
    retained = limit.get("max_samples", 20)
    assert [sample for _, sample in await peek(client, retained)] == numbered(retained, 50 - retained)
    assert (await client.subscription("archive")).dropped == 50 - retained
    assert (await press.metrics())["forebay_conduit_subscription_dropped_total", "archive"] == 50 - retained
    assert [each.reason for each in await press.degradations()] == ["SamplesLost"]


async def test_unreliable_samples_that_a_full_subscription_refuses_are_counted(client, press, attach):
    await client.create_subscription("archive", "/plant/**", max_samples=4)
    publisher = await (await attach(press)).publisher(URI, reliable=False)
    await publisher.publish(numbered(10))
    await publisher.drained()
    status = await client.subscription("archive")
    assert (status.samples, status.dropped) == (4, 6)
    assert "SamplesLost" in [each.reason for each in await press.degradations()]


async def test_a_consumer_skips_only_the_batch_that_is_dropped_while_it_is_read(client, publisher, monkeypatch):
    await client.create_subscription("archive", "/plant/**", max_samples=3, overflow=Overflow.OVERFLOW_DROP_OLDEST)
    for sample in numbered(3):
        await publisher.publish([sample])
    values = RedisTable.values

    async def overflow_first(table, keys):
        monkeypatch.setattr(RedisTable, "values", values)
        await publisher.publish(numbered(1, 3))
        return await values(table, keys)

    monkeypatch.setattr(RedisTable, "values", overflow_first)
    async with client.consume("archive", prefetch=1) as consumer:
        assert (await anext(consumer)).samples == numbered(1, 1)


async def test_deleting_ends_the_consumer_and_a_new_subscription_is_another_incarnation(client, publisher, valkey):
    await publisher.publish([b"old"])
    async with client.consume("archive") as consumer:
        old = await anext(consumer)
        assert await client.delete_subscription("archive") == 1
        with pytest.raises(NotFoundError):
            await consumer.read()
        assert not await valkey.command("KEYS", "*subscription*")
        assert not await publisher.matched()
        new = await client.create_subscription("archive", "/plant/**")
        with pytest.raises(ServiceError) as refused:
            await consumer.ack(old)
    assert (refused.value.reason, new.samples) == ("OTHER_INCARNATION", 0)


async def test_invalid_requests_are_refused_and_change_nothing(client, press):
    async def consume(name="archive", **options):
        async with client.consume(name, **options):
            pass

    before = await client.subscriptions()
    press.spec["limits"] = {"durableSubscriptions": 1}
    await press.applied()
    for message, call in [
        ("name is 'a:b'", lambda: client.create_subscription("a:b", URI)),
        ("invalid URI", lambda: client.create_subscription("b", "plant")),
        ("max_samples is", lambda: client.create_subscription("b", URI, max_samples=10**9)),
        (r"exists for /plant/\*\*", lambda: client.create_subscription("archive", URI)),
        ("limits.durableSubscriptions is 1", lambda: client.create_subscription("b", URI)),
        ("no subscription 'b'", lambda: client.delete_subscription("b")),
        ("no subscription 'b'", lambda: consume("b")),
        ("prefetch is", lambda: consume(prefetch=10**6)),
    ]:
        with pytest.raises(ServiceError, match=message):
            await call()
    assert await client.subscriptions() == before
    async with client.consume("archive"):
        with pytest.raises(ServiceError, match="another consumer"):
            await consume()


async def test_a_position_that_no_sample_has_cannot_be_acknowledged(client, publisher):
    await publisher.publish([b"1"])
    async with client.consume("archive") as consumer:
        delivery = await anext(consumer)
        with pytest.raises(ServiceError, match="no sample has"):
            await consumer.ack(delivery._replace(position=2**62))
    assert await backlog(client) == 1


async def test_a_node_without_a_spill_refuses_subscriptions(make_node):
    press = make_node()
    await press.start()
    async with press.client() as client:
        with pytest.raises(ServiceError, match="set spillRef"):
            await client.create_subscription("archive", URI)


async def test_senders_keep_their_samples_while_redis_is_down(client, press, outside, valkey):
    edge = await outside(press.locator)
    publisher = edge.publisher(URI)
    await publisher.write(numbered(10))
    await edge.drained()
    await valkey.stop()
    await eventually(press.degradations)
    await publisher.write(numbered(10, 10))
    draining = asyncio.ensure_future(edge.drained())
    assert not (await asyncio.wait([draining], timeout=0.5))[0]
    await valkey.start()
    await draining
    assert [sample for _, sample in await peek(client, 20)] == numbered(20)


async def test_samples_lost_by_redis_are_counted_and_the_subscription_continues(client, publisher, press, valkey):
    await publisher.publish(numbered(10))
    [(last, _)] = (await peek(client, 10))[-1:]
    await valkey.command("FLUSHALL")
    await publisher.publish([b"new"])
    [(position, sample)] = await peek(client, 1)
    assert (sample, position > last) == (b"new", True)
    assert (await client.subscription("archive")).dropped == 10
    assert [each.reason for each in await press.degradations()] == ["SpillDataLost"]


@pytest.mark.parametrize("has_unstored_samples", [False, True])
async def test_acknowledgements_are_stored_at_once_in_a_full_redis(
    press, client, publisher, valkey, stack, monkeypatch, has_unstored_samples
):
    monkeypatch.setattr("forebay.conduit.durable.table_writer.RETRY_DELAY", 3600)
    await publisher.deliver(numbered(4), durable=True)
    await valkey.command("CONFIG", "SET", "maxmemory", 1)
    if has_unstored_samples:
        stack.callback(asyncio.ensure_future(publisher.publish([b"late"])).cancel)
        await eventually(press.degradations)
    (_, _), (position, _), *rest = await peek(client, 4)
    [(_, subscription)] = press.service.node.durable
    async with asyncio.timeout(60):
        await subscription.acknowledge(position)
    [values] = await valkey.command("KEYS", "*subscription*:V")
    assert json.loads(await valkey.command("HGET", values, "state"))["acknowledged"] == position
    assert await peek(client, 2) == rest
    await valkey.command("CONFIG", "SET", "maxmemory", 0)


async def test_a_full_redis_can_be_drained(make_node, attach, stack):
    valkey = await stack.enter_async_context(run_small_valkey())
    press = make_node(redis=valkey.url)
    await press.start()
    client = await stack.enter_async_context(press.client())
    await client.create_subscription("archive", URI)
    publisher, samples = await (await attach(press)).publisher(URI), [each * 25_000 for each in numbered(120)]

    async def publish():
        for sample in samples:
            await publisher.publish([sample])

    publishing, found = asyncio.ensure_future(publish()), []
    await eventually(press.degradations)
    # Without retries, as the command line reads it.
    async with client.consume("archive", timeout=0) as consumer:
        while len(found) < len(samples):
            deliveries = await consumer.read()
            found += [sample for each in deliveries for sample in each.samples]
            await consumer.ack(deliveries[-1])
    await publishing
    assert found == samples
    assert await backlog(client) == 0


async def test_every_acknowledged_sample_survives_a_kill(tmp_path, stack, outside, valkey):
    press = ConduitProcess(tmp_path, "press", valkey.url)
    await press.start()
    stack.push_async_callback(press.kill)
    async with press.client() as client:
        await wait_for_recovery(client)
        await client.create_subscription("archive", URI)
    edge = await outside(press.locator)
    await edge.publisher(URI).write(numbered(3000))
    await edge.drained()
    await press.kill()
    await press.start()
    async with press.client() as client:
        await wait_for_recovery(client)
        assert [sample for _, sample in await peek(client, 3000)] == numbered(3000)


async def test_peers_get_no_acknowledgement_before_redis_has_the_samples(client, press, outside, attach, valkey):
    edge, other = await outside(press.locator), await outside(press.locator)
    publisher, elsewhere = edge.publisher(URI), other.publisher("/office/door")
    await (await attach(press)).subscribe("/office/door")
    await other.until(lambda: elsewhere.matched)
    await publisher.write([b"first"])
    await edge.drained()
    valkey.freeze()
    await publisher.write([b"second"])
    draining = asyncio.ensure_future(edge.drained())
    await elsewhere.write([b"not delayed"])
    await other.drained()
    assert not (await asyncio.wait([draining], timeout=0.5))[0]
    await valkey.kill()
    await eventually(press.degradations)
    assert not (await asyncio.wait([draining], timeout=0.5))[0]
    await valkey.start()
    await draining
    assert [sample for _, sample in await peek(client, await backlog(client))][-1:] == [b"second"]


async def unstored_sample(edge, valkey):
    """Write a sample that the node takes and cannot store, and return the wait for its acknowledgement."""
    publisher = edge.publisher(URI)
    await publisher.write([b"first"])
    await edge.drained()
    valkey.freeze()
    await publisher.write([b"second"])
    draining = asyncio.ensure_future(edge.drained())
    await asyncio.wait([draining], timeout=0.1)
    await valkey.kill()
    return draining


async def test_samples_that_a_stopping_node_could_not_store_are_reported_as_lost(client, press, outside, valkey):
    draining = await unstored_sample(await outside(press.locator), valkey)
    await eventually(press.degradations)
    await press.stop()
    with pytest.raises(SamplesLostError):
        await draining


async def test_a_subscription_that_may_drop_samples_does_not_wait_for_redis_to_return(client, press, outside, valkey):
    await client.create_subscription("archive", "/plant/**", overflow=Overflow.OVERFLOW_DROP_OLDEST)
    await (await unstored_sample(await outside(press.locator), valkey))


async def restore(valkey, press, change=lambda value: value, fixture=FIXTURE):
    stored = json.loads(fixture.read_text())
    for command in stored["commands"]:
        await valkey.command(*(change(each.encode("latin-1")) for each in command))
    press.uids["ConduitNode/press"] = stored["uid"]
    await press.start()
    return stored


async def test_format_version_1_restores_subscriptions_and_retained_samples(make_node, valkey, attach):
    press = make_node(redis=valkey.url)
    stored = await restore(valkey, press)
    async with press.client() as client:
        assert await peek(client, 3) == [(position, sample.encode()) for position, sample in stored["samples"]]
        status = await client.subscription("archive")
    assert (status.max_samples, status.overflow, status.dropped) == (4, pb.OVERFLOW_DROP_OLDEST, 1)
    late = await (await attach(press)).subscribe("/map", history=5)
    assert list((await anext(late)).samples) == [b"north", b"south"]


async def test_state_of_version_1_is_saved_as_version_1_1(make_node, valkey):
    press = make_node(redis=valkey.url)
    await restore(valkey, press)
    async with press.client() as client:
        await peek(client, 3)
    await press.stop()
    [values] = await valkey.command("KEYS", "*subscription*:V")
    state = json.loads(await valkey.command("HGET", values, "state"))
    assert (state["version"], state["max_samples"], state["max_stored_bytes"]) == ("1.1", 4, 0)


async def test_format_version_1_1_restores_a_packed_subscription(make_node, valkey):
    press = make_node(redis=valkey.url)
    stored = await restore(valkey, press, fixture=FIXTURE.with_name("conduit-durable-v1.1.json"))
    expected = [(position, sample.encode()) for position, sample in stored["samples"]]
    async with press.client() as client:
        assert await peek(client, len(expected)) == expected
        status = await client.subscription("archive")
    assert (status.samples, status.max_samples, status.max_stored_bytes, status.dropped) == (
        len(expected),
        0,
        50_000,
        0,
    )


async def test_subscription_in_an_unknown_format_is_untouched_and_can_be_deleted(make_node, valkey):
    press = make_node(redis=valkey.url)
    await restore(valkey, press, lambda value: value.replace(b'"version": 1', b'"version": 2'))
    [degradation] = await eventually(press.degradations)
    assert "has version 2" in degradation.message
    [values] = await valkey.command("KEYS", "*subscription*:V")
    assert b'"version": 2' in await valkey.command("HGET", values, "state")
    async with press.client() as client:
        await client.delete_subscription("archive")
        assert await client.subscriptions() == []


async def test_consumer_stop_ends_iteration_and_still_allows_acks(client, publisher):
    await publisher.publish([b"sample"])
    async with client.consume("archive") as consumer:
        async for delivery in consumer:
            asyncio.get_running_loop().call_later(0.01, consumer.stop)
            last = delivery
        assert await consumer.read() == []
        await consumer.ack(last)
    assert await backlog(client) == 0
