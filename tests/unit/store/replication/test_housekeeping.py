"""A replica's own housekeeping changes neither the primary nor the in-sync set, unless it is stuck. Simulated."""

import asyncio

import pytest

from forebay.msgstore.wal.logged_index import LoggedIndex
from forebay.store.replication.mirror import checkpoints
from forebay.store.replication.mirror.replica import Replica
from support.store.simulation.world import scenario

LONG, STUCK = 8, 40
"""Seconds. Both are more than a mirror has for an answer."""


def has_changed(world):
    return any("left the in-sync set" in line or " exits: " in line for line in world.log)


@pytest.mark.slow
@pytest.mark.parametrize("seconds", [LONG, STUCK])
@scenario
async def test_mirror_that_waits_for_its_trim_stays_in_sync(world, seconds):
    trimmer = world.mirrors()[0].process.pod.volume.replica.storage.trimmer
    pauses = [0.25]
    trimmer.check = lambda: pauses.pop() if pauses else 0.0
    trimmer.wait_for_memory = lambda: asyncio.sleep(seconds)
    for _ in range(2):
        assert await world.publish("plain")
    assert has_changed(world) == (seconds == STUCK)


@pytest.mark.quick("mirror-40", "primary-40")
@pytest.mark.parametrize("seconds", [LONG, STUCK])
@pytest.mark.parametrize("role", ["primary", "mirror"])
@scenario
async def test_syncs_that_wait_for_a_trim_of_many_indexes_are_no_stalled_disk(world, role, seconds):
    node = world.primary.node if role == "primary" else world.mirrors()[0]
    node.process.pod.volume.replica.storage.trimmer.saving_indexes = 10_000
    node.set_disk(stalled=True)
    world.later(seconds, node.set_disk)
    await world.publish("plain")
    await asyncio.sleep(5)
    assert has_changed(world) == (seconds == STUCK)


@scenario
async def test_confirms_do_not_wait_for_the_checkpoints_of_a_mirror(world, monkeypatch):
    begun = []

    async def slow(work):
        begun.append(work)
        await asyncio.sleep(LONG)

    monkeypatch.setattr(checkpoints, "in_thread", slow)
    monkeypatch.setattr(LoggedIndex, "checkpoint_due", True)
    began = world.loop.now
    for _ in range(3):
        assert await world.publish("both")
    assert begun
    assert world.loop.now - began < 1


@pytest.mark.slow
@scenario
async def test_mirror_creates_many_queues_side_by_side_and_stays_in_sync(world, monkeypatch):
    async def slow(replica, uid, next_seqs):
        await asyncio.sleep(3)
        await open_queue(replica, uid, next_seqs)

    open_queue, began = Replica._open_queue, world.loop.now
    monkeypatch.setattr(Replica, "_open_queue", slow)
    world.queues |= {f"q{number}": {} for number in range(33)}
    world.configure()
    await world.until(lambda: all(len(node.process.pod.volume.replica.queues) > 34 for node in world.mirrors()))
    assert world.loop.now - began < 15
    assert not has_changed(world)


@pytest.mark.quick("mirror")
@pytest.mark.parametrize("role", ["primary", "mirror"])
@scenario
async def test_lagging_trim_pauses_publishers_and_no_consumer(world, role):
    assert await world.publish("plain")
    node = world.primary.node if role == "primary" else world.mirrors()[0]
    node.process.pod.volume.replica.storage.trimmer.check = lambda: LONG
    hub = world.primary.hub
    for _ in range(2):  # A mirror asks with its next answer.
        assert await world.publish("plain")
    assert hub.intake.exhausted

    began = world.loop.now
    while not world.settled:
        await world.consume(world.primary, "plain", 3)
    assert world.loop.now - began < 1

    node.process.pod.volume.replica.storage.trimmer.check = lambda: 0.0
    await world.until(lambda: not hub.intake.exhausted)
    assert not has_changed(world)
