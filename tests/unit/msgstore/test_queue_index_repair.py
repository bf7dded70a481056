"""Repairing the index of a replica."""

from array import array
from contextlib import suppress

import pytest

from forebay.msgstore import EntryBatch, MessageStoreError
from support.common.power_loss import PowerLossDisk
from support.store.queue_indexes import open_index


def batch(first, *bodies, expiry=0):
    expiries = array("Q", [expiry] * len(bodies)) if expiry else None
    return EntryBatch(first, [body * 16 for body in bodies], array("I", [1] * len(bodies)), expiries, bodies)


def diverged(disk, *, checkpointed):
    index = open_index(disk, "q")
    index.publish_batch(batch(0, b"a", b"b", b"c", expiry=5))
    index.deliver(range(3), 2)
    index.checkpoint() if checkpointed else index.sync()
    index.acknowledge(range(1, 3))
    index.sync()
    return index


def held(index):
    return [(entry.seq, entry.body, entry.expiry, entry.deliveries) for entry in index.read(range(9))]


@pytest.mark.parametrize("checkpointed", [False, True])
def test_republish_stores_a_new_message_at_an_acknowledged_sequence_number(checkpointed):
    disk = PowerLossDisk()
    index = diverged(disk, checkpointed=checkpointed)
    assert index.has_acknowledged(range(2, 4))
    index.republish(batch(2, b"x", b"y"))
    for each in (index, open_index(disk.after_power_loss(), "q")):
        assert each.take_expired(range(9), 10) == [0]
    reopened = open_index(disk.after_power_loss(), "q")
    assert held(reopened) == [(0, b"a", 5, 2), (2, b"x", 0, 0), (3, b"y", 0, 0)]


@pytest.mark.parametrize("operation", range(1, 25))
def test_a_power_loss_while_republishing_never_brings_the_old_message_back(operation):
    disk = PowerLossDisk()
    index = diverged(disk, checkpointed=True)
    disk.crash_at = disk.operations + operation
    with suppress(OSError, MessageStoreError):
        index.republish(batch(2, b"x"))
    assert [entry[1] for entry in held(open_index(disk.after_power_loss(), "q"))] in ([b"a"], [b"a", b"x"])


def test_marks_can_be_lowered_and_removed():
    disk = PowerLossDisk()
    index = open_index(disk, "q")
    index.mark(b"lowered", 9)
    index.mark(b"removed", 9)
    index.sync()
    index.replace_marks({b"lowered": 4})
    assert open_index(disk.after_power_loss(), "q").marks() == {b"lowered": 4}
