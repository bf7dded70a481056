"""Durable subscriptions during a planned Sentinel failover, and while replicas or Sentinels fail."""

import asyncio

import pytest

from forebay.pb.conduit.v1 import conduit_pb2 as pb
from support.common.eventually import eventually
from support.common.link_model import Link
from support.common.lossy_proxy import TcpProxy
from support.conduit.readings import consume
from support.peers.valkey import is_synchronized
from support.spill.acl import documented_user
from support.spill.failover import run_replicated, sentinel_url

URI = "/plant/press"
FURTHER = pytest.mark.long("a further deployment")
pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("long_redis_timeouts")]


class Gateway:
    """A node with a subscription, and the samples that it has confirmed."""

    def __init__(self, node, client, publisher):
        self.node, self.client, self.publisher = node, client, publisher
        self.confirmed = []

    async def publish(self, count, size=0):
        for _ in range(count):
            sample = (b"%d" % len(self.confirmed)).ljust(size)
            await self.publisher.deliver([sample], durable=True)
            self.confirmed.append(sample)

    async def fail_over(self, redis):
        failover = asyncio.ensure_future(redis.fail_over())
        while not failover.done():
            await self.publish(1)
        await failover
        await self.publish(60, 100_000)  # more than a subscription keeps in memory
        await redis.rejoin()
        await self.publish(1)

    async def assert_complete(self):
        status = await self.client.subscription("archive")
        assert (status.samples, status.dropped) == (len(self.confirmed), 0)
        assert await consume(self.client, status.samples) == self.confirmed

    def risks(self):
        return "".join(each.message for each in self.node.service.warnings() if each.reason == "SpillFailoverUnsafe")


async def count_waits(server):
    return (await server.command("INFO", "commandstats"))["cmdstat_wait"]["calls"]


@pytest.fixture
def start(make_node, stack, attach):
    async def start(url, overflow=None, durability="everysec"):
        node = make_node(redis=url)
        node.keys = {"url": url}
        node.spill = {"urlFrom": {"secretRef": {"name": "keys", "key": "url"}}, "durability": durability}
        await node.start()
        stack.push_async_callback(node.close)
        client = await stack.enter_async_context(node.client())
        await client.create_subscription("archive", URI, overflow=overflow)
        return Gateway(node, client, await (await attach(node)).publisher(URI))

    return start


@pytest.mark.parametrize(
    ("replicas", "sentinels", "listed", "overflow"),
    [
        pytest.param(1, 1, 1, pb.OVERFLOW_DROP_OLDEST, id="one replica"),
        pytest.param(2, 3, 3, pb.OVERFLOW_BLOCK, id="two replicas"),
        pytest.param(2, 2, 1, pb.OVERFLOW_BLOCK, id="led by a Sentinel that is not in the URL", marks=FURTHER),
    ],
)
async def test_planned_failover_loses_no_confirmed_sample(stack, start, replicas, sentinels, listed, overflow):
    redis = await stack.enter_async_context(run_replicated(replicas=replicas, sentinels=sentinels))
    gateway = await start(sentinel_url(redis.sentinels[:listed]), overflow)
    await gateway.fail_over(redis)
    await gateway.assert_complete()


async def test_planned_failover_loses_no_sample_whose_confirmation_checks_the_disk(stack, start):
    redis = await stack.enter_async_context(run_replicated())
    for server in (redis.master, *redis.replicas):
        await server.command("CONFIG", "SET", "appendfsync", "always")
    gateway = await start(redis.url, durability=None)
    await gateway.fail_over(redis)
    await gateway.assert_complete()


async def test_user_without_wait_survives_a_failover_and_is_warned_until_it_is_granted(stack, start):
    redis = await stack.enter_async_context(run_replicated())
    for server in (redis.master, *redis.replicas):
        await documented_user(server, "service")
        await server.command("ACL", "SETUSER", "service", "-wait")
    gateway = await start(redis.url.replace("//", "//service:secret@"))
    await redis.fail_over()
    await gateway.publish(10)
    await redis.rejoin()
    await gateway.publish(1)
    await gateway.assert_complete()
    await eventually(lambda: "+wait" in gateway.risks())
    await documented_user(redis.master, "service")
    await eventually(lambda: not gateway.risks())


@pytest.mark.parametrize("is_dead", [False, pytest.param(True, marks=FURTHER)])
async def test_failed_replica_and_sentinel_do_not_delay_each_write(stack, start, is_dead):
    redis = await stack.enter_async_context(run_replicated())
    gateway = await start(redis.url)
    before = await count_waits(redis.master)
    for server in (*redis.replicas, *redis.sentinels):
        await server.kill() if is_dead else server.freeze()
        await gateway.publish(100)
    await eventually(lambda: "no Sentinel answers" in gateway.risks())
    await gateway.publish(100)
    assert await count_waits(redis.master) - before < 20
    await gateway.assert_complete()
    if not is_dead:
        redis.sentinels[0].thaw()
        await eventually(lambda: "lags" in gateway.risks())
        redis.replicas[0].thaw()
        await eventually(lambda: not gateway.risks())


async def test_distant_replica_does_not_delay_each_write(stack, start):
    redis = await stack.enter_async_context(run_replicated())
    detour = TcpProxy(("127.0.0.1", redis.master.port), forward=Link(delay=0.075), backward=Link(delay=0.075))
    await stack.enter_async_context(detour)
    await redis.replicas[0].command("REPLICAOF", "127.0.0.1", detour.port)
    await eventually(lambda: is_synchronized(redis.replicas[0]))
    gateway = await start(redis.url)
    while "lags" not in gateway.risks():  # The warning is refreshed only periodically.
        assert await count_waits(redis.master) < 100
        await gateway.publish(1)
        await asyncio.sleep(0.02)
    await gateway.assert_complete()
