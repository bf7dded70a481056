"""The primary compares its mirrors with itself, and repairs them. On the simulation."""

import asyncio
from types import SimpleNamespace
from unittest.mock import patch

import pytest

from forebay.lifecycle import catalog_file
from forebay.store.replication.primary.changes import LevelRecorder
from support.store.simulation.world import scenario, simulate

LARGE = 5000
"""Bytes of a body that goes to the message store."""


def unreplicated():
    """Plant a fault: the changes of queues bypass the mirrors."""
    return patch.object(LevelRecorder, "changed")


async def compare(world):
    primary = world.primary
    await world.on(primary, primary.pod.primary.comparison.compare())
    return [(each.difference, each.repairs) for each in primary.pod.comparisons()]


async def omit_removal(world):
    with unreplicated():
        await world.on(world.primary, world.primary.hub.queue("ranked").get(3))


async def omit_publish(world):
    with unreplicated():
        assert await world.publish("plain", 2, LARGE)


async def omit_mark(world):
    with unreplicated():
        world.primary.hub.queue("ranked").backing.mark(b"publisher", 7)


async def omit_removal_of_record(world):
    table = world.primary.service._serving.broker.mqtt_state
    table.put("key", b"value")
    await table.flush()
    with unreplicated():
        table.delete("key")
        await table.flush()


async def add_queue_to_mirrors(world):
    for node in world.mirrors():
        await world.on(node.process, node.process.pod.volume.replica._open_queue("stray", [0]))


async def delete_catalog_of_mirrors(world):
    for node in world.mirrors():
        (node.directory / catalog_file.NAME).unlink()


@pytest.mark.quick("add_queue_to_mirrors-the list of queues differs")
@pytest.mark.parametrize(
    ("fault", "difference"),
    [
        (omit_removal, "extra messages: 3"),
        (omit_publish, "missing messages: 2"),
        (omit_mark, "the metadata of a queue differs"),
        (omit_removal_of_record, "extra messages: 1"),
        (add_queue_to_mirrors, "the list of queues differs"),
        (delete_catalog_of_mirrors, "the catalog differs"),
    ],
)
@scenario
async def test_difference_is_reported_and_repaired(world, fault, difference):
    assert await world.publish("both", 5, LARGE)
    await fault(world)
    world.provoked_repairs = 2
    pod = world.primary.pod
    await world.until(lambda: [each.difference for each in pod.comparisons()] == [difference] * 2)
    assert await compare(world) == [("", 1)] * 2
    await world.check_replicas()


@pytest.mark.slow
@scenario
async def test_mirrors_are_not_repaired_from_a_damaged_primary(world):
    assert await world.publish("both", 5, LARGE)
    await omit_removal(world)
    with patch.object(world.primary.pod.primary.comparison, "_damage", SimpleNamespace(pending=True)):
        assert not any(repairs for _, repairs in await compare(world))
    world.provoked_repairs = 2


def test_simulation_fails_after_a_repair_that_it_did_not_provoke():
    async def run(world):
        await world.start()
        await omit_publish(world)

    with pytest.raises(AssertionError, match="expected 0 repairs"):
        simulate(run)


@scenario
async def test_difference_is_found_at_the_end_of_a_queue_that_takes_several_windows(world):
    assert await world.publish("plain", 120)
    await world.consume(world.primary, "plain", 120)
    await world.primary.pod.volume.replica.storage.trimmer.trim()
    assert await compare(world) == [("", 0)] * 2
    await omit_publish(world)
    world.provoked_repairs = 2
    await compare(world)
    await world.check_replicas()


@scenario
async def test_one_mirror_stays_eligible_while_the_other_is_repaired(world):
    await omit_publish(world)
    world.provoked_repairs = 2
    comparing = asyncio.ensure_future(compare(world))
    incomplete = set()
    while not comparing.done():
        incomplete.add(sum(node.process.pod.volume.state.incomplete for node in world.mirrors()))
        await asyncio.sleep(0.001)
    assert incomplete == {0, 1}


@pytest.mark.slow
@scenario
async def test_traffic_with_dead_letters_and_transient_messages_is_no_difference(world):
    world.queues |= {"dead": {}, "bounded": {"maxLength": 3, "overflow": "DropHead", "deadLetter": {"address": "dead"}}}
    world.configure()
    primary = world.primary
    await world.until(lambda: "bounded" in primary.hub.router.queues)

    async def traffic():
        for _ in range(12):
            await asyncio.gather(
                world.publish("bounded", 2, LARGE),
                world.publish_numbered(primary, "both", 2),
                world.publish_transient(primary, "plain"),
                world.consume(primary, "ranked", 2),
            )
            primary.hub.queue("plain").backing.shrink()

    running = asyncio.ensure_future(traffic())
    with patch("forebay.store.replication.primary.comparison.COST_PER_INTERVAL", float("inf")):
        while not running.done():
            assert await compare(world) == [("", 0)] * 2
    await running
    assert await world.contents("dead")


@scenario
async def test_comparison_on_a_damaged_primary_erases_nothing(world):
    assert await world.publish("plain", 5)
    damaged = world.primary
    [index] = damaged.pod.volume.replica.queues["uid-plain"]
    index.report_unreadable(range(2))
    index.acknowledge(range(2))
    assert not any(repairs for _, repairs in await compare(world))
    await world.until(lambda: world.primary not in (None, damaged))
    await world.check_messages()
