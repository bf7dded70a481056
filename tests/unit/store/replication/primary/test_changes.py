"""The changes that a primary's queue replicates to its mirrors."""

import pytest
from forebay.store.replication.primary.mirror_queue import MirrorQueue

from forebay.store.backing.run import spans_of
from support.common.power_loss import PowerLossDisk
from support.store.backing_queues import Stores, fetch, publish

UID = "uid"


class RecordingMirrorQueue(MirrorQueue):
    """Records the replicated changes."""

    def __init__(self, backing, uid):
        self.list = []
        super().__init__(backing, uid, self.list)

    def pop_changes(self):
        changes = self.list.copy()
        self.list.clear()
        return changes


@pytest.fixture
def stores():
    return Stores(PowerLossDisk())


@pytest.fixture
async def queue(stores):
    queue = RecordingMirrorQueue(await stores.open(), UID)
    yield queue
    queue.close()


def change_kinds(queue) -> list[str]:
    return [change.WhichOneof("change") for change in queue.pop_changes()]


async def test_queue_changes_are_replicated_once_and_in_order(queue, stores):
    publish(queue, stores.arrivals(3))
    runs = await fetch(queue, 2)
    queue.mark(b"name", 7)
    queue.ack(spans_of(runs))
    assert change_kinds(queue) == ["published", "delivered", "marked", "acknowledged"]
    assert change_kinds(queue) == []


async def test_transient_messages_are_not_replicated(queue, stores):
    publish(queue, [stores.arrival(), stores.arrival(persistent=False), stores.arrival()])
    first, second = (change.published for change in queue.pop_changes())
    assert (first.first, len(first.sizes), second.first, len(second.sizes)) == (0, 1, 2, 1)
    queue.ack(spans_of(await fetch(queue)))
    assert [(change.acknowledged.first, change.acknowledged.count) for change in queue.pop_changes()[2:]] == [
        (0, 1),
        (2, 1),
    ]


async def test_uncounted_deliveries_are_not_replicated(queue, stores):
    publish(queue, stores.arrivals(2))
    queue.pop_changes()
    queue.requeue(spans_of(await fetch(queue, counted=False)))
    assert change_kinds(queue) == []
    queue.requeue(spans_of(await fetch(queue)))
    await fetch(queue)
    assert [change.delivered.deliveries for change in queue.pop_changes()] == [1, 2]


async def test_replicated_acknowledgment_includes_the_ids_of_stored_bodies(queue, stores):
    publish(queue, [stores.arrival(), stores.arrival(embedded=False)])
    queue.pop_changes()
    runs = await fetch(queue)
    ids = [id for run in runs for id in run.ids]
    queue.ack(spans_of(runs))
    removed = b"".join(change.acknowledged.stored for change in queue.pop_changes() if change.HasField("acknowledged"))
    assert removed in (bytes(16) + ids[1], ids[1])


async def test_purge_is_replicated_as_acknowledgments_of_the_ready_messages(queue, stores):
    publish(queue, stores.arrivals(30))
    (held,) = await fetch(queue, 4)
    queue.pop_changes()
    assert await queue.purge() == 26
    removed = [
        range(change.acknowledged.first, change.acknowledged.first + change.acknowledged.count)
        for change in queue.pop_changes()
    ]
    assert [seq for part in removed for seq in part] == list(range(4, 30))
    assert queue.unacked == len(held)
