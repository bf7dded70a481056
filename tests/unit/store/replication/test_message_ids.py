"""A replica has the ID of a message exactly if it has had the message."""

import asyncio

import pytest

from support.store.hub import RecordingPublisher, message
from support.store.simulation.world import scenario

pytestmark = pytest.mark.slow


async def add_queue(world):
    world.queues["work"] = {"deduplicationWindow": "10m"}
    world.configure()
    await world.until(lambda: "work" in world.primary.hub.router.queues)


def with_ids(*ids):
    return [message("work", id.encode(), message_id=id) for id in ids]


async def fail_over(world):
    old = world.primary
    old.node.kill()
    await world.until(lambda: world.primary not in (None, old))
    old.node.start()


@scenario
async def test_ids_reach_a_mirror_that_was_away_outlast_failovers_and_expire_everywhere(world):
    await add_queue(world)
    await world.publish_messages(world.primary, with_ids("a"))
    away = world.mirrors()[0]
    away.kill()
    await world.publish_messages(world.primary, with_ids("b"))
    away.start()
    await world.check_replicas()
    for _ in range(2):
        await fail_over(world)
        await world.publish_messages(world.primary, with_ids("a", "b", "c"))
        await world.check_replicas()
    assert await world.contents("work") == [b"a", b"b", b"c"]

    world.queues["work"] = {"deduplicationWindow": "1s"}
    world.configure()
    await world.until(lambda: not world.primary.hub.queue("work").status().remembered_ids)
    await world.check_replicas()
    await world.compare_replicas()


@pytest.mark.parametrize("seconds", [0, 0.0005, 0.002, 0.01])
@scenario
async def test_message_that_is_resent_after_a_failover_is_stored_once(world, seconds):
    await add_queue(world)
    primary = world.primary
    primary.context.run(lambda: RecordingPublisher(primary.hub).send(with_ids("a")))
    # A mirror that reconnects now gets these marks, but not yet the message.
    assert not any(b"ids:" in name for name in primary.hub.queue("work").backing.marks())
    await asyncio.sleep(seconds)
    await fail_over(world)
    await world.publish_messages(world.primary, with_ids("a"))
    assert await world.contents("work") == [b"a"]
    await world.check_replicas()
