"""Slow and stalled replicas, on the simulation. All times are virtual."""

import asyncio

import pytest

from support.store.simulation.node import Node
from support.store.simulation.world import scenario, simulate

pytestmark = pytest.mark.slow


def epoch(world):
    return world.api.lease["spec"]["leaseTransitions"]


async def publish_for(world, seconds):
    """Publish one message after another, and return the longest wait for a confirm."""
    end, longest = world.loop.now + seconds, 0.0
    while (began := world.loop.now) < end:
        assert await world.publish("plain")
        longest = max(longest, world.loop.now - began)
        await asyncio.sleep(0.5)
    return longest


async def replaced(world, old):
    await world.until(lambda: world.primary not in (None, old))
    assert await world.publish("plain")


@pytest.mark.parametrize("busy", [False, True])
@scenario
async def test_a_stalled_primary_hands_over_and_is_not_elected_again(world, busy):
    assert await world.publish("both", 20)
    old, began = world.primary, world.loop.now
    old.node.set_disk(stalled=True)
    if busy:
        world.publish("plain")
    await replaced(world, old)
    assert not old.alive, "its clients are still connected"
    assert world.loop.now - began < 10
    successor = world.primary
    await asyncio.sleep(60)
    assert world.primary is successor
    assert old.name in world.problems()[successor.name, "MirrorsMissing"]
    old.node.set_disk()
    await world.check_replicas()
    await world.check_messages()


def delay_index_writes(process, seconds):
    """Delay the primary's own writes, but not its test syncs."""
    writer = process.hub._committer._writer
    write = writer.write

    async def delayed(*changes, **options):
        await asyncio.sleep(seconds)
        return await write(*changes, **options)

    writer.write = delayed


@scenario
async def test_a_primary_whose_commit_hangs_on_a_working_disk_hands_over(world):
    assert await world.publish("both", 20)
    old, began = world.primary, world.loop.now
    delay_index_writes(old, 1000)
    world.publish("plain")
    await replaced(world, old)
    assert world.loop.now - began < 15
    await world.check_replicas()
    await world.check_messages()


@pytest.mark.parametrize(("own", "mirrors"), [(8, 0), (15, 1)])
@scenario
async def test_a_primary_keeps_its_role_while_long_commits_finish(world, own, mirrors):
    before = epoch(world)
    delay_index_writes(world.primary, own)
    for node in world.mirrors():
        node.set_disk(seconds=mirrors)
    for _ in range(3):
        assert await world.publish("both", size=5000)
    assert epoch(world) == before


@pytest.mark.parametrize("seconds", [3, 60])
@scenario
async def test_a_pause_of_all_pods_is_not_a_stall(world, seconds):
    processes, before = [node.process for node in world.nodes.values()], epoch(world)
    publishing = world.publish("plain")
    await asyncio.sleep(0.001)
    for process in processes:
        process.paused = []
    await asyncio.sleep(seconds)
    for process in processes:
        world.loop.resume(process)
    for _ in range(100):
        await asyncio.sleep(0.1)
        assert not {reason for _, reason in world.problems()} & {"DiskSlow", "DiskStalled", "MirrorSlow"}
    assert await publishing
    assert epoch(world) == before


@scenario
async def test_a_stalled_primary_hands_over_to_the_only_working_mirror(world):
    old, (stalled, working), began = world.primary, world.mirrors(), world.loop.now
    old.node.set_disk(stalled=True)
    stalled.set_disk(stalled=True)
    world.publish("plain")
    await replaced(world, old)
    assert world.primary.node is working
    assert world.loop.now - began < 15


@pytest.mark.parametrize("delay", [0.0, 0.004, 0.008, 0.012, 0.016, 0.02, 0.03])
@scenario
async def test_a_pod_that_stalls_while_it_is_elected_is_replaced(world, delay):
    old = world.primary
    old.node.stop()
    await world.until(lambda: world.api.lease["spec"]["holderIdentity"] not in ("", old.name), every=0.001)
    winner, began = world.nodes[world.api.lease["spec"]["holderIdentity"]], world.loop.now
    await asyncio.sleep(delay)
    winner.set_disk(stalled=True)
    await world.until(lambda: world.primary and world.primary.node not in (old.node, winner))
    assert await world.publish("plain")
    assert world.loop.now - began < 20


@scenario
async def test_very_slow_primary_hands_over_and_stays_out_of_the_in_sync_set(world):
    old = world.primary
    old.node.set_disk(seconds=3)
    await replaced(world, old)
    await publish_for(world, 10)
    assert await publish_for(world, 90) < 0.1
    assert f"{old.name}: its disk is too slow" in world.problems()[world.primary.name, "MirrorsMissing"]


@pytest.mark.parametrize("disk", [{"seconds": 0.5}, {"seconds": 3}, {"seconds": 8}, {"stalled": True}], ids=str)
@scenario
async def test_equally_slow_disks_change_neither_the_primary_nor_the_in_sync_set(world, disk):
    before, logged = epoch(world), len(world.log)
    for node in world.nodes.values():
        node.set_disk(**disk)
    publishing = asyncio.ensure_future(publish_for(world, 100))
    await asyncio.sleep(100)
    assert {name for name, reason in world.problems() if reason in ("DiskSlow", "DiskStalled")} == set(world.nodes)
    for node in world.nodes.values():
        node.set_disk()
    await publishing
    await asyncio.sleep(40)
    assert epoch(world) == before
    assert not [line for line in world.log[logged:] if "mirror left" in line]
    assert not world.problems()


@scenario
async def test_slow_primary_is_reported_and_keeps_its_role(world):
    primary = world.primary
    primary.node.set_disk(seconds=0.5)
    await publish_for(world, 50)
    assert list(world.problems()) == [(primary.name, "DiskSlow")]
    assert primary.name in world.problems()[primary.name, "DiskSlow"]
    metrics = {metric.name: metric for metric in primary.service.collect()}
    assert metrics["forebay_store_disk_sync_seconds"].samples[0].value == pytest.approx(0.5, abs=0.05)


@pytest.mark.parametrize("cause", ["disk", "link"])
@scenario
async def test_slow_mirror_is_reported_until_it_recovers(world, cause):
    primary, (slow, fast) = world.primary, world.mirrors()
    if cause == "disk":
        slow.set_disk(seconds=0.5)
    else:
        world.network.latency[slow.name] = 0.5
    await publish_for(world, 10)
    assert f"delayed by {slow.name}:" in world.problems()[primary.name, "MirrorSlow"]
    assert ((slow.name, "DiskSlow") in world.problems()) == (cause == "disk")
    (waits,) = (each for each in primary.service.collect() if each.name == "forebay_store_mirror_wait_seconds")
    seconds = {sample.labels["mirror"]: sample.value for sample in waits.samples}
    assert seconds[slow.name] > 2 > seconds.get(fast.name, 0)
    slow.set_disk()
    world.network.latency.clear()
    await publish_for(world, 35)
    assert not world.problems()


@scenario
async def test_a_stalled_mirror_is_unready_and_loses_the_election_despite_its_rank(world, monkeypatch):
    # The mirror would leave the in-sync set at the next comparison, for which it reads its catalog.
    monkeypatch.setattr("forebay.store.replication.primary.comparison.INTERVAL_SECONDS", 60)
    old, (stalled, working) = world.primary, world.mirrors()
    await asyncio.sleep(3)
    stalled.set_disk(stalled=True)
    await asyncio.sleep(8)
    assert stalled.name in world.api.members
    assert not stalled.process.service.ready()
    assert stalled.name in world.problems()[stalled.name, "DiskStalled"]
    Node.kill(old.node)
    await replaced(world, old)
    assert world.primary.node is working


def test_a_store_without_mirrors_is_unready_while_its_disk_is_stalled():
    async def run(world):
        world.configure()
        (node,) = world.nodes.values()
        node.start()
        await world.until(lambda: node.process.hub)
        node.set_disk(stalled=True)
        await world.until(lambda: not node.process.service.ready(), within=7)
        assert list(world.problems()) == [(node.name, "DiskStalled")]
        node.set_disk()
        await world.until(lambda: node.process.service.ready() and not world.problems(), within=2)

    simulate(run, mirrors=0)
