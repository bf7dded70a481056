import pytest

from forebay.msgstore import DiskFullError
from forebay.msgstore.queue_index.marks import MAX_MARKS, QueueMarks
from support.common.power_loss import PowerLossDisk
from support.store.queue_indexes import entries, opened


def test_mark_value_never_decreases():
    marks = QueueMarks()
    marks.set(b"a", 5)
    marks.set(b"a", 3)
    assert marks.values() == {b"a": 5}


def test_least_recently_set_mark_is_evicted_first():
    marks = QueueMarks()
    for number in range(MAX_MARKS):
        marks.set(b"%d" % number, 1)
    marks.set(b"0", 2)
    marks.set(b"new", 1)
    assert len(marks.values()) == MAX_MARKS
    assert b"1" not in marks.values()
    assert b"0" in marks.values()


def test_marks_survive_checkpoints_and_power_loss():
    disk = PowerLossDisk()
    with opened(disk) as index:
        index.mark(b"a", 1)
        index.checkpoint()
        index.mark(b"b", 2)
        index.sync()
        index.mark(b"c", 3)
        with opened(disk.after_power_loss()) as reopened:
            assert reopened.marks() == {b"a": 1, b"b": 2}


def test_journal_batch_can_be_retried_after_a_full_disk():
    disk = PowerLossDisk()
    with opened(disk) as index:
        index.publish(entries(range(3)))
        taken = index.take()
        disk.limit = disk.used()
        with pytest.raises(DiskFullError):
            index.write(taken)
        disk.limit = 1 << 30
        index.write(taken)
        with opened(disk.after_power_loss()) as reopened:
            assert len(reopened) == 3


def test_journal_batch_covered_by_a_checkpoint_is_not_written_again():
    disk = PowerLossDisk()
    with opened(disk) as index:
        index.publish(entries(range(3)))
        taken = index.take()
        index.acknowledge(range(2))
        index.checkpoint()
        index.write(taken)
        with opened(disk.after_power_loss()) as reopened:
            assert len(reopened) == 1
