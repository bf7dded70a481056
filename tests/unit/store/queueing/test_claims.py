"""Only the current holder of a claim removes messages, and only those that it was offered."""

import pytest

from forebay.backup.restore import RESTORED
from forebay.common.errors import FailedPreconditionError
from forebay.msgstore import RealDisk
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.backing.queue_directory import DATA
from forebay.store.storage import Storage
from support.common.fake_clock import FakeClock
from support.common.power_loss import PowerLossDisk
from support.common.sync_recorder import recorded_syncs
from support.store.hub import HubHarness, attach, queue


class Reader:
    """Remembers its token and the queue's incarnation."""

    def __init__(self, queues):
        self.queues = queues
        self.token = None
        self.incarnation = ""

    @property
    def queue(self):
        return self.queues.hub.queue("q")

    async def start(self):
        self.token = await self.queue.claim("reader")
        self.incarnation = (await self.positions()).incarnation
        return self

    async def positions(self):
        return await self.queue.positions(pb.GetPositionsRequest(token=self.token, incarnation=self.incarnation))

    async def read(self):
        request = pb.ReadRangeRequest(range=pb.PositionRange(end=1), incarnation=self.incarnation)
        return await self.queue.read_range(request)

    async def commit(self, position=1):
        return await self.queue.commit_positions(self.token, [position], self.incarnation)


@pytest.fixture
async def reader():
    """A reader that has been offered the only message of its queue."""
    queues = HubHarness(PowerLossDisk(), FakeClock())
    await queues.open(queue("q"))
    await queues.publish("q", b"kept")
    yield await Reader(queues).start()
    await queues.close()


async def assert_refused(reader, call, reason):
    with pytest.raises(FailedPreconditionError) as refused:
        await call(reader)
    assert refused.value.reason == reason
    assert await reader.queues.contents("q") == [b"kept"]


async def supersede(reader):
    await Reader(reader.queues).start()


async def release(reader):
    await reader.queue.release()


async def recreate(reader):
    queues = reader.queues
    await queues.apply()
    await queues.hub.erase("uid-q")
    await queues.apply(queue("q"))
    await queues.publish("q", b"kept")
    reader.token = (await Reader(queues).start()).token


@pytest.mark.quick("False-superseded", "False-released", "False-queue recreated")
@pytest.mark.parametrize(
    ("event", "calls", "reason"),
    [
        (supersede, [Reader.positions, Reader.commit], "CLAIM_LOST"),
        (release, [Reader.positions, Reader.commit], "CLAIM_LOST"),
        (recreate, [Reader.positions, Reader.read, Reader.commit], "QUEUE_REPLACED"),
    ],
    ids=["superseded", "released", "queue recreated"],
)
@pytest.mark.parametrize("power_loss", [False, True])
async def test_stale_reader_is_refused_and_removes_nothing(reader, event, calls, reason, power_loss):
    await event(reader)
    if power_loss:
        await reader.queues.restart(clean=False)
    for call in calls:
        await assert_refused(reader, call, reason)


async def test_reader_that_has_superseded_another_commits_after_a_power_loss(reader):
    successor = await Reader(reader.queues).start()
    await reader.queues.restart(clean=False)
    assert await successor.commit() == 1


async def test_position_that_was_not_offered_for_the_token_cannot_be_committed(reader):
    await reader.commit()
    await reader.queues.publish("q", b"kept")
    await reader.queue.positions(pb.GetPositionsRequest(observe=True))
    await assert_refused(reader, lambda _: reader.commit(2), "POSITION_NOT_RESERVED")


async def test_claim_offer_and_commit_survive_a_power_loss(reader):
    await reader.queues.restart(clean=False)
    assert await reader.commit() == 1
    await reader.queues.restart(clean=False)
    assert await reader.queues.contents("q") == []


async def test_claim_keeps_every_other_call_from_removing_messages(reader):
    async def consume(reader):
        attach(reader.queues.hub, "q", credit=1)

    for call in (
        consume,
        lambda _: reader.queue.get(1),
        lambda _: reader.queue.deliver_one(None),
        lambda _: reader.queue.purge(),
        lambda _: reader.queue.claim("other"),
    ):
        await assert_refused(reader, call, "CLAIMED")


async def test_restored_queue_keeps_its_new_incarnation_after_a_power_loss(tmp_path):
    async def incarnation(directory):
        queues = HubHarness(RealDisk(directory / DATA), FakeClock())
        hub = await queues.open(queue("q"))
        positions = await hub.queue("q").positions(pb.GetPositionsRequest())
        await queues.close()
        return positions.incarnation

    volume = tmp_path / "volume"
    before = await incarnation(volume)
    (volume / RESTORED).touch()
    with recorded_syncs(volume) as syncs:
        storage = await Storage.open(volume, FakeClock())
        survivor = syncs.copy_durable(tmp_path / "survivor")
    await storage.close()
    assert not (survivor / RESTORED).exists()
    assert await incarnation(survivor) != before
