"""Catching up and full copies, on the simulation."""

import asyncio
from dataclasses import replace

import pytest

from forebay.msgstore import QueueIndex, RealDisk
from forebay.store.backing import registry
from forebay.store.backing.variable import open_variable
from forebay.store.replication.mirror import state_file
from support.store.simulation.world import scenario, simulate
from support.suite.cases import long_except

CRASH_STEP = 5
LARGE = 5000
"""Bytes of a body that goes to the message store."""


async def stopped(world, node):
    node.stop()
    await world.until(lambda: node.process is None)


def damage(node):
    """Change one byte of a body. After a clean stop, that shows only when it is read."""
    path = max((node.directory / "data" / "persistent").iterdir(), key=lambda path: path.stat().st_size)
    with path.open("r+b") as file:
        file.seek(LARGE // 2)
        file.write(b"!")


async def damaged_mirror(world):
    assert await world.publish("both", 8, LARGE)
    node = world.mirrors()[0]
    await node.process.pod.volume.replica.storage.trimmer.trim()  # Otherwise the log would restore the body.
    node.kill()
    damage(node)
    await world.until(lambda: not world.all_in_sync())
    return node


@pytest.mark.slow
@pytest.mark.parametrize("which", ["mirror", "primary"])
@pytest.mark.parametrize("ending", ["stop", "kill"])
@scenario
async def test_restarted_replica_receives_only_the_changes_it_missed(world, which, ending):
    assert await world.publish("plain", 200, LARGE)
    assert await world.publish("ranked", 200, 1000)
    node, before = world.primary.node if which == "primary" else world.mirrors()[0], world.network.sent_bytes
    getattr(node, ending)()
    await world.until(lambda: node.process is None and world.primary)
    assert await world.publish("plain", 3)
    await world.consume(world.primary, "plain", 10)
    await world.start()
    assert world.network.sent_bytes - before < 0.02 * 200 * (LARGE + 1000)
    await world.check_replicas()


@scenario
async def test_former_primary_rolls_back_unreplicated_publishes_and_removals(world):
    assert await world.publish("plain", 10, LARGE)
    old = world.primary
    world.network.cut |= {(old.name, name) for name in ("api", *world.nodes)}
    asyncio.ensure_future(world.on(old, old.hub.queue("plain").get(4)))  # noqa: RUF006 - it ends with its process
    world.publish("plain", 6, process=old)
    await world.until(lambda: world.primary not in (None, old))
    assert await world.publish("plain", 3)
    world.network.cut.clear()
    await world.check_replicas()
    await stopped(world, old.node)
    await world.start()
    await world.check_replicas()
    assert len(await world.contents("plain")) == 13


@scenario
async def test_detached_queues_are_replicated_whatever_configuration_a_mirror_has(world):
    first, (late, new) = world.primary, world.mirrors()
    new.wipe()
    world.queues |= {"kept": {}, "erased": {}}
    world.configure(first.node)
    await asyncio.sleep(1)
    for name in ("kept", "erased"):
        assert await world.publish(name, 4, LARGE)
        del world.queues[name]
    world.configure(first.node)
    await asyncio.sleep(1)
    await world.on(first, first.service._lifecycle.purge("erased"))
    new.start()
    await world.check_replicas()
    for node in (first.node, late):
        node.kill()
    await world.until(lambda: world.primary)
    assert sorted(world.primary.hub.stored()) == ["uid-kept", "uid-plain", "uid-ranked"]
    world.queues["kept"] = {}
    world.configure()
    await asyncio.sleep(1)
    assert len(await world.contents("kept")) == 4


@pytest.mark.slow
@scenario
async def test_a_mirror_is_not_ready_until_it_has_caught_up(world):
    node = world.mirrors()[0]
    node.kill()
    assert await world.publish("plain", 60)
    node.start()
    await world.until(lambda: (node.name, "CatchingUp") in world.problems(), every=0.001)
    assert not node.process.service.ready()
    assert node.name in world.problems()[world.primary.name, "MirrorsMissing"]
    await world.until(node.process.service.ready)
    assert node.name in world.primary.pod.members()
    assert not world.problems()


@pytest.mark.slow
@scenario
async def test_a_full_copy_that_does_not_fit_is_reported_and_leaves_the_old_data(world, monkeypatch):
    node = await damaged_mirror(world)
    free_bytes = RealDisk.free_bytes
    with monkeypatch.context() as patch:
        patch.setattr(RealDisk, "free_bytes", lambda disk: 1000 if node.name in str(disk.path) else free_bytes(disk))
        node.start()
        await asyncio.sleep(10)
        assert "more bytes: raise spec.storage.size" in world.problems()[node.name, "ReplicaDiskFull"]
        assert "raise spec.storage.size" in world.problems()[world.primary.name, "MirrorsMissing"]
        assert node.process.pod.volume.replica.messages == 16
    await world.check_replicas()
    await world.until(lambda: not world.problems())


@scenario
async def test_full_copy_that_fails_verification_is_not_swapped_in(world):
    node = await damaged_mirror(world)
    node.start()
    incoming = node.directory / "incoming" / "data" / "persistent"
    written = await world.until(lambda: [p for p in incoming.glob("*") if p.stat().st_size > LARGE], every=0.0005)
    with written[0].open("r+b") as file:
        file.seek(LARGE // 2)
        file.write(b"!")
    await world.check_replicas()
    assert any("does not read back" in line for line in world.log)


@pytest.mark.slow
@pytest.mark.parametrize("first", long_except([1], range(1, CRASH_STEP + 1), "further crash points"))
def test_a_crash_at_any_disk_operation_of_a_swap_leaves_the_old_or_the_new_data(first):
    async def crash(world, operations):
        await world.start()
        node = await damaged_mirror(world)
        node.start()
        await world.until(lambda: "'full_copy': True" in world.log[-1], every=0.0005)
        process, process.crash_in = node.process, operations
        await world.until(lambda: world.all_in_sync() or not process.alive)
        if process.alive:
            return False
        world.network.cut.add((world.primary.name, node.name))
        await world.until(lambda: node.process and node.process.pod.volume.is_open)
        assert node.process.pod.volume.replica.messages == 16
        world.network.cut.clear()
        await world.check_replicas()
        names = {path.name for path in node.directory.iterdir()}
        assert names <= {"catalog.json", "data", "lock", "reserve", state_file.NAME}
        return True

    operations = first
    while simulate(lambda world: crash(world, operations), mirrors=1):  # noqa: B023 - called at once
        operations += CRASH_STEP
    assert operations > 30


@pytest.mark.slow
@scenario
async def test_a_store_that_gets_its_first_mirrors_keeps_its_data(world):
    for node in world.nodes.values():
        node.wipe()
    single, world.spec["mirrors"], world.api.lease = world.nodes["pod-1"], 0, None
    world.configure()
    single.start()
    await world.until(lambda: single.process.hub)
    assert await world.publish("both", 10, process=single.process)
    await stopped(world, single)
    world.spec["mirrors"] = 2
    await world.start()
    await world.check_messages()
    await world.check_replicas()


@pytest.mark.slow
@scenario
async def test_data_written_without_mirrors_is_set_aside_when_its_old_cluster_returns(world):
    single = world.mirrors()[0]
    await stopped(world, single)
    world.spec["mirrors"] = 0
    world.spec["acceptOutdatedReplica"] = f"replica-{single.state.cluster[:8]}"
    world.configure(single)
    single.start()
    await world.until(lambda: single.process.hub)
    assert await world.publish("plain", 10, process=single.process)
    await stopped(world, single)
    world.spec["mirrors"] = 2
    await world.start()
    assert (single.name, "DivergedDataRetained") in world.problems()


@scenario
async def test_queue_implementation_that_cannot_be_replicated_does_not_open(world, monkeypatch):
    async def open_foreign(environment):
        return await open_variable(replace(environment, open_index=QueueIndex))

    monkeypatch.setattr(registry, "opener", lambda name: open_foreign)
    world.queues["foreign"] = {}
    world.configure()
    await world.until(lambda: (world.primary.name, "QueueCrashed") in world.problems())
    assert "which mirrors cannot keep" in world.problems()[world.primary.name, "QueueCrashed"]
    assert await world.publish("plain")


@pytest.mark.slow
@scenario
async def test_a_mirror_bounds_the_index_entries_in_its_memory_across_queues(world):
    names = [f"queue-{number}" for number in range(12)]
    world.queues |= {name: {} for name in names}
    world.configure()
    await asyncio.sleep(1)
    for name in names:
        assert await world.publish(name, 2, size=2000)
    await asyncio.sleep(1)
    pod = world.mirrors()[0].process.pod
    unsaved = sum(index.unsaved_bytes for levels in pod.volume.replica.queues.values() for index in levels)
    assert pod.volume.replica.messages == 12 * 2
    assert unsaved <= pod.volume.replica.storage.indexes.memory_budget < 12 * 2 * 2000
