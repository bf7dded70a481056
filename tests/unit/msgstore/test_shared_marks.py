"""The priority levels of a queue share their marks, which are never durable without their messages."""

import random
from contextlib import suppress

import pytest

from forebay.msgstore import DiskFullError, MessageStoreError, QueueEntry, QueueIndex
from forebay.msgstore.queue_index.marks import PINNED, REMOVED
from forebay.msgstore.queue_index.shared_marks import share_marks
from support.common.power_loss import PowerLossDisk

NAME = b"publisher"


def open_levels(disk, count=4, *, shared=True):
    levels = [QueueIndex(disk, f"q/p{level}") for level in range(count)]
    if shared:
        share_marks(levels)
    return levels


def publish(level, number):
    level.publish([QueueEntry(level.next_seq, number.to_bytes(16), 1, body=b"x")])


def commit(levels, *, sync=True):
    for level, taken in [(level, level.take()) for level in levels]:
        if taken:
            level.write(taken, sync=sync)


def stored(levels):
    return {int.from_bytes(entry.id) for level in levels for entry in level.read(range(level.next_seq))}


@pytest.mark.slow
@pytest.mark.parametrize("reverse", [False, True])
@pytest.mark.parametrize("priorities", [[0], [200], [0, 7], [3, 7, 255]])
def test_a_commit_costs_one_sync_for_each_level_with_new_messages(priorities, reverse):
    disk = PowerLossDisk()
    levels = open_levels(disk, 256)
    before = sum(level.stats.syncs for level in levels)
    for number in range(1, 4):
        for priority in priorities:
            publish(levels[priority], number)
        levels[0].mark(NAME, number)
        commit(levels[::-1] if reverse else levels)
    assert sum(level.stats.syncs for level in levels) - before == 3 * len(priorities)
    assert open_levels(disk.after_power_loss(), 256)[9].marks() == {NAME: 3}


@pytest.mark.slow
@pytest.mark.parametrize("sync", [True, False])
def test_after_a_power_loss_a_mark_covers_all_confirmed_and_only_stored_messages(sync):
    for seed in range(150):
        rng, disk = random.Random(seed), PowerLossDisk()
        number = confirmed = 0
        for _ in range(3):
            with suppress(MessageStoreError, OSError):
                disk.crash_at = disk.operations + rng.randrange(1, 150)
                levels = open_levels(disk)
                while True:
                    for _ in range(rng.randint(1, 3)):
                        publish(rng.choice(levels), number := number + 1)
                    levels[0].mark(NAME, number)
                    commit(rng.sample(levels, len(levels)), sync=sync)
                    confirmed = number if sync else confirmed
                    if rng.random() < 0.3:
                        rng.choice(levels).checkpoint(taken_only=True)
            disk = disk.after_power_loss(rng)
            QueueIndex(disk, f"q/p{rng.randrange(4)}").close()  # as for a detached queue
            levels = open_levels(disk.after_power_loss() if rng.random() < 0.5 else disk)
            number = levels[0].marks().get(NAME, 0)
            assert number >= confirmed, seed
            assert stored(levels) >= set(range(1, number + 1)), seed
            disk = disk.after_power_loss()


def test_mark_written_to_only_some_levels_by_an_older_release_is_ignored():
    disk = PowerLossDisk()
    levels = open_levels(disk, shared=False)
    for level, value in zip(levels, (7, 7, 3, 3), strict=True):
        level.mark(NAME, value)
    levels[2].mark(PINNED + b"gap", 1)
    commit(levels)
    levels = open_levels(disk := disk.after_power_loss())
    assert levels[0].marks() == {NAME: 3, PINNED + b"gap": 1}
    levels[0].mark(PINNED + b"gap", REMOVED)
    commit(levels)
    assert open_levels(disk.after_power_loss())[0].marks() == {NAME: 3}


def test_copy_of_a_mark_in_another_level_does_not_undo_its_replacement():
    disk = PowerLossDisk()
    levels = open_levels(disk)
    publish(levels[2], 9)
    levels[0].mark(NAME, 9)
    commit(levels)
    levels[0].replace_marks({NAME: 4})
    assert open_levels(disk.after_power_loss())[0].marks() == {NAME: 4}


@pytest.mark.parametrize("reverse", [False, True])
def test_priority_levels_can_be_closed_in_any_order(reverse):
    disk = PowerLossDisk()
    levels = open_levels(disk)
    publish(levels[2], 1)
    levels[0].mark(NAME, 1)
    for level in levels[::-1] if reverse else levels:
        level.close()
    levels = open_levels(disk.after_power_loss())
    assert (levels[0].marks(), stored(levels)) == ({NAME: 1}, {1})


def test_closing_leaves_messages_whose_mark_did_not_fit_for_recovery_to_examine():
    disk = PowerLossDisk()
    levels = open_levels(disk)
    publish(levels[1], 1)
    levels[2].publish([QueueEntry(0, bytes(16), 3000, body=bytes(3000))])
    levels[0].mark(NAME, 2)
    disk.limit = disk.used() + 1000
    with pytest.raises(DiskFullError):
        commit(levels)
    for level in reversed(levels):
        with suppress(MessageStoreError):
            level.close()
    levels = open_levels(disk.after_power_loss())
    assert (levels[0].marks(), levels[1].seqs_after_marks()) == ({}, [range(1)])
