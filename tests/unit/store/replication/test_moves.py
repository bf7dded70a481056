"""A mirror stores a move as a whole, and a failover neither loses nor repeats it."""

import asyncio
from array import array
from random import Random

import pytest

from forebay.msgstore import DiskFullError
from forebay.pb.store.v1 import mirror_pb2 as pb
from forebay.pb.store.v1 import store_pb2
from forebay.store.backing.run import Run
from forebay.store.queueing.dead_letters.set_aside import SET_ASIDE
from forebay.store.replication.mirror.replica import Replica
from forebay.store.replication.primary import changes
from forebay.store.replication.primary.followers import Followers
from forebay.store.replication.steps import ReceivedStep
from forebay.store.storage import Storage
from support.common.fake_clock import FakeClock
from support.store.hub import REJECT, REQUEUE, RecordingConsumer
from support.store.moves import RecordingDisk
from support.store.simulation.world import scenario, simulate
from support.suite.cases import long_except

BODY = b"x" * 1000
CONTENT = store_pb2.Message(body=BODY).SerializeToString()
RUN = Run(0, [bytes(15) + b"1"], array("I", [len(CONTENT)]), [CONTENT], persistent=True)
BEFORE, AFTER = ("source",), ("first", "second")
UIDS = {name: name for name in (*BEFORE, *AFTER)}
MOVE = ReceivedStep(
    changes=[*changes.copied("first", RUN), *changes.copied("second", RUN), changes.moved("source", RUN.span, None)]
)


@pytest.fixture
async def replica(tmp_path):
    """A mirror whose queue `source` has the message in a segment file."""
    replica = Replica(tmp_path, await Storage.open_on(RecordingDisk(), FakeClock()))
    opened = [pb.QueueChange(uid=uid, opened=pb.MirrorOpened(next=[0])) for uid in UIDS]
    await replica.apply(ReceivedStep(changes=[*opened, *changes.copied("source", RUN)]), sync=True)
    await replica.storage.trimmer.trim()
    replica.storage.disk.record()
    yield replica
    await replica.storage.close()


@pytest.mark.slow
@pytest.mark.parametrize("sync", [True, False])
async def test_checkpoints_of_a_mirror_do_not_split_a_move(replica, sync):
    write = replica._write
    (source,) = replica.queues["source"]

    async def write_between_checkpoints(*arguments, **options):
        source.checkpoint(taken_only=True)
        await write(*arguments, **options)
        source.checkpoint(taken_only=True)

    replica._write = write_between_checkpoints
    await replica.apply(MOVE, sync=sync)
    assert await replica.storage.disk.outcomes(BODY, **UIDS) == {BEFORE, AFTER}


async def test_full_mirror_writes_no_part_of_a_move_when_it_closes(replica):
    disk = replica.storage.disk
    disk.limit = disk.used() + len(BODY) * 3 // 2
    with pytest.raises(DiskFullError):
        await replica.apply(MOVE, sync=True)
    await asyncio.to_thread(replica.storage._close_preloaded)
    assert await disk.outcomes(BODY, **UIDS) == {BEFORE}


async def reject_first_message(world):
    """Give the queue `work` a message, which goes to the other two queues when the function returned rejects it."""
    world.queues["work"] = {"bindings": ["work"], "deadLetter": {"address": "both"}}
    world.configure()
    await world.until(lambda: "work" in world.primary.hub.router.queues)
    assert await world.publish("work", size=5000)
    primary = world.primary
    consumer = primary.context.run(RecordingConsumer, primary.hub, "work")
    await world.on(primary, consumer.deliveries(1))
    await asyncio.sleep(1)
    return lambda: primary.context.run(consumer.settle, 1, disposition=REJECT)


async def counts(world):
    return [len(await world.contents(name)) for name in ("work", "plain", "ranked")]


@scenario
async def test_dead_letter_that_has_reached_the_mirrors_has_left_its_source_there(world):
    reject = await reject_first_message(world)
    old = world.primary
    followers = old.pod.primary.followers
    commit = followers.commit

    async def commit_and_die():
        await commit()
        if old.hub.moves.pending:
            old.node.kill()
            await asyncio.sleep(1000)

    followers.commit = commit_and_die
    reject()
    await world.until(lambda: world.primary not in (None, old))
    assert await counts(world) == [0, 1, 1]
    old.node.start()
    await world.check_replicas()


@pytest.mark.slow
@pytest.mark.parametrize("store_moves", [True, False], ids=["in sync", "while a mirror catches up"])
def test_letter_that_is_set_aside_outlasts_a_failover_once(monkeypatch, store_moves):
    monkeypatch.setattr(Followers, "store_moves", store_moves)

    async def run(world):
        await world.start()
        reject = await reject_first_message(world)
        world.queues["work"] |= {"deadLetter": {"address": "nowhere"}, "deadLetterStrategy": "AtMostOnce"}
        world.configure()
        old = world.primary
        await world.until(lambda: not old.hub.queue("work").spec.retains_dead_letters)
        reject()
        await asyncio.sleep(1)
        old.node.kill()
        await world.until(lambda: world.primary not in (None, old) and SET_ASIDE in world.primary.hub.router.internal)
        assert await counts(world) == [0, 0, 0]
        assert world.primary.hub.router.internal[SET_ASIDE].ready_messages == 1

    simulate(run, 0)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(4))
def test_job_at_its_delivery_limit_is_kept_once_although_the_primary_crashes(seed):
    async def run(world):
        def kept():
            queue = world.primary and world.primary.hub.router.queues.get("work")
            return queue.status().failed if queue else 0

        world.queues["work"] = {"bindings": ["work"], "deliveryLimit": 1}
        await world.start()
        assert await world.publish("work", size=5000)
        old = world.primary
        consumer = old.context.run(RecordingConsumer, old.hub, "work")
        await world.on(old, consumer.deliveries(1))
        await asyncio.sleep(1)
        old.crash_in = seed + 1
        old.context.run(consumer.settle, 1, disposition=REQUEUE)
        await asyncio.sleep(20)
        old.crash_in = 0
        await world.until(world.all_in_sync)
        new = world.primary
        consumer = new.context.run(RecordingConsumer, new.hub, "work")
        await asyncio.sleep(1)
        new.context.run(consumer.poll)
        new.context.run(consumer.close)
        await world.until(kept)
        assert (await world.contents("work"), kept()) == ([], 1)
        await world.check_replicas()

    simulate(run, seed)


@pytest.mark.slow
@pytest.mark.parametrize("seed", long_except([0, 1, 2], range(40), "further seeds"))
def test_jobs_that_fail_and_are_replayed_stay_in_one_place_while_pods_crash(seed):
    async def churn(node):
        consumer = RecordingConsumer(node.hub, "work", credit=3)
        await asyncio.sleep(0.05)
        consumer.poll()
        for delivery in consumer.received:
            consumer.settle(delivery.number, disposition=random.choice([REJECT, REQUEUE]))
        await asyncio.sleep(random.choice([0, 0.01, 0.1]))
        consumer.close()
        await node.hub.replay_failed(store_pb2.ReplayFailedRequest(queue="work", count=random.randint(1, 2)))

    async def run(world):
        world.queues["work"] = {"bindings": ["work"], "deliveryLimit": 1}
        await world.start()
        for size in (10, 5000) * 3:
            assert await world.publish("work", size=size)
        jobs = await world.contents("work")
        for _ in range(6):
            victim = random.choice([world.primary, *(node.process for node in world.nodes.values())])
            victim.crash_in = random.randint(1, 8)
            await world.on(world.primary, churn(world.primary))
            await asyncio.sleep(20)
            victim.crash_in = 0
            await world.until(world.all_in_sync)
        assert world.primary.hub.queue("work").failed, "no job has failed"
        await world.on(world.primary, world.primary.hub.replay_failed(store_pb2.ReplayFailedRequest(queue="work")))
        assert sorted(await world.contents("work")) == sorted(jobs)
        await world.check_replicas()

    random = Random(seed)
    simulate(run, seed)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(3))
def test_expired_messages_reach_each_target_once_while_pods_crash(seed):
    async def run(world):
        world.queues["work"] = {"bindings": ["work"], "ttl": "1s", "deadLetter": {"address": "both"}}
        await world.start()
        for _ in range(4):
            for _ in range(3):
                assert await world.publish("work", 3, size=world.random.choice([0, 5000]))
            victim = world.random.choice([world.primary, world.random.choice(world.mirrors()).process])
            victim.crash_loses_power = world.random.random() < 0.5
            victim.crash_in = world.random.randint(1, 4)
            await asyncio.sleep(20)
            victim.crash_in = 0
            await world.until(world.all_in_sync)
        published = sorted(body for _, body in world.confirmed)
        assert await world.contents("work") == []
        assert [sorted(await world.contents(name)) for name in ("plain", "ranked")] == [published, published]
        await world.check_replicas()

    simulate(run, seed)
