"""A mirrored Store of the last release is upgraded pod by pod, under traffic."""

import asyncio
from contextlib import suppress
from itertools import count

import pytest
from grpc.aio import AioRpcError

from compat.upgraded_server import UpgradedServer
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.pb.store.v1.store_pb2_grpc import StoreServiceStub
from support.common.eventually import eventually
from support.common.releases import LAST_RELEASE
from support.store.calls import SECONDS, publish, queues, take
from support.store.pods import StorePods

pytestmark = pytest.mark.slow

HOUR_MS = 3_600_000


class Traffic:
    """Publishes small and large messages. Those for `bounded` overflow into `dead`, and those for `later` wait."""

    def __init__(self, pods):
        self.confirmed = {"orders": set(), "bounded": set(), "later": set()}
        self.rounds = 0
        self._pods = pods
        self._numbers = count()

    async def run(self):
        while True:
            with suppress(AioRpcError, KeyError):  # no primary
                async with self._pods.primary.open_channel() as channel:
                    await self._publish(channel, "orders")
                    await self._publish(channel, "bounded")
                    await self._publish(channel, "later", delay_ms=300)
                    self.rounds += 1
            await asyncio.sleep(0.05)

    async def _publish(self, channel, address, **fields):
        bodies = [(b"%d" % next(self._numbers)).ljust(size) for size in (10, 5000)]
        outcomes = zip(bodies, await publish(channel, address, bodies, **fields), strict=False)
        self.confirmed[address].update(body for body, outcome in outcomes if outcome == pb.OUTCOME_CONFIRMED)

    async def goes_on(self):
        wanted = self.rounds + 3
        await eventually(lambda: self.rounds >= wanted, within=60)


async def restart(pods, server, traffic, code=None):
    """Replace a pod as a rollout does."""
    name = server._pods.name
    await server.stop()
    await pods.wait_for_failover(name)
    await pods.wait_out_of_sync(name)
    await traffic.goes_on()
    server.code = code
    await pods.ensure_running(server)
    await pods.wait_in_sync()
    await traffic.goes_on()


async def test_rolling_upgrade_loses_no_message_dead_letter_or_delayed_message(tmp_path, code_of):
    released = code_of(LAST_RELEASE)
    pods = StorePods(tmp_path, mirrors=1, server=UpgradedServer)
    for server in pods.pods.values():
        server.code = released
    for name in ("orders", "later", "dead"):
        pods.queue(name)
    pods.queue("bounded", maxLength=3, overflow="DropHead", deadLetter={"address": "dead"})
    traffic, received = Traffic(pods), {name: [] for name in ("orders", "later", "bounded", "dead")}

    async def has_received_all():
        async with pods.primary.open_channel() as channel:
            for name, bodies in received.items():
                bodies += await take(channel, name, 100)
        found = received | {"bounded": received["bounded"] + received["dead"]}
        return all(bodies <= set(found[name]) for name, bodies in traffic.confirmed.items())

    work = None
    try:
        await pods.start()
        await pods.wait_in_sync()
        first, [second] = pods.primary, pods.mirrors()
        async with first.open_channel() as channel:
            assert await publish(channel, "later", [b"in an hour"], delay_ms=HOUR_MS) == [pb.OUTCOME_CONFIRMED]
        work = asyncio.ensure_future(traffic.run())
        await traffic.goes_on()
        await restart(pods, second, traffic)  # The new code is a mirror of the old,
        await restart(pods, first, traffic, released)  # then its primary,
        await restart(pods, second, traffic)  # hands over to it,
        assert pods.primary is first
        await restart(pods, first, traffic)  # and replaces it.
        assert not work.done(), work.exception()
        work.cancel()
        await eventually(has_received_all, within=60)
        assert received["dead"]
        assert len(received["orders"]) == len(set(received["orders"]))
        async with pods.primary.open_channel() as channel:
            assert "amq.delayed" in await queues(channel)
            page = await StoreServiceStub(channel).Browse(pb.BrowseRequest(queue="amq.delayed"), timeout=SECONDS)
        assert b"in an hour" in [each.message.body for each in page.deliveries]
        assert not await pods.primary.degradations()
        assert not any((server.data / "retained").exists() for server in pods.pods.values())
    finally:
        if work:
            work.cancel()
            await asyncio.wait([work])
        await pods.close()
