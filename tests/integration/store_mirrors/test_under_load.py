"""Confirmed messages and settlements survive random failovers under load."""

import asyncio
import os
import random
from contextlib import suppress

import pytest
from grpc.aio import AioRpcError

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.pb.store.v1.store_pb2_grpc import StoreServiceStub
from support.common.direct import insecure_channel
from support.common.environment import SEED
from support.common.eventually import eventually
from support.store.calls import SECONDS

pytestmark = pytest.mark.slow

ROUNDS = 2 * int(os.environ.get("SCALE", "1"))
BATCH = 20
GET_COUNT = 10


class Load:
    """Publishes to and consumes from the current primary, and records the results."""

    def __init__(self, pods) -> None:
        self.pods = pods
        self.confirmed: set[bytes] = set()
        self.taken: list[bytes] = []
        self.created = self.in_doubt = 0

    async def run(self) -> None:
        while True:
            with suppress(AioRpcError, KeyError):
                async with insecure_channel(self.pods.primary.address) as channel:
                    stub = StoreServiceStub(channel)
                    while True:
                        await self.publish(stub)
                        await self.take(stub)
            await asyncio.sleep(0.05)

    async def take(self, stub: StoreServiceStub) -> None:
        """Get messages. The store settles them even if the response is lost."""
        self.in_doubt += GET_COUNT
        response = await stub.Get(pb.GetRequest(queue="orders", count=GET_COUNT), timeout=SECONDS)
        self.taken += [delivery.message.body for delivery in response.deliveries]
        self.in_doubt -= GET_COUNT

    async def confirms(self, more: int) -> None:
        """Wait for `more` additional confirmed messages."""
        wanted = len(self.confirmed) + more
        await eventually(lambda: len(self.confirmed) >= wanted, within=60)

    async def publish(self, stub: StoreServiceStub) -> None:
        bodies = [b"%d" % number for number in range(self.created, self.created + BATCH)]
        self.created += BATCH
        messages = [pb.Message(address="orders", body=body) for body in bodies]
        call = stub.Publish(iter([pb.PublishRequest(first=0, messages=messages)]), timeout=SECONDS)
        async for response in call:
            for run in response.confirms:
                assert run.outcome == pb.OUTCOME_CONFIRMED
                self.confirmed.update(bodies[run.first : run.first + run.count])

    async def drained(self) -> list[bytes]:
        """Get and return all remaining messages."""
        left: list[bytes] = []
        async with insecure_channel(self.pods.primary.address) as channel:
            stub = StoreServiceStub(channel)
            while True:
                response = await stub.Get(pb.GetRequest(queue="orders", count=1000), timeout=SECONDS)
                left += [delivery.message.body for delivery in response.deliveries]
                if not response.deliveries:
                    return left


async def assert_no_loss_or_duplicates(load: Load) -> None:
    left = await load.drained()
    assert len(left) == len(set(left))
    assert not set(left) & set(load.taken), "what was settled came back"
    lost = sorted(map(int, load.confirmed - set(left) - set(load.taken)))
    assert len(lost) <= load.in_doubt, f"confirmed and lost: {lost}; {load.in_doubt} may have been taken unheard"
    assert len(load.taken) == len(set(load.taken))


@pytest.mark.parametrize("number", range(ROUNDS))
async def test_killing_primaries_under_load_neither_loses_nor_duplicates_messages(pods, number: int):
    rng = random.Random(SEED + number)
    load = Load(pods)
    work = asyncio.ensure_future(load.run())
    for _ in range(3):
        await asyncio.sleep(rng.uniform(0.2, 2))
        name = pods.holder
        await pods.pods[name].kill()
        await pods.wait_for_failover(name)
        await pods.pods[name].start()
        await pods.wait_in_sync()
        assert not work.done(), work.exception()
    await load.confirms(BATCH)
    work.cancel()
    await asyncio.gather(work, return_exceptions=True)
    await assert_no_loss_or_duplicates(load)


@pytest.mark.long("an outage in real time")
async def test_frozen_primary_is_deposed_without_losing_confirmed_messages(short_leased):
    """Messages in flight at the freeze are confirmed only if the new primary has them."""
    pods = short_leased
    load = Load(pods)
    work = asyncio.ensure_future(load.run())
    await asyncio.sleep(0.5)
    old, name = pods.primary, pods.holder
    old.freeze()
    await pods.wait_for_failover(name)
    await asyncio.sleep(0.5)
    old.thaw()
    assert await old.ended() != 0, "it lost its lease"
    await pods.ensure_running(old)
    await pods.wait_in_sync()
    work.cancel()
    await asyncio.gather(work, return_exceptions=True)
    await assert_no_loss_or_duplicates(load)


@pytest.mark.long("an outage in real time")
async def test_frozen_mirror_leaves_the_in_sync_set_and_catches_up_after_resuming(pods):
    load = Load(pods)
    work = asyncio.ensure_future(load.run())
    slow = next(name for name in pods.names if name != pods.holder)
    pods.pods[slow].freeze()
    await pods.wait_out_of_sync(slow)
    await load.confirms(BATCH)
    pods.pods[slow].thaw()
    await pods.wait_in_sync()
    work.cancel()
    await asyncio.gather(work, return_exceptions=True)
    await assert_no_loss_or_duplicates(load)
