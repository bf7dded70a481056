"""Damage costs no message while a replica can read it, and is recorded as a loss otherwise. On the simulation."""

import asyncio
import errno

import pytest

from forebay.msgstore import scrubber
from forebay.msgstore.disk import RealFile
from forebay.msgstore.queue_index import summary
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.queueing import hub
from forebay.store.replication.mirror import volume
from support.store.hub import REJECT, RecordingConsumer
from support.store.simulation.loop import PROCESS
from support.store.simulation.world import simulate

COUNT = 12
VICTIM = 9
"""Number of the message that is damaged."""
BODY, ENTRY = 5000, 100
"""Sizes of a message in the message store, and of one that is embedded in its index entry."""
TTL_SECONDS = 60


@pytest.fixture(autouse=True)
def cold_queues(monkeypatch):
    monkeypatch.setattr(hub, "PRELOAD_MESSAGES", 0)


async def fill(world, size, **settings):
    """Leave messages in the queue `source` that the primary has only in its files. Its dead letters go to `plain`."""
    world.queues["source"] = {"bindings": ["source"], "deadLetter": {"address": "plain"}, **settings}
    await world.start()
    assert await world.publish("source", COUNT, size)
    first = world.primary.node
    for node in world.mirrors():
        await world.on(node.process, node.process.pod.volume.replica.storage.trimmer.trim())
    first.stop()
    await world.until(lambda: first.process is None)
    await world.start()


def corrupt(node, number=VICTIM):
    assert node.corrupt((b"%d" % number).ljust(ENTRY))


async def numbers(world, *queues):
    return sorted([int(body) for queue in queues for body in await world.contents(queue)])


def losses(world):
    return {loss.name: loss.messages for loss in world.primary.service._lifecycle.report.losses if loss.name}


async def get(queue):
    await queue.get(COUNT)


async def browse(queue):
    page = await queue.browse(0, COUNT)
    pytest.fail(f"a page of {len(page.deliveries)} messages was returned")


async def read_range(queue):
    await queue.read_range(pb.ReadRangeRequest(range=pb.PositionRange(start=0, end=COUNT)))
    pytest.fail("a range with a gap was returned")


async def reject(queue):
    consumer = RecordingConsumer(PROCESS.get().hub, "source")
    await consumer.deliveries(COUNT - 1)
    consumer.settle(1, COUNT - 1, REJECT)


async def expire(queue):
    await asyncio.sleep(TTL_SECONDS)


async def collect_garbage(queue):
    bodies = PROCESS.get().hub.storage.persistent
    bodies._writer.seal_garbage(0)
    bodies._collector._combine([*bodies._shared.files.values()])
    await asyncio.sleep(5)


@pytest.mark.parametrize(
    ("read", "size"),
    [
        *((read, BODY) for read in (get, browse, read_range, reject, expire, collect_garbage)),
        *((read, ENTRY) for read in (get, expire)),
    ],
)
def test_primary_that_cannot_read_a_message_is_replaced_and_repaired(read, size):
    async def run(world):
        await fill(world, size, **({"ttl": f"{TTL_SECONDS}s"} if read is expire else {}))
        damaged = world.primary
        corrupt(damaged.node)
        await world.on(damaged, read(damaged.hub.queue("source")))
        await world.until(lambda: not damaged.alive)
        await world.check_replicas()
        await asyncio.sleep(2)
        assert await numbers(world, "source", "plain") == list(range(COUNT))
        assert not world.problems()

    simulate(run)


def test_read_error_of_the_primary_loses_no_dead_letter(monkeypatch):
    async def run(world):
        def failing(file, buffer, offset, *, wait):
            if PROCESS.get() is damaged:
                raise OSError(errno.EIO, "Input/output error")
            return pread_into(file, buffer, offset, wait=wait)

        await fill(world, BODY, ttl=f"{TTL_SECONDS}s")
        damaged, pread_into = world.primary, RealFile.pread_into
        monkeypatch.setattr(RealFile, "pread_into", failing)
        await world.until(lambda: not damaged.alive)
        await world.check_replicas()
        await asyncio.sleep(2)
        assert await numbers(world, "plain") == list(range(COUNT))

    simulate(run)


@pytest.mark.parametrize("size", [BODY, ENTRY])
def test_mirror_is_not_filled_from_a_damaged_primary(size):
    async def run(world):
        await fill(world, size)
        damaged = world.primary
        corrupt(damaged.node)
        world.mirrors()[0].wipe()
        await world.start()
        await world.until(lambda: not damaged.alive)
        await world.check_replicas()
        assert await numbers(world, "source") == list(range(COUNT))

    simulate(run)


def test_mirror_that_finds_damage_gets_a_new_copy():
    async def run(world):
        await fill(world, BODY)
        primary, mirror = world.primary, world.mirrors()[0].process
        corrupt(mirror.node)
        bodies = mirror.pod.volume.replica.storage.persistent
        [index] = mirror.pod.volume.replica.queues["uid-source"]
        ids = [id for id, _ in index.references()]
        assert None in await world.on(mirror, bodies.fetch(ids))
        assert mirror.pod.mirror.status().state.damaged
        await world.until(lambda: mirror.pod.volume.replica.storage.persistent is not bodies)
        await world.check_replicas()
        await world.until(lambda: not world.problems())
        assert world.primary is primary

    simulate(run)


async def restart_with_unread_damage(world, node):
    """Damage an index entry of a mirror while it is stopped. Its summary keeps the next start from noticing."""
    node.stop()
    await world.until(lambda: node.process is None)
    corrupt(node)
    await world.start()
    assert not node.process.pod.volume.damage.pending


def test_mirror_finds_the_damage_that_its_start_has_not_read(monkeypatch):
    async def run(world):
        await fill(world, ENTRY)
        primary, mirror = world.primary, world.mirrors()[0]
        await restart_with_unread_damage(world, mirror)
        damaged = mirror.process.pod.volume.replica
        await world.until(lambda: mirror.process.pod.volume.replica is not damaged)
        await world.check_replicas()
        assert (world.primary, world.problems()) == (primary, {})

    monkeypatch.setattr(summary, "MIN_SUMMARIZED_BYTES", 0)
    simulate(run)


def test_elected_mirror_with_undiscovered_damage_costs_no_healthy_copy(monkeypatch):
    async def run(world):
        await fill(world, ENTRY)
        former, successor = world.primary.node, world.mirrors()[0]
        await restart_with_unread_damage(world, successor)
        former.stop()
        await world.until(lambda: former.process is None)
        await world.start()
        damaged = world.primary
        assert damaged.node is successor
        await world.on(damaged, get(damaged.hub.queue("source")))
        await world.until(lambda: not damaged.alive)
        await world.check_replicas()
        assert await numbers(world, "source") == list(range(COUNT))
        assert not losses(world)

    monkeypatch.setattr(summary, "MIN_SUMMARIZED_BYTES", 0)
    monkeypatch.setattr(scrubber, "PAUSE_SECONDS", 3600)
    simulate(run)


def test_new_copy_is_read_back_in_full_despite_its_summaries(monkeypatch):
    async def run(world):
        async def open_after_damage(directory, *arguments):
            for path in directory.glob("data/queues/*/*.segment") if directory.name == volume.INCOMING else ():
                path.write_bytes(path.read_bytes().replace(b"%d " % VICTIM, b"x "))
            return await open_replica(directory, *arguments)

        await fill(world, ENTRY)
        mirror, open_replica = world.mirrors()[0], volume.Replica.open
        monkeypatch.setattr(volume.Replica, "open", open_after_damage)
        await world.on(mirror.process, mirror.process.pod.volume.save(damaged=True))
        mirror.kill()
        mirror.start()
        await world.until(
            lambda: "does not read back" in world.primary.pod.primary.connector.problems.get(mirror.name, "")
        )

    monkeypatch.setattr(summary, "MIN_SUMMARIZED_BYTES", 0)
    simulate(run)


def test_message_that_no_replica_can_read_is_a_loss_until_it_is_cleared():
    async def fail_over(world):
        old = world.primary.node
        old.kill()
        await world.until(lambda: world.primary)
        await world.start()

    async def run(world):
        await fill(world, BODY, ttl=f"{TTL_SECONDS}s")
        for node in world.nodes.values():
            corrupt(node)
        await asyncio.sleep(TTL_SECONDS + 30)
        await world.check_replicas()
        assert await numbers(world, "plain") == [number for number in range(COUNT) if number != VICTIM]
        del world.queues["source"]
        world.configure()
        await fail_over(world)
        assert losses(world) == {"source": 1}
        assert "1 messages could not be read" in world.problems()[world.primary.name, "MessagesLost"]
        await world.on(world.primary, world.primary.service._lifecycle.clear_losses())
        await fail_over(world)
        assert not losses(world)

    simulate(run)


def test_store_goes_on_if_all_replicas_are_damaged_at_the_start_and_the_others_keep_their_data():
    async def run(world):
        await fill(world, BODY)
        for number, node in enumerate(world.nodes.values()):
            node.kill()
            corrupt(node, number)
        await world.start()
        await asyncio.sleep(10)
        assert len(await numbers(world, "source")) == COUNT - 1
        assert losses(world) == {"source": 1}
        assert sum(len(node.process.pod.volume.retained()) for node in world.nodes.values()) == 2

    simulate(run)
