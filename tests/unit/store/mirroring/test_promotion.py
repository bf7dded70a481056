"""What a hub finds on the disk of a promoted mirror. The stream and the lease are fakes."""

import asyncio

import pytest

from forebay.store.mirroring.followers import Followers
from forebay.store.mirroring.link import Link
from forebay.store.mirroring.replica import Replica
from forebay.store.queueing.storage import Storage
from support.common.eventually import eventually
from support.common.fakeclock import FakeClock
from support.common.powerloss import PowerLossDisk
from support.store.hub import CONFIRMED, DUPLICATE, REFUSED, Queues, Source, Tap, message, queue

from .mirrors import Mirror, Record, Tenant


@pytest.fixture
async def mirrored():
    """Yield a primary without queues, and a function that replaces it by its mirror."""
    queues, mirror = Queues(PowerLossDisk(), FakeClock()), Mirror()
    queues.followers = followers = Followers("main-0", Record("main-0"), Tenant(), queues.clock)
    await queues.open()
    following = asyncio.ensure_future(followers.follow(Link("main-1", mirror, queues.clock)))
    await eventually(lambda: "main-1" in followers.members)

    async def fail_over():
        storage = await Storage.open_on(PowerLossDisk(), queues.clock)
        replica = Replica(storage.disk, storage.persistent, sync=True)
        for request in mirror.requests.copy():
            await replica.apply(request)
        await replica.close()
        await storage.close()
        queues.followers = None
        await queues.lose_power(storage.disk)

    yield queues, fail_over
    mirror.end()
    await following
    await queues.close()


async def send(queues, first, count):
    source = Source(queues.hub, "p", first)
    source.send([message("q", b"x")] * count)
    return await source.outcomes(count)


async def test_refused_numbers_and_uncounted_deliveries(mirrored):
    queues, fail_over = mirrored
    await queues.apply(queue("q", max_length=2, overflow="reject-publish"))
    assert await send(queues, 1, 3) == [CONFIRMED, CONFIRMED, REFUSED]
    Tap(queues.hub, "q").session.leave(1)
    await queues.apply(queue("q"))
    await send(queues, 4, 1)
    await fail_over()
    assert [each.deliveries for each in await queues.browse("q")] == [1, 0, 0]
    assert await send(queues, 2, 3) == [DUPLICATE, CONFIRMED, DUPLICATE]


async def test_a_detached_queue_but_not_an_erased_one(mirrored):
    queues, fail_over = mirrored
    for _ in range(2):
        await queues.apply(queue("q"), queue("erased", bindings=("q",)))
        await queues.publish("q", bytes(10_000))
        await queues.apply()
    await queues.hub.erase("uid-erased")
    await fail_over()
    assert queues.hub.stored() == ["uid-q"]
    await queues.apply(queue("q"))
    assert await queues.contents("q") == [bytes(10_000)] * 2
