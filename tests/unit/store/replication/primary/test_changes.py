"""The changes that a primary's queue replicates to its mirrors."""

import pytest

from forebay.store.backing.run import Span, spans_of
from forebay.store.replication.primary.changes import LevelRecorder
from support.common.power_loss import PowerLossDisk
from support.store.backing_queues import Stores, fetch, publish

UID = "uid"


@pytest.fixture
def stores():
    return Stores(PowerLossDisk())


@pytest.fixture
async def queue(stores):
    queue = await stores.open()
    queue.replicated = []
    queue.index.set_follower(LevelRecorder(UID, 0, queue.replicated))
    yield queue
    queue.close()


def pop_changes(queue):
    changes = queue.replicated.copy()
    queue.replicated.clear()
    return changes


def change_kinds(queue) -> list[str]:
    return [change.WhichOneof("change") for change in pop_changes(queue)]


async def test_queue_changes_are_replicated_once_and_in_order(queue, stores):
    publish(queue, stores.arrivals(3))
    runs = await fetch(queue, 2)
    queue.mark(b"name", 7)
    queue.ack(spans_of(runs))
    assert change_kinds(queue) == ["published", "delivered", "marked", "acknowledged"]
    assert change_kinds(queue) == []


async def test_transient_messages_are_not_replicated(queue, stores):
    publish(queue, [stores.arrival(), stores.arrival(persistent=False), stores.arrival()])
    first, second = (change.published for change in pop_changes(queue))
    assert (first.first, len(first.sizes), second.first, len(second.sizes)) == (0, 1, 2, 1)
    await fetch(queue, 1)
    pop_changes(queue)
    queue.ack(spans_of(await fetch(queue, 1)))
    assert change_kinds(queue) == []


async def test_removal_from_the_shelf_is_replicated(queue, stores):
    stored = stores.arrival(embedded=False)
    publish(queue, [stores.arrival(), stores.arrival(), stored])
    for run in await fetch(queue, counted=False):
        queue.shelf.add(run)
    pop_changes(queue)
    queue.shelf.remove([0, 2], 20)
    removals = [change.acknowledged for change in pop_changes(queue)]
    assert [(each.first, each.count, each.stored) for each in removals] == [(0, 1, b""), (2, 1, stored.id)]
    assert [each.total_bytes for each in removals] == [10, 10]


async def test_removal_has_the_exact_size_of_its_messages(queue, stores):
    publish(queue, [stores.arrival(size=11), stores.arrival(size=200), stores.arrival(size=70_000, embedded=False)])
    queue.checkpoint()
    publish(queue, [stores.arrival(size=3000), stores.arrival(size=15)])
    await fetch(queue)
    queue.ack([Span(0, 1, 3)])
    assert pop_changes(queue)[-1].acknowledged.total_bytes == 73_200


async def test_direct_removal_from_the_index_leaves_the_bodies_for_the_mirror_to_find(queue, stores):
    publish(queue, stores.arrivals(2, embedded=False))
    pop_changes(queue)
    queue.index.acknowledge(range(2))
    [change] = pop_changes(queue)
    assert (change.acknowledged.count, change.acknowledged.total_bytes) == (2, 0)


async def test_changes_that_a_queue_makes_while_it_opens_are_replicated(stores):
    queue, pending = await stores.open(), []
    queue.mark(b"name", 7)
    queue.index.set_follower(LevelRecorder(UID, 0, pending))
    assert [(change.marked.name, change.marked.value) for change in pending] == [(b"name", 7)]
    queue.close()


async def test_uncounted_deliveries_are_not_replicated(queue, stores):
    publish(queue, stores.arrivals(2))
    pop_changes(queue)
    queue.requeue(spans_of(await fetch(queue, counted=False)))
    assert change_kinds(queue) == []
    queue.requeue(spans_of(await fetch(queue)))
    await fetch(queue)
    assert [change.delivered.deliveries for change in pop_changes(queue)] == [1, 2]


async def test_replicated_acknowledgment_includes_the_ids_of_stored_bodies(queue, stores):
    publish(queue, [stores.arrival(), stores.arrival(embedded=False)])
    pop_changes(queue)
    runs = await fetch(queue)
    ids = [id for run in runs for id in run.ids]
    queue.ack(spans_of(runs))
    removed = b"".join(change.acknowledged.stored for change in pop_changes(queue) if change.HasField("acknowledged"))
    assert removed == ids[1]


async def test_purge_is_replicated_as_acknowledgments_of_the_ready_messages(queue, stores):
    publish(queue, stores.arrivals(30))
    (held,) = await fetch(queue, 4)
    pop_changes(queue)
    assert await queue.purge() == 26
    removed = [
        range(change.acknowledged.first, change.acknowledged.first + change.acknowledged.count)
        for change in pop_changes(queue)
    ]
    assert [seq for part in removed for seq in part] == list(range(4, 30))
    assert queue.unacked == len(held)
