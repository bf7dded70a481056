"""A transaction across queues, with a power loss at each of its disk operations."""

from itertools import count
from random import Random

import pytest
from pika.spec import Basic, Tx

from forebay.store.broker import shared_publisher
from support.store.amqp_peer import AmqpPeer
from support.store.broker import BrokerHarness
from support.store.hub import queue


async def commit_until_power_loss(operation, body):
    """Return whether the commit was answered, and the messages of each queue after the restart."""
    core = BrokerHarness()
    await core.open(*map(queue, ("tasks", "a", "b", "c")))
    await core.publish("tasks", b"task")
    peer = await AmqpPeer(core).open()
    await peer.call(Tx.Select())
    await peer.call(Basic.Get(0, "tasks"))
    peer.send(Basic.Ack(1))
    for name in "abc":
        peer.publish(body, name)
    await core.hub.flush()
    core.disk.crash_at = core.disk.operations + operation
    peer.send(Tx.Commit())
    await core.until(lambda: core.disk.crashed or peer.transport.unread)
    answered = bool(peer.transport.unread) and isinstance(await peer.receive(), Tx.CommitOk)
    await core.lose_power(core.disk.after_power_loss(Random(operation)))
    found = [await core.contents(spec.name) for spec in core.specs]
    await core.close()
    return answered, found


@pytest.mark.slow
@pytest.mark.parametrize("size", [1000, 100_000])
async def test_its_messages_and_acknowledgement_are_all_stored_or_none(monkeypatch, size):
    monkeypatch.setattr(shared_publisher, "MAX_BATCH_BYTES", 2 * size)
    body = bytes(size)
    stored = [[body]] * 3
    for operation in count(1):
        answered, (tasks, *results) = await commit_until_power_loss(operation, body)
        assert (tasks, results) in (([], stored), ([b"task"], [[]] * 3))
        if answered:
            assert (tasks, results) == ([], stored)
            break
    assert operation > 2
