"""`spec.minInSyncReplicas` and former replicas, on the simulation. All times are virtual."""

import asyncio
import re

import pytest

from forebay.common.errors import UnavailableError
from forebay.store.replication.minimum_replicas import MinimumReplicas
from support.store.hub import DUPLICATE, RecordingPublisher, message
from support.store.simulation.world import scenario, simulate


async def require(world, minimum):
    world.spec["minInSyncReplicas"] = minimum
    world.configure()
    await asyncio.sleep(1)


async def lose_mirrors(world):
    """Require two replicas, lose both mirrors, and return them with a publish that was in flight."""
    await require(world, 2)
    assert await world.publish("plain", 10)
    mirrors = world.mirrors()
    for node in mirrors:
        node.kill(silent=True)
    publishing = world.publish("plain")
    await asyncio.sleep(30)
    return mirrors, publishing


@pytest.mark.slow
@scenario
async def test_below_min_in_sync_replicas_confirms_pause_and_consumers_continue(world):
    mirrors, publishing = await lose_mirrors(world)
    primary = world.primary
    assert not publishing.done()
    assert primary.hub.blocked.startswith("REPLICAS: only 1 of the 2 required replicas")
    assert [alarm.kind for alarm in primary.hub.snapshot().alarms] == ["REPLICAS"]
    assert (primary.name, "ReplicasAlarm") in world.problems()
    assert primary.service.ready()
    await world.consume(primary, "plain", 8)
    assert world.settled
    mirrors[0].start()
    assert await publishing
    assert not primary.hub.blocked
    await world.check_messages()


@pytest.mark.slow
@scenario
async def test_under_replicated_message_is_not_reported_as_duplicate_or_last_number(world):
    primary = world.primary
    mirrors, _ = await lose_mirrors(world)
    RecordingPublisher(primary.hub, "meter", 1).send([message("plain", b"x")])
    await asyncio.sleep(1)
    again = RecordingPublisher(primary.hub, "meter", 1)
    again.send([message("plain", b"x")])
    await asyncio.sleep(1)
    assert not again.poll()
    with pytest.raises(UnavailableError, match="only 1 of the 2 required replicas"):
        await primary.hub.last_number("meter")
    assert await primary.hub.last_number("unknown") is None
    mirrors[0].start()
    await world.until(again.poll)
    assert again.poll() == [DUPLICATE]
    assert await primary.hub.last_number("meter") == 1


@pytest.mark.slow
@scenario
async def test_lowering_min_in_sync_replicas_releases_pending_confirms(world):
    _, publishing = await lose_mirrors(world)
    await require(world, 1)
    assert publishing.done()
    assert publishing.result()


@pytest.mark.slow
@scenario
async def test_held_confirms_do_not_delay_a_shutdown(world):
    await lose_mirrors(world)
    source = RecordingPublisher(world.primary.hub)
    source.send([message("plain", b"x")])
    await asyncio.sleep(1)
    source.changed.clear()
    world.primary.context.run(world.primary.service.quiesce)
    assert source.changed.is_set(), "a stream whose client has finished sending has no other reason to wake"
    with pytest.raises(UnavailableError, match="shutting down and confirms no more messages"):
        source.poll()


@pytest.mark.slow
@scenario
async def test_losing_the_lone_primary_loses_no_confirmed_message(world):
    mirrors, _ = await lose_mirrors(world)
    world.primary.node.wipe()
    for node in world.nodes.values():
        node.start()
    await asyncio.sleep(15)
    chosen = mirrors[0].process
    await world.on(chosen, chosen.pod._candidate.promote(accept_data_loss=True))
    await world.until(lambda: world.primary)
    assert await world.publish("plain")
    await world.check_messages()


@pytest.mark.slow
def test_confirmed_messages_survive_the_loss_of_the_primary_and_a_power_loss_of_the_mirror():
    async def run(world):
        world.spec["minInSyncReplicas"] = 2
        await world.start()
        (mirror,), primary = world.mirrors(), world.primary.node
        for _ in range(2):  # The first step also creates files, which are synced anyway.
            assert await world.publish("both")
        primary.wipe()
        mirror.kill(power_loss=True)
        for node in (primary, mirror):
            node.start()
        await world.until(world.all_in_sync)
        await world.check_messages()

    simulate(run, mirrors=1)


async def interrupt_step(world, operation):
    """Kill the only mirror at a disk operation of a publish to two queues, and return it with that publish."""
    world.spec["minInSyncReplicas"] = 2
    await world.start()
    assert await world.publish("both")
    await asyncio.sleep(3)
    (mirror,) = world.mirrors()
    mirror.process.crash_in = operation
    publishing = world.publish("both", 2)
    await world.until(lambda: mirror.process is None, within=0.5, every=0.001)
    return mirror, publishing


OPERATIONS = [1, 2]
"""The write of that publish's record, and its sync."""


@pytest.mark.slow
@pytest.mark.parametrize("operation", OPERATIONS)
def test_confirmed_messages_recovered_from_an_interrupted_write_survive_a_power_loss(operation):
    async def run(world):
        mirror, publishing = await interrupt_step(world, operation)
        assert await publishing
        primary = world.primary.node
        primary.wipe()
        mirror.kill(power_loss=True)
        for node in (primary, mirror):
            node.start()
        await world.until(world.all_in_sync)
        assert len(world.confirmed) == 6
        await world.check_messages()

    simulate(run, mirrors=1)


@pytest.mark.slow
@pytest.mark.parametrize("operation", OPERATIONS)
def test_the_simulation_counts_exactly_the_copies_that_a_mirror_recovers(operation):
    async def run(world):
        mirror, _ = await interrupt_step(world, operation)
        world.primary.node.kill()
        await world.until(lambda: world.primary)
        held = {(queue, body) for queue in world.queues for body in await world.contents(queue)}
        assert len(held) == (2 if operation == 1 else 6)
        assert {pair for pair, pods in world.copies.items() if mirror.name in pods} == held

    simulate(run, mirrors=1)


@pytest.mark.slow
def test_the_simulation_reports_a_confirm_below_the_minimum(monkeypatch):
    async def run(world):
        _, publishing = await interrupt_step(world, 2)
        await publishing

    monkeypatch.setattr(MinimumReplicas, "_evaluate", lambda *_: None)
    with pytest.raises(AssertionError, match="confirmed with fewer than 2 copies"):
        simulate(run, mirrors=1)


@pytest.mark.slow
@scenario
async def test_a_rollout_never_blocks_publishers_with_two_of_three_replicas_required(world):
    await require(world, 2)
    logged = len(world.log)
    for node in (*world.mirrors(), world.primary.node):
        node.stop()
        await world.until(lambda node=node: node.process is None and world.primary)
        assert await world.publish("plain")
        node.start()
        await world.until(world.all_in_sync)
    assert not [line for line in world.log[logged:] if "REPLICAS" in line]


@scenario
async def test_former_mirror_serves_standalone_only_with_accept_outdated_replica(world):
    async def restart_alone():
        for each in world.nodes.values():
            each.kill()
        world.spec["mirrors"] = 0
        world.configure()
        node.start()
        await asyncio.sleep(5)

    assert await world.publish("plain", 6)
    node = world.mirrors()[0]
    await restart_alone()
    state = node.state
    assert not node.process.service.ready()
    assert not node.process.hub
    problem = world.problems()[node.name, "ReplicaOutdated"]
    assert node.process.service._unavailable().message == problem
    world.spec["acceptOutdatedReplica"] = "replica-other"
    await restart_alone()
    assert not node.process.hub
    assert node.state == state

    (world.spec["acceptOutdatedReplica"],) = re.findall(r"replica-\w+", problem)
    world.configure()
    await world.until(lambda: node.process.hub and node.process.service.ready())
    assert not world.problems()
    del world.spec["acceptOutdatedReplica"]
    await restart_alone()
    assert (await world.on(node.process, node.process.hub.queue("plain").browse(0, 10))).deliveries


async def is_confirmed(world):
    publishing = world.publish("plain")
    await asyncio.sleep(30)
    return publishing.done() and publishing.result()


async def kill(world, nodes):
    for node in nodes:
        node.kill()
    await asyncio.sleep(30)


@pytest.mark.slow
@scenario
async def test_by_default_two_mirrors_keep_a_lone_primary_from_confirming_also_after_its_restart(world):
    await require(world, None)
    (first, second), primary = world.mirrors(), world.primary.node
    await kill(world, [first])
    assert await is_confirmed(world)
    await kill(world, [second])
    assert not await is_confirmed(world)

    await kill(world, [primary])
    primary.start()
    await world.until(lambda: world.primary)
    assert not await is_confirmed(world)

    first.start()
    await world.until(lambda: not world.primary.hub.blocked)
    assert await is_confirmed(world)


@pytest.mark.slow
@pytest.mark.parametrize("remedy", [{"minInSyncReplicas": 1}, {"mirrors": 1}])
def test_lone_primary_confirms_once_the_manifest_allows_it(remedy):
    async def run(world):
        del world.spec["minInSyncReplicas"]
        await world.start()
        await kill(world, world.mirrors())
        assert not await is_confirmed(world)
        world.spec |= remedy
        world.configure()
        assert await is_confirmed(world)

    simulate(run)


@pytest.mark.slow
def test_adding_a_second_mirror_blocks_no_publisher_while_the_first_is_down():
    async def run(world):
        del world.spec["minInSyncReplicas"]
        await world.start()
        await kill(world, world.mirrors())
        assert await is_confirmed(world)
        world.spec["mirrors"] = 2
        world.configure()
        assert await is_confirmed(world)

    simulate(run, mirrors=1)
