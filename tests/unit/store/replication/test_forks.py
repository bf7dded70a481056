"""Snapshots, restores and leftover volumes, on the simulation. All times are virtual."""

import asyncio

import pytest

from forebay.store.replication import history
from support.store.hub import message
from support.store.simulation.forks import SETTLE_SECONDS, has_retained
from support.store.simulation.world import scenario

OLD, ABANDONED, NEW = b"before the fork", b"in the abandoned history", b"after the fork"


async def publish(world, body):
    await world.publish_messages(world.primary, [message("plain", body)])
    assert ("plain", body) in world.confirmed


async def hand_over(world, times=1):
    for _ in range(times):
        old = world.primary
        old.node.stop()
        await world.until(lambda old=old: not old.alive and world.primary)
        old.node.start()
        await world.until(lambda old=old: old.name in world.primary.pod.members())


async def roll_back(world, elections, *, with_lease=False):
    """Restore a snapshot that lacks `ABANDONED`, and confirm `NEW`. Return the stopped pod with the leftover volume."""
    await publish(world, OLD)
    restored, (_, leftover) = world.primary.node, world.mirrors()
    snapshot, lease = restored.snapshot(), world.api.lease
    await hand_over(world, elections)
    await publish(world, ABANDONED)
    await asyncio.sleep(SETTLE_SECONDS)
    leftover.kill()
    for node in world.nodes.values():
        if node is not leftover:
            node.wipe()
    restored.mount(snapshot)
    volume = leftover.snapshot()
    leftover.wipe()
    world.api.restore(lease if with_lease else None)
    await world.start()
    await publish(world, NEW)
    await asyncio.sleep(SETTLE_SECONDS)
    leftover.mount(volume)
    return leftover


async def check_rejoined(world, leftover):
    await world.until(lambda: world.all_in_sync() and leftover.process.pod.volume.verified)
    assert await world.contents("plain") == [OLD, NEW]
    assert has_retained(leftover, ABANDONED)
    assert [name for name, reason in world.problems() if reason == "DivergedDataRetained"] == [leftover.name]


def full_copies(world):
    return [line for line in world.log if "'full_copy': True" in line]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("elections", "with_lease"),
    [(0, False), (1, False), (2, False), pytest.param(2, True, marks=pytest.mark.slow)],
    ids=["lower epoch", "same epoch", "higher epoch", "restored Lease"],
)
@scenario
async def test_leftover_volume_is_retained_and_does_not_depose_the_primary(world, elections, with_lease):
    leftover = await roll_back(world, elections, with_lease=with_lease)
    primary = world.primary
    leftover.start()
    await check_rejoined(world, leftover)
    assert world.primary is primary


@pytest.mark.slow
@scenario
async def test_leftover_volume_that_cannot_read_the_lease_does_not_depose_the_primary(world):
    leftover = await roll_back(world, 2)
    primary = world.primary
    world.network.cut.add((leftover.name, "api"))
    leftover.start()
    await asyncio.sleep(15)
    assert f"{leftover.name} knows epoch" in world.problems()[primary.name, "MirrorsMissing"]
    world.network.cut.clear()
    await check_rejoined(world, leftover)
    assert world.primary is primary


@pytest.mark.slow
@scenario
async def test_leftover_volume_is_not_elected_although_the_lease_lists_its_pod(world):
    leftover = await roll_back(world, 2)
    for node in world.nodes.values():
        node.kill()
    leftover.start()
    await asyncio.sleep(10)
    assert f"{leftover.name} has an empty or unrelated volume" in world.problems()[leftover.name, "NoPrimary"]
    await world.start()
    await check_rejoined(world, leftover)


@pytest.mark.slow
@scenario
async def test_without_the_lease_forked_histories_wait_for_a_promotion(world):
    leftover = await roll_back(world, 2)
    chosen = world.primary.node
    for node in world.nodes.values():
        node.kill()
    world.api.restore(None)
    for node in world.nodes.values():
        node.start()
    await asyncio.sleep(10)
    assert f"and of {leftover.name} have forked" in world.problems()[chosen.name, "NoPrimary"]
    response = await world.on(chosen.process, chosen.process.pod._candidate.promote(accept_data_loss=True))
    assert f"{leftover.name} has another history, and holds 2 messages." in response.risks
    await world.until(world.all_in_sync)
    assert await world.contents("plain") == [OLD, NEW]
    assert has_retained(leftover, ABANDONED)


@scenario
async def test_only_in_sync_volume_is_retained_if_it_returns_after_the_loss_of_the_lease(world):
    await publish(world, OLD)
    alone, mirrors = world.primary.node, world.mirrors()
    for node in mirrors:
        node.kill()
    await publish(world, ABANDONED)
    volume = alone.snapshot()
    alone.wipe()
    world.api.restore(None)
    await world.start()
    await publish(world, NEW)
    alone.mount(volume)
    alone.start()
    await check_rejoined(world, alone)


@pytest.mark.slow
@scenario
async def test_lost_lease_and_failovers_need_no_full_copy(world):
    await publish(world, OLD)
    await asyncio.sleep(SETTLE_SECONDS)
    behind = world.mirrors()[0]
    behind.kill()
    await publish(world, NEW)
    await hand_over(world, 2)
    for node in world.nodes.values():
        node.kill()
    world.api.restore(None)
    await world.start()
    await world.check_messages()
    assert not full_copies(world)


@pytest.mark.slow
@scenario
async def test_replica_that_has_missed_more_terms_than_a_history_keeps_is_retained(world, monkeypatch):
    monkeypatch.setattr(history, "MAX_TERMS", 2)
    await publish(world, OLD)
    await asyncio.sleep(SETTLE_SECONDS)
    behind = world.mirrors()[0]
    behind.kill()
    await hand_over(world, 2)
    await world.start()
    assert has_retained(behind, OLD)
    assert len(behind.state.history) == 2


@scenario
async def test_mirrors_keep_their_history_if_a_reverted_lease_names_a_replaced_primary(world):
    old, lease = world.primary, world.api.lease
    old.paused = []
    await world.until(lambda: world.primary is not old and len(world.primary.pod.members()) == 2)
    await publish(world, NEW)
    await asyncio.sleep(SETTLE_SECONDS)
    for node in world.nodes.values():
        if node is not old.node:
            node.kill()
            node.start()
    world.api.restore(lease)
    await asyncio.sleep(1)
    world.loop.resume(old)
    await world.until(lambda: not old.alive)
    await world.until(world.all_in_sync)
    await world.check_messages()
    assert not full_copies(world)
