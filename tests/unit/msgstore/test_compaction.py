"""The space of a queue index is proportional to its unacknowledged entries, and is reported correctly."""

import random
from contextlib import suppress

import pytest

from forebay.backup.image import DirectoryImage
from forebay.msgstore import MessageStoreError, QueueEntry, QueueIndex, RealDisk
from forebay.msgstore.queue_index import index as index_module
from forebay.msgstore.queue_index import usage as usage_module
from forebay.msgstore.queue_index.usage import IndexUsage
from support.common.ballast import fill, full_reserve
from support.common.power_loss import PowerLossDisk
from support.store.queue_indexes import all_entries, open_index, opened, seqs

SEGMENT = 64
FIRST_FILE = "queues/q/0000000000.segment"
SURVIVORS = [3, 4, 70, 191]


@pytest.fixture(autouse=True)
def small_segments(monkeypatch):
    monkeypatch.setattr("forebay.msgstore.queue_index.segment.ENTRIES", SEGMENT)


@pytest.fixture
def disk():
    return PowerLossDisk()


def entry(seq, size=1000):
    return QueueEntry(seq, seq.to_bytes(16), size, seq * 3, body=seq.to_bytes(size))


def index_bytes(disk):
    """Return the size of the index's own files, without the log."""
    return sum(len(disk.contents(f"queues/q/{name}")) for name in disk.names("queues/q"))


def publish(index, numbers):
    index.publish([entry(seq) for seq in numbers])
    index.sync()


def acknowledge_except(index, survivors):
    for seq in range(index.next_seq):
        if seq not in survivors:
            index.acknowledge(range(seq, seq + 1))
    index.sync()


def make_sparse(index):
    publish(index, range(3 * SEGMENT))
    index.deliver(range(4, 5), 2)
    index.checkpoint()
    acknowledge_except(index, SURVIVORS)


EXPECTED = [entry(seq)._replace(deliveries=2 * (seq == 4)) for seq in SURVIVORS]


def test_checkpoint_shrinks_segments_to_their_unacknowledged_entries(disk):
    with opened(disk) as index:
        make_sparse(index)
        assert index.usage.garbage > 190_000
        index.checkpoint()
        assert index.usage.size == index_bytes(disk) < 5000
        assert index.usage.garbage < 100
        assert all_entries(index) == EXPECTED
        index.acknowledge(range(3, 4))
    with opened(disk) as index:
        assert (all_entries(index), index.next_seq, index.incomplete) == (EXPECTED[1:], 3 * SEGMENT, False)


def test_garbage_is_measured_in_bytes_and_not_in_entries(disk):
    with opened(disk) as index:
        index.publish([entry(seq, 4000 if seq < 4 else 1) for seq in range(SEGMENT)])
        index.checkpoint()
        index.acknowledge(range(4))
        index.checkpoint()
        assert index_bytes(disk) < 4000


def test_sparse_segments_make_a_checkpoint_due_except_the_one_being_consumed(disk, monkeypatch):
    monkeypatch.setattr(index_module, "MAX_FINISHED_BYTES", 50_000)
    with opened(disk) as index:
        publish(index, range(2 * SEGMENT))
        index.checkpoint()
        index.acknowledge(range(1, SEGMENT))
        assert not index.checkpoint_due
        index.acknowledge(range(SEGMENT, 2 * SEGMENT - 1))
        assert index.checkpoint_due
        index.checkpoint(taken_only=True)
        assert index.stats.compactions == 1


@pytest.mark.slow
@pytest.mark.parametrize("seed", [None, 1, 2, 3, 4])
def test_a_power_loss_at_any_step_of_a_compaction_loses_and_revives_nothing(seed):
    for step in range(1, 100):
        disk = PowerLossDisk()
        index = open_index(disk, "queues/q")
        make_sparse(index)
        disk.crash_at = disk.operations + step
        with suppress(MessageStoreError):
            index.checkpoint()
        finished = not disk.crashed
        disk = disk.after_power_loss(seed and random.Random(seed * 100 + step))
        with opened(disk) as index:
            assert (all_entries(index), index.next_seq) == (EXPECTED, 3 * SEGMENT)
            assert (index.incomplete, index.report.damaged) == (False, 0)
            index.reclaim()
            assert index.usage.size == index_bytes(disk) < 5000
        if finished:
            assert step > 15
            return
    pytest.fail("the checkpoint never finished")


def test_a_segment_with_an_unreadable_survivor_is_kept_until_the_loss_is_counted(disk):
    with opened(disk) as index:
        make_sparse(index)
        content = disk.contents(FIRST_FILE)
        content[content.index(entry(3).body) + 10] ^= 1
        index.checkpoint()
        assert disk.contents(FIRST_FILE) is content
        assert (seqs(index), index.stats.damaged) == (SURVIVORS[1:], 1)


def test_a_closed_index_reads_files_that_its_successor_has_compacted(disk):
    detached = open_index(disk)
    make_sparse(detached)
    detached.abandon()
    with opened(disk) as successor:
        successor.reclaim()
        assert successor.stats.compactions == 3
    assert (all_entries(detached), detached.stats.damaged) == (EXPECTED, 0)


def test_a_backup_that_overlaps_a_compaction_is_complete(tmp_path):
    with opened(RealDisk(tmp_path / "live")) as index:
        make_sparse(index)
        with DirectoryImage(tmp_path / "live", ["*.new"]) as image:
            index.checkpoint()
            assert index.stats.compactions == 3
            for name, size in image.scan().items():
                if size is None:
                    (tmp_path / name).mkdir()
                else:
                    with image.open(name) as file:
                        (tmp_path / name).write_bytes(file.read(size))
    with opened(RealDisk(tmp_path)) as restored:
        assert (all_entries(restored), restored.incomplete) == (EXPECTED, False)


def test_compaction_uses_the_reserve_on_a_full_disk(disk):
    index = open_index(disk, "queues/q", reserve=full_reserve(disk))
    publish(index, range(3 * SEGMENT))
    index.checkpoint()
    fill(disk)
    acknowledge_except(index, SURVIVORS)
    fill(disk)
    index.checkpoint()
    assert index_bytes(disk) < 5000
    assert seqs(index) == SURVIVORS


def reclaim(usage, *, low_space=False):
    for checkpoint in usage.due(low_space=low_space):
        checkpoint(None)


def test_an_idle_plain_journal_is_reclaimed(disk):
    usage = IndexUsage()
    index = QueueIndex(disk, "q", usage=usage)
    publish(index, range(300))
    acknowledge_except(index, [0])
    for _ in range(usage_module.IDLE_ROUNDS):
        reclaim(usage)
    assert usage.total.garbage > 300_000
    reclaim(usage)
    assert usage.total == (disk.used(), 0, 0)
    assert disk.used() < 2000


@pytest.mark.parametrize(("low_space", "budget", "left"), [(True, 1 << 30, 0), (False, 100_000, 100_000)])
def test_many_small_plain_journals_are_reclaimed_together(disk, monkeypatch, low_space, budget, left):
    monkeypatch.setattr(usage_module, "GARBAGE_BUDGET_BYTES", budget)
    usage = IndexUsage()
    for number in range(30):
        index = QueueIndex(disk, f"q{number}", usage=usage)
        publish(index, range(10))
        acknowledge_except(index, [])
    reclaim(usage, low_space=low_space)
    assert usage.total.size == disk.used()
    assert left / 2 <= usage.total.garbage <= left


def test_live_data_is_not_rewritten_when_space_is_low(disk):
    usage = IndexUsage()
    index = open_index(disk, "q", usage=usage)
    publish(index, range(SEGMENT))
    index.acknowledge(range(10))
    index.sync()
    reclaim(usage, low_space=True)
    assert (index.stats.checkpoints, usage.due(low_space=True)) == (0, [])


@pytest.mark.parametrize("opener", [open_index, QueueIndex])
def test_reclaiming_does_not_persist_entries_that_were_taken_but_not_written(disk, opener):
    index = opener(disk, "q")
    publish(index, range(10))
    index.checkpoint()
    acknowledge_except(index, [])
    index.publish([entry(10)])
    index.mark(b"publisher", 1)
    index.take()
    index.reclaim()
    recovered = open_index(disk.after_power_loss(), "q")
    assert (index.stats.checkpoints, len(recovered), recovered.marks()) == (2, 0, {})


def test_unsaved_entries_of_plain_indexes_share_a_memory_budget(disk):
    usage = IndexUsage()
    usage.memory_budget = 100_000
    indexes = [QueueIndex(disk, f"q{number}", usage=usage) for number in range(10)]
    publish(indexes[0], range(20))
    assert not indexes[0].checkpoint_due
    for index in indexes[1:]:
        publish(index, range(20))
    assert indexes[0].checkpoint_due
    reclaim(usage)
    assert 0 < sum(index.unsaved_bytes for index in indexes) < usage.total.memory <= 100_000


def test_closed_index_counts_toward_disk_usage_until_erased(disk):
    usage = IndexUsage()
    index = open_index(disk, usage=usage)
    publish(index, range(10))
    index.close()
    assert usage.total.size == index_bytes(disk) > 10_000
    open_index(disk, usage=usage).erase()
    assert usage.total == (0, 0, 0)


def test_plain_recovery_examines_only_the_last_writes_for_lost_marks(disk):
    index = QueueIndex(disk, "q")
    for seq in range(10):
        index.publish([QueueEntry(seq, bytes(16), 600_000)])
        index.sync()
    assert QueueIndex(disk.after_power_loss(), "q").seqs_after_marks() == [range(8, 10)]
