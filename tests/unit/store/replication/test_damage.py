"""Damage costs no message while a replica can read it, and is recorded as a loss otherwise. On the simulation."""

import asyncio
import errno

import pytest

from forebay.msgstore import damage_log, scrubber
from forebay.msgstore.disk import RealFile
from forebay.msgstore.queue_index import summary
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.queueing import hub
from forebay.store.replication.mirror import state_file, volume
from support.store.hub import REJECT, RecordingConsumer
from support.store.simulation.loop import PROCESS
from support.store.simulation.network import API
from support.store.simulation.node import Node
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


@pytest.mark.quick("collect_garbage-5000")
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


@pytest.mark.slow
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


@pytest.mark.slow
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


@pytest.mark.slow
def test_mirror_finds_the_damage_that_its_start_has_not_read(monkeypatch):
    async def run(world):
        await fill(world, ENTRY)
        primary, mirror = world.primary, world.mirrors()[0]
        await restart_with_unread_damage(world, mirror)
        damaged = mirror.process.pod.volume.replica
        await world.until(lambda: mirror.process.pod.volume.replica is not damaged)
        await world.check_replicas()
        await world.until(lambda: not world.problems())
        assert world.primary is primary

    monkeypatch.setattr(summary, "MIN_SUMMARIZED_BYTES", 0)
    simulate(run)


@pytest.mark.slow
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


@pytest.mark.slow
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


@pytest.mark.slow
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
        assert "1 message could not be read" in world.problems()[world.primary.name, "MessagesLost"]
        await world.on(world.primary, world.primary.service._lifecycle.clear_losses())
        await fail_over(world)
        assert not losses(world)

    simulate(run)


def kill_and_corrupt_all(world):
    for number, node in enumerate(world.nodes.values()):
        node.kill()
        corrupt(node, number)


async def settled(world):
    """Wait until no handover for a repair can follow."""
    await asyncio.sleep(30)
    await world.until(lambda: world.all_in_sync() and not world.primary.pod.primary.repairs.waiting)
    await world.check_replicas()


@pytest.mark.quick("5000")
@pytest.mark.parametrize("size", [BODY, ENTRY])
def test_replicas_that_are_damaged_in_different_records_at_the_start_repair_each_other(size):
    async def run(world):
        await fill(world, size)
        kill_and_corrupt_all(world)
        await world.start()
        await settled(world)
        assert await numbers(world, "source") == list(range(COUNT))
        assert not any(node.process.pod.volume.retained() for node in world.nodes.values())

    simulate(run)


@pytest.mark.slow
def test_others_retain_their_data_if_all_replicas_have_lost_unknown_messages():
    async def run(world):
        await fill(world, BODY)
        kill_and_corrupt_all(world)
        for node in world.nodes.values():
            (node.directory / "data" / damage_log.MARKER).touch()
        await world.start()
        await asyncio.sleep(10)
        assert len(await numbers(world, "source")) == COUNT - 1
        assert losses(world)["source"] >= 1
        assert sum(len(node.process.pod.volume.retained()) for node in world.nodes.values()) == 2

    simulate(run)


def test_elected_damaged_replica_no_longer_counts_as_damaged():
    async def run(world):
        await fill(world, BODY)
        kill_and_corrupt_all(world)
        for node in world.nodes.values():
            node.start()
        await world.until(lambda: world.primary)
        assert not world.primary.pod.volume.state.damaged

    simulate(run)


def test_forced_promotion_of_a_replica_without_its_state_starts_a_new_cluster_and_records_a_loss():
    async def run(world):
        await fill(world, BODY)
        former_cluster, chosen = world.primary.pod.volume.state.cluster, world.mirrors()[0]
        for node in world.nodes.values():
            node.kill()
        (chosen.directory / state_file.NAME).write_bytes(b"unreadable")
        chosen.start()
        await world.until(lambda: (chosen.name, "NoPrimary") in world.problems())
        assert (await world.on(chosen.process, chosen.process.pod._candidate.promote(accept_data_loss=True))).promoted
        await world.until(lambda: world.primary and world.primary.service.ready())
        state = world.primary.pod.volume.state
        assert state.cluster not in ("", former_cluster)
        assert not state.damaged
        assert world.primary.service._lifecycle.report.losses

    simulate(run)


async def damage_while_alone(world, size, read=get, **settings):
    """Stop the mirrors, let the primary meet a damaged message, and return the mirrors."""
    await fill(world, size, **settings)
    primary, mirrors = world.primary, world.mirrors()
    for node in mirrors:
        node.stop()
    await world.until(lambda: len(world.api.members) == 1 and not any(node.process for node in mirrors))
    corrupt(primary.node)
    await world.on(primary, read(primary.hub.queue("source")))
    await world.until(lambda: (primary.name, "RepairPending") in world.problems())
    return mirrors


async def drain(queue):
    while (await queue.get(COUNT)).deliveries:
        pass


@pytest.mark.quick("100-False")
@pytest.mark.parametrize("restart", [False, True])
@pytest.mark.parametrize("size", [BODY, ENTRY])
def test_message_waits_for_the_mirror_that_is_away_while_the_others_are_served(size, restart):
    async def run(world):
        [mirror] = await damage_while_alone(world, size, drain)
        assert await world.publish("source")
        if restart:
            await asyncio.sleep(1)
            world.primary.node.kill()
            world.nodes[world.api.members[0]].start()
            await world.until(lambda: world.primary)
            await asyncio.sleep(1)
        problem = world.problems()[world.primary.name, "RepairPending"]
        assert f"1 message of queue 'source' cannot be read, and wait for a copy from {mirror.name}" in problem
        assert not losses(world)
        await world.start()
        await settled(world)
        assert await numbers(world, "source") == [VICTIM, COUNT]
        assert not world.problems()

    simulate(run, mirrors=1)


@pytest.mark.slow
def test_dead_letter_waits_for_the_last_mirror_and_a_damaged_one_still_supplies_it():
    async def run(world):
        empty, damaged = await damage_while_alone(world, BODY, expire, ttl=f"{TTL_SECONDS}s")
        empty.wipe()
        empty.start()
        await world.until(lambda: empty.name in world.primary.pod.members())
        assert f"a copy from {damaged.name}:" in world.problems()[world.primary.name, "RepairPending"]
        (damaged.directory / "data" / damage_log.MARKER).touch()
        await world.start()
        await settled(world)
        assert await numbers(world, "plain") == list(range(COUNT))
        assert not world.problems()

    simulate(run)


@pytest.mark.quick("corrupt")
@pytest.mark.parametrize("answer", [corrupt, Node.wipe])
def test_loss_is_recorded_once_the_mirror_has_no_readable_copy_either(answer):
    async def run(world):
        [mirror] = await damage_while_alone(world, BODY, drain)
        answer(mirror)
        await world.start()
        await world.until(lambda: world.primary and losses(world))
        await world.on(world.primary, drain(world.primary.hub.queue("source")))
        await settled(world)
        assert losses(world) == {"source": 1}
        assert [reason for _, reason in world.problems()] == ["MessagesLost"]

    simulate(run, mirrors=1)


@pytest.mark.slow
def test_lost_message_that_is_still_queued_is_no_difference_between_replicas():
    async def run(world):
        await fill(world, BODY)
        [mirror] = world.mirrors()
        mirror.wipe()
        await world.until(lambda: mirror.name not in world.api.members)
        corrupt(world.primary.node)
        await world.start()
        await asyncio.sleep(10)
        assert losses(world) == {"source": 1}
        assert [each.repairs for each in world.primary.pod.comparisons()] == [0]

    simulate(run, mirrors=1)


@pytest.mark.slow
def test_unconfirmed_message_of_a_former_primary_is_not_taken_for_a_copy():
    async def run(world):
        world.queues["source"] = {"bindings": ["source"]}
        await world.start()
        former, [successor] = world.primary, world.mirrors()
        world.network.cut |= {(former.name, successor.name), (former.name, API)}
        world.publish("source", 1, BODY)
        await asyncio.sleep(0.5)
        former.node.kill()
        await world.until(lambda: world.primary and len(world.api.members) == 1)
        assert await world.publish("source", 1, BODY)
        successor.stop()
        await world.until(lambda: successor.process is None)
        corrupt(successor, 1)
        successor.start()
        await world.until(lambda: world.primary)
        await world.on(world.primary, drain(world.primary.hub.queue("source")))
        world.network.cut.clear()
        await world.start()
        await settled(world)
        assert (await numbers(world, "source"), losses(world)) == ([], {"source": 1})

    simulate(run, mirrors=1)
