"""A queue's directory that vanishes from a replica is repaired, or recorded as a loss. On the simulation."""

import asyncio
import shutil

import pytest

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.backing.queue_directory import DATA, queue_path
from forebay.store.broker.broker import DEFINITIONS_QUEUE, MQTT_LOG_QUEUE
from forebay.store.queueing.publishing.topology import TOPIC_EXCHANGE, Binding
from support.store.simulation.world import QUEUES, scenario, simulate

COUNT = 3
PLAIN = queue_path("uid-plain")


async def fill(world, process):
    """Declare the queue `jobs` with messages, and return the directories by what they hold."""

    async def declare():
        broker = process.service._serving.broker
        await broker.queues.create(pb.QueueDeclaration(name="jobs", durable=True))
        process.hub.router.topology.rebind([], [Binding(TOPIC_EXCHANGE, "jobs", "jobs")])
        await broker.mqtt_log.open()
        return broker.queues.by_name["jobs"].process.spec.uid

    uid = await world.on(process, declare())
    assert await world.publish("jobs", COUNT, process=process)
    uids = {"declared": uid, "definitions": DEFINITIONS_QUEUE.uid, "mqtt": MQTT_LOG_QUEUE.uid}
    return {name: f"{DATA}/{queue_path(uid)}" for name, uid in uids.items()}


@pytest.mark.slow
@pytest.mark.parametrize("victim", ["declared", "definitions", "mqtt"])
def test_replica_without_a_queue_is_not_elected_and_gets_a_new_copy(victim):
    async def run(world):
        await world.start()
        directory = (await fill(world, world.primary))[victim]
        damaged = world.primary.node
        for node in world.nodes.values():
            node.kill()
        shutil.rmtree(damaged.directory / directory)
        await world.start()
        await world.check_replicas()
        assert world.primary.node is not damaged
        assert all((node.directory / directory).is_dir() for node in world.nodes.values())
        assert len(await world.contents("jobs")) == COUNT
        await world.until(lambda: not world.problems())

    simulate(run)


@pytest.mark.quick("declared-jobs", "mqtt-internal-mqtt-messages")
@pytest.mark.parametrize(
    ("victim", "name"), [("declared", "jobs"), ("definitions", DEFINITIONS_QUEUE.uid), ("mqtt", MQTT_LOG_QUEUE.uid)]
)
def test_store_without_mirrors_records_the_loss_once(victim, name):
    async def start(node):
        node.start()
        await node.world.until(lambda: node.process.hub)
        await asyncio.sleep(1)
        return [(loss.reason, loss.name, loss.kind) for loss in node.process.service._lifecycle.report.losses]

    async def run(world):
        [node] = world.nodes.values()
        world.configure()
        await start(node)
        directory = (await fill(world, node.process))[victim]
        node.kill()
        shutil.rmtree(node.directory / directory)
        assert await start(node) == [("DataMissing", name, "")]
        await world.on(node.process, node.process.service._lifecycle.clear_losses())
        node.kill()
        assert await start(node) == []

    simulate(run, mirrors=0)


async def saved_queue(world):
    """Leave messages in the files of the queue `plain`, and return its directory on the primary."""
    assert await world.publish("plain", COUNT)
    await world.on(world.primary, world.primary.hub.storage.trimmer.trim())
    return world.primary.directory / DATA / PLAIN


async def configure(world, *names):
    world.queues = {name: QUEUES[name] for name in names}
    world.configure()
    await asyncio.sleep(5)


@pytest.mark.quick("False")
@pytest.mark.parametrize("while_detached", [True, False])
@scenario
async def test_mirrors_repair_a_queue_that_vanishes_from_a_running_primary(world, while_detached):
    directory = await saved_queue(world)
    if while_detached:
        await configure(world)
    shutil.rmtree(directory)
    await configure(world)
    await configure(world, "plain")
    await world.check_replicas()
    await world.check_messages()


@scenario
async def test_mirrors_repair_a_queue_that_vanishes_while_it_restarts(world):
    directory, hub = await saved_queue(world), world.primary.hub
    hub.queue("plain").live.crash(RuntimeError("planted"))
    await world.until(lambda: hub.storage.logged.find(PLAIN) is None, every=0.001)
    shutil.rmtree(directory)
    await asyncio.sleep(10)
    await world.check_replicas()
    await world.check_messages()


@pytest.mark.slow
@scenario
async def test_reverted_queue_brings_back_no_message(world):
    directory = await saved_queue(world)
    shutil.copytree(directory, world.root / "copy")
    await world.on(world.primary, world.primary.hub.queue("plain").get(COUNT - 1))
    await configure(world)
    await world.on(world.primary, world.primary.hub.storage.trimmer.trim())
    shutil.rmtree(directory)
    (world.root / "copy").rename(directory)
    await configure(world, "plain")
    await world.check_replicas()
    assert len(await world.contents("plain")) == 1


@pytest.mark.quick("*.segment")
@pytest.mark.parametrize("pattern", ["*", "*.segment"])
def test_mirror_that_was_away_retains_what_a_running_primary_has_lost(pattern):
    async def run(world):
        await world.start()
        directory = await saved_queue(world)
        [mirror] = world.mirrors()
        mirror.stop()
        await configure(world)
        for path in directory.glob(pattern):
            path.unlink()
        await configure(world, "plain")
        await world.start()
        assert list(mirror.directory.glob(f"retained/*/{DATA}/{PLAIN}/*.segment"))
        assert world.primary.service._lifecycle.report.losses

    simulate(run, mirrors=1)
