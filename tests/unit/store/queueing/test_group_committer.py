"""When a group commit starts, and which queues it includes."""

import asyncio

import pytest

from forebay.msgstore import JournalPosition
from forebay.store.backing.protocol import Batch
from forebay.store.queueing.commit.group_committer import FsyncPolicy, GroupCommitter
from forebay.store.storage import Storage
from support.common.fake_clock import FakeClock
from support.common.power_loss import PowerLossDisk


class FakeQueue:
    """A fake queue that records its committed batches."""

    checkpoint_due = False
    unsynced = False
    logged = False

    def __init__(self):
        self.changes = 0
        self.settled = []
        self.take_marks = asyncio.Event()

    def take(self):
        return Batch((JournalPosition(self.changes),), (self.changes,), (0,))

    def write(self, batch, *, sync):
        assert sync

    def settle(self, batch):
        self.settled.append(batch.arrivals[0])
        self.take_marks.set()

    def crash(self, error):
        raise error

    async def until_settled(self):
        async with asyncio.timeout(20):
            self.take_marks.clear()
            await self.take_marks.wait()


@pytest.fixture
async def committer():
    storage = await Storage.open_on(PowerLossDisk(), FakeClock())
    committer = GroupCommitter(storage, FakeClock(), FsyncPolicy(), on_full=pytest.fail)
    running = asyncio.ensure_future(committer.run())
    yield committer
    running.cancel()
    await asyncio.gather(running, return_exceptions=True)
    await committer.close()
    await storage.close()


async def test_lazy_change_is_committed_without_other_activity(committer):
    member = FakeQueue()
    member.changes = 1
    committer.add_lazy(member)
    await member.until_settled()
    assert member.settled == [1]


async def test_lazy_change_joins_the_next_urgent_group_commit(committer):
    lazy, urgent = FakeQueue(), FakeQueue()
    lazy.changes = urgent.changes = 1
    committer.add_lazy(lazy)
    committer.add(urgent)
    await urgent.until_settled()
    assert (lazy.settled, urgent.settled) == ([1], [1])
    assert committer.writes == 2
    lazy.changes = 2
    committer.add_lazy(lazy)
    await lazy.until_settled()
    assert (lazy.settled, urgent.settled) == ([1, 2], [1])


async def test_group_commit_settles_all_added_queues(committer):
    members = [FakeQueue() for _ in range(9)]
    for member in members:
        committer.add(member)
    await members[-1].until_settled()
    assert [member.settled for member in members] == [[0]] * 9
