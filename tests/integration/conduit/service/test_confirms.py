"""A node confirms or acknowledges nothing that has to be in Redis before it is there."""

import asyncio
from functools import partial

import pytest

from forebay.client.conduitservice import ServiceError
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.spill import SpillUnavailableError
from forebay.spill.lease import LeaseHolder
from forebay.spill.redis.session import Channel
from integration.conduit.service.waiting import numbered, wait_for_declaration
from support.common.eventually import eventually

pytestmark = pytest.mark.usefixtures("long_redis_timeouts")

URI, PERSISTENT_URI, OTHER_URI = "/plant/press/force", "/maps/floor", "/office/door"
SAMPLE = b"the sample that must be stored"
WINDOW = 8
FAILURES = "stalled", "unreachable", "full"


class FaultyRedis:
    """Makes the writes to a real server fail, from `fail` until `repair`."""

    def __init__(self, valkey):
        self.attempts = 0
        self._valkey = valkey
        self._failure = None
        self._turns = asyncio.Semaphore(0)

    async def fail(self, failure):
        if failure == "full":
            await self._valkey.command("CONFIG", "SET", "maxmemory", 1)
        self._failure = failure

    async def repair(self):
        await self._valkey.command("CONFIG", "SET", "maxmemory", 0)
        self._failure = None
        self.pass_one_write()

    def pass_one_write(self):
        self._turns.release()

    async def before_write(self):
        self.attempts += bool(self._failure)
        if self._failure == "stalled":
            await self._turns.acquire()
        elif self._failure == "unreachable":
            raise SpillUnavailableError("injected failure")

    def has_failed(self):
        """Whether a write is stalled, or the node has handled a failure and tried again."""
        return self.attempts > (self._failure != "stalled")

    async def has(self, sample):
        keys = await self._valkey.command("KEYS", "*:B:*"), await self._valkey.command("KEYS", "*:V")
        streams = [await self._valkey.command("XRANGE", key, "-", "+") for key in keys[0]]
        return sample.decode() in str([streams, [await self._valkey.command("HVALS", key) for key in keys[1]]])


@pytest.fixture
def redis(valkey, monkeypatch):
    faulty, run = FaultyRedis(valkey), LeaseHolder.run

    async def run_or_fail(holder, commands, channel=Channel.WORK):
        if channel is Channel.APPEND:
            await faulty.before_write()
        return await run(holder, commands, channel)

    monkeypatch.setattr(LeaseHolder, "run", run_or_fail)
    for module in ("forebay.spill.pump", "forebay.conduit.durable.table_writer"):
        monkeypatch.setattr(f"{module}.RETRY_DELAY", 0.01)
    return faulty


class Plant:
    """A node and its participants. Each scenario returns a function that writes samples and waits for the confirm."""

    def __init__(self, press, client, attachment, outside):
        self.client = client
        self._press = press
        self._attachment = attachment
        self._start_edge = partial(outside, press.locator, discovery_timeout=600)
        self._edge = None

    async def peer_to_subscription(self):
        await self.client.create_subscription("archive", URI)
        await self._attachment.subscribe(OTHER_URI)
        edge, self._edge = await self._start_edge(), await self._start_edge()
        publisher = edge.publisher(URI)
        await edge.until(lambda: publisher.matched)

        async def write(samples):
            await publisher.write(samples)
            await edge.drained()

        return write

    async def client_to_subscription(self):
        await self.client.create_subscription("archive", URI)
        return (await self._attachment.publisher(URI, congestion=pb.CONGESTION_BLOCK, deadline=0)).publish

    async def drain_to_subscription(self):
        await self.client.create_subscription("archive", URI)
        publisher = await self._attachment.publisher(URI, reliable=True, congestion=pb.CONGESTION_DROP)

        async def write(samples):
            await publisher.publish(samples)
            await publisher.drained()

        return write

    async def persistent_resource(self):
        return (await self._attachment.publisher(PERSISTENT_URI, congestion=pb.CONGESTION_BLOCK, deadline=0)).publish

    async def first_spilled_batch(self):
        # This subscriber never reads, so the window stays full.
        (await self._start_edge(queue_samples=1)).subscribe(URI)
        await wait_for_declaration(self._press, pb.DECLARATION_KIND_SUBSCRIBER, URI)
        publisher = await self._attachment.publisher(URI, congestion=pb.CONGESTION_SPILL)
        return lambda samples: publisher.publish([*numbered(4 * WINDOW), *samples])

    async def later_spilled_batch(self):
        write = await self.first_spilled_batch()
        assert (await write([])).spilled
        return write

    async def round_trip(self):
        """Get a later write confirmed in the same way, so that an earlier confirm would have arrived."""
        if self._edge:
            publisher = self._edge.publisher(OTHER_URI)
            await self._edge.until(lambda: publisher.matched)
            await publisher.write([b"later"])
            await self._edge.drained()
        await (await self._attachment.publisher(OTHER_URI)).publish([b"later"])


@pytest.fixture
async def plant(make_node, valkey, redis, stack, attach, outside):
    resources = [{"uri": PERSISTENT_URI, "durability": "persistent"}]
    press = make_node(redis=valkey.url, conduits=[{"window": {"samples": WINDOW}}], resources=resources)
    await press.start()
    return Plant(press, await stack.enter_async_context(press.client()), await attach(press), outside)


async def assert_unconfirmed(writing, plant, has_failed):
    await eventually(lambda: writing.done() or has_failed())
    await plant.round_trip()
    assert not writing.done()


@pytest.mark.quick("first_spilled_batch-full", "later_spilled_batch-stalled")
@pytest.mark.parametrize(
    ("scenario", "failure"),
    [
        *((Plant.peer_to_subscription, each) for each in FAILURES),
        *((Plant.client_to_subscription, each) for each in FAILURES),
        *((Plant.first_spilled_batch, each) for each in FAILURES),
        (Plant.later_spilled_batch, "stalled"),
        (Plant.drain_to_subscription, "stalled"),
        # Retained samples stay in memory, so their publishers do not wait for a Redis that has failed.
        (Plant.persistent_resource, "stalled"),
    ],
)
async def test_sample_is_confirmed_only_when_redis_has_it(plant, redis, scenario, failure):
    write = await scenario(plant)
    await redis.fail(failure)
    writing = asyncio.ensure_future(write([SAMPLE]))
    await assert_unconfirmed(writing, plant, redis.has_failed)
    await redis.repair()
    await writing
    assert await redis.has(SAMPLE)


@pytest.mark.quick("persistent_resource")
@pytest.mark.parametrize("scenario", [Plant.peer_to_subscription, Plant.persistent_resource])
async def test_sample_that_arrives_during_a_write_is_not_confirmed_by_that_write(plant, redis, scenario):
    write = await scenario(plant)
    write_again = write if scenario is Plant.peer_to_subscription else await scenario(plant)
    await redis.fail("stalled")
    earlier = asyncio.ensure_future(write([b"earlier"]))
    await eventually(redis.has_failed)
    writing = asyncio.ensure_future(write_again([SAMPLE]))
    await plant.round_trip()
    redis.pass_one_write()
    await assert_unconfirmed(writing, plant, lambda: redis.attempts > 1)
    await redis.repair()
    await asyncio.gather(earlier, writing)
    assert await redis.has(SAMPLE)


@pytest.mark.quick("archive-unreachable")
@pytest.mark.parametrize(("name", "failure"), [("new", "full"), ("archive", "unreachable")])
async def test_subscription_that_redis_cannot_store_is_not_confirmed(plant, redis, name, failure):
    await plant.client.create_subscription("archive", URI)
    await redis.fail(failure)
    with pytest.raises(ServiceError, match="cannot use the Spill"):
        await plant.client.create_subscription(name, URI, max_samples=5)
