import random
from contextlib import suppress
from itertools import count

import pytest
from google_crc32c import value

from forebay.msgstore import DiskFullError, FormatError, MessageStoreError, StoreFailedError
from forebay.msgstore.queue_index.segment import ENTRIES
from forebay.msgstore.record import FILE_HEAD_SIZE, HEAD_SIZE
from support.common.power_loss import PowerLossDisk, PowerLossFile
from support.store.queue_indexes import (
    all_entries,
    entries,
    entry,
    open_index,
    opened,
    opened_plain,
    seqs,
)

DIRECTORY = "queues/q"


@pytest.fixture
def disk():
    return PowerLossDisk()


@pytest.fixture
def index(disk):
    with opened(disk) as index:
        yield index


def files(disk, kind):
    return [name for name in disk.names(DIRECTORY) if name.endswith(kind)]


def test_new_index_is_empty(index):
    assert (len(index), index.next_seq, index.low_seq, all_entries(index)) == (0, 0, 0, [])


def test_published_entries_are_read_before_and_after_a_checkpoint(index):
    index.publish(entries(range(10)))
    assert all_entries(index) == entries(range(10))
    index.checkpoint()
    assert all_entries(index) == entries(range(10))
    assert (len(index), index.next_seq) == (10, 10)


def test_acknowledged_entries_are_no_longer_read(index):
    index.publish(entries(range(10)))
    index.acknowledge(range(2, 5))
    index.checkpoint()
    index.acknowledge(range(8, 10))
    assert seqs(index) == [0, 1, 5, 6, 7]
    index.checkpoint()
    assert seqs(index) == [0, 1, 5, 6, 7]


def test_acknowledging_twice_counts_once(index):
    index.publish(entries(range(4)))
    index.acknowledge(range(3))
    index.acknowledge(range(1, 2))
    assert len(index) == 1


def test_acknowledging_unpublished_sequence_numbers_removes_nothing_else(disk, index):
    index.publish(entries(range(4)))
    index.deliver(range(2, ENTRIES * 3), 1)
    index.acknowledge(range(2, ENTRIES * 3))
    assert (len(index), index.low_seq) == (2, 0)
    index.sync()
    with opened(disk.after_power_loss()) as reopened:
        assert seqs(reopened) == [0, 1]
        assert reopened.next_seq == ENTRIES * 3  # The log would apply these changes to new entries.


def test_delivery_counts_are_preserved_across_checkpoints(index):
    index.publish(entries(range(6)))
    index.deliver(range(4), 1)
    index.checkpoint()
    index.deliver(range(2, 3), 2)
    assert [entry.deliveries for entry in all_entries(index)] == [1, 1, 2, 1, 0, 0]
    index.checkpoint()
    assert [entry.deliveries for entry in all_entries(index)] == [1, 1, 2, 1, 0, 0]


def test_deliver_and_acknowledge_ranges_can_span_segments(index):
    around = range(ENTRIES - 5, ENTRIES + 5)
    index.publish(entries(range(ENTRIES + 10)))
    index.deliver(around, 1)
    assert [entry.deliveries for entry in index.read(around)] == [1] * 10
    index.acknowledge(around)
    assert index.read(around) == []
    assert len(index) == ENTRIES


def test_fully_acknowledged_segment_is_deleted_without_being_read(disk, index, monkeypatch):
    index.publish(entries(range(ENTRIES + 10)))
    index.checkpoint()
    assert len(files(disk, "segment")) == 2
    index.acknowledge(range(ENTRIES))
    monkeypatch.delattr(PowerLossFile, "pread")
    index.checkpoint()
    assert files(disk, "segment") == ["0000000001.segment"]
    assert index.stats.segments_deleted == 1


def test_entries_acknowledged_before_a_checkpoint_are_not_written_to_a_segment(disk, index):
    index.publish(entries(range(100)))
    index.deliver(range(100), 1)
    index.acknowledge(range(100))
    index.checkpoint()
    assert files(disk, "segment") == []
    assert index.stats.segment_writes == 0


def test_deleted_segment_is_recreated_for_new_entries(index):
    index.publish(entries(range(5)))
    index.checkpoint()
    index.acknowledge(range(5))
    index.checkpoint()
    index.publish(entries(range(5, 8)))
    index.checkpoint()
    assert seqs(index) == [5, 6, 7]


def test_synced_journal_survives_power_loss_without_a_checkpoint(disk, index):
    index.publish(entries(range(10)))
    index.deliver(range(3), 1)
    index.acknowledge(range(1, 2))
    index.sync()
    index.publish(entries(range(10, 20)))
    with opened(disk.after_power_loss()) as reopened:
        assert seqs(reopened) == [0, 2, *range(3, 10)]
        assert [entry.deliveries for entry in all_entries(reopened)][:3] == [1, 1, 0]
        assert reopened.next_seq == 10


def test_clean_restart_preserves_entries_and_delivery_counts(disk):
    with opened(disk) as index:
        index.publish(entries(range(100)))
        index.acknowledge(range(10, 20))
        index.deliver(range(30, 40), 2)
        before = all_entries(index)
    with opened(disk) as index:
        assert all_entries(index) == before
        assert (index.next_seq, index.report.damaged, index.report.messages) == (100, 0, 90)


def test_transient_entries_are_discarded_at_startup(disk):
    with opened(disk) as index:
        index.publish([entry(0), entry(1, persistent=False), entry(2)])
    with opened(disk) as index:
        index.publish([entry(3, persistent=False)])
        index.sync()
        assert seqs(index) == [0, 2, 3]
    with opened(disk) as index:
        assert seqs(index) == [0, 2]


def test_references_lists_only_unacknowledged_non_embedded_entries(index):
    index.publish([entry(0), entry(1, embedded=False), entry(2, embedded=False), entry(3, embedded=False)])
    index.acknowledge(range(2, 3))
    assert list(index.references()) == [(entry(1).id, 1), (entry(3).id, 1)]


def test_erase_deletes_the_index_directory(disk, index):
    index.publish(entries(range(10)))
    index.checkpoint()
    index.erase()
    assert not disk.exists(DIRECTORY)


def test_changes_that_hit_a_full_disk_are_written_by_the_next_sync(disk, index):
    disk.limit = disk.used() + 50
    index.publish(entries(range(10)))
    with pytest.raises(DiskFullError, match="wal"):
        index.sync()
    disk.limit = 1 << 30
    index.sync()
    with opened(disk.after_power_loss()) as reopened:
        assert seqs(reopened) == list(range(10))


@pytest.fixture
def full(disk, index):
    """A disk on which a checkpoint has just failed for lack of space."""
    index.publish(entries(range(10)))
    index.sync()
    index.acknowledge(range(3))
    disk.limit = disk.used() + 50
    with pytest.raises(DiskFullError):
        index.checkpoint()
    return disk


def test_full_disk_at_a_checkpoint_changes_nothing_in_memory(full, index):
    assert seqs(index) == list(range(3, 10))


def test_index_opens_on_a_full_disk(full):
    with opened(full.after_power_loss()) as reopened:
        assert seqs(reopened) == list(range(10))


def test_checkpoint_succeeds_after_disk_space_is_freed(full, index):
    full.limit = 1 << 30
    index.checkpoint()
    with opened(full.after_power_loss()) as reopened:
        assert seqs(reopened) == list(range(3, 10))


@pytest.mark.parametrize("step", ["sync", "checkpoint"])
def test_failed_sync_makes_all_later_syncs_and_checkpoints_fail(disk, index, step):
    index.publish(entries(range(10)))
    disk.sync_errors = 1
    with pytest.raises(StoreFailedError):
        getattr(index, step)()
    with pytest.raises(StoreFailedError):
        index.sync()
    with pytest.raises(StoreFailedError):
        index.checkpoint()


def test_recovery_syncs_cached_segment_data_before_deleting_the_journal(disk, index):
    index.publish(entries(range(10)))
    index.sync()
    disk.sync_errors = 1
    with pytest.raises(StoreFailedError):
        index.checkpoint()
    with opened(disk) as after_a_kill:
        assert seqs(after_a_kill) == list(range(10))
    with opened(disk.after_power_loss()) as reopened:
        assert seqs(reopened) == list(range(10))


def test_changes_during_a_checkpoint_are_preserved(disk, index, monkeypatch):
    index.publish(entries(range(10)))
    index.checkpoint()
    index.publish(entries(range(10, 20)))
    real = PowerLossFile.append

    def append(file, buffers):
        if file.name.endswith("segment") and index.next_seq == 20:
            index.publish(entries(range(20, 25)))
            index.acknowledge(range(5, 15))
            index.deliver(range(15, 20), 1)
        return real(file, buffers)

    monkeypatch.setattr(PowerLossFile, "append", append)
    index.checkpoint()
    expected = [0, 1, 2, 3, 4, *range(15, 25)]
    assert seqs(index) == expected
    index.sync()
    with opened(disk.after_power_loss()) as reopened:
        assert seqs(reopened) == expected
        assert [entry.deliveries for entry in reopened.read(range(15, 25))] == [1] * 5 + [0] * 5


def segment_of(disk):
    return disk.contents(f"{DIRECTORY}/0000000000.segment")


@pytest.mark.parametrize("at", [0, 9, 30, 50])
def test_flipped_byte_in_a_segment_loses_one_entry(disk, at):
    with opened(disk) as index:
        index.publish(entries(range(10)))
    size = HEAD_SIZE + 16 + 6
    segment_of(disk)[FILE_HEAD_SIZE + 4 * size + at] ^= 1
    with opened(disk) as index:
        assert seqs(index) == [0, 1, 2, 3, 5, 6, 7, 8, 9]
        assert (index.report.damaged, index.report.damages[0].file) == (1, f"{DIRECTORY}/0000000000.segment")


def test_corrupt_entry_found_on_read_is_dropped_and_counted(disk, index, caplog):
    index.publish(entries(range(10)))
    index.checkpoint()
    segment_of(disk)[FILE_HEAD_SIZE + 50] ^= 1
    assert seqs(index) == list(range(1, 10))
    assert (len(index), index.stats.damaged) == (9, 1)
    assert "damaged index entry: seq=0 directory='queues/q'" in caplog.text


def test_corrupt_file_headers_lose_no_entry(disk):
    with opened(disk) as index:
        index.publish(entries(range(10)))
    for name in disk.names(DIRECTORY):
        disk.contents(f"{DIRECTORY}/{name}")[5] ^= 1
    with opened(disk) as index:
        assert seqs(index) == list(range(10))


def test_index_with_a_newer_format_version_is_rejected(disk):
    with opened(disk) as index:
        index.publish(entries(range(10)))
    head = segment_of(disk)
    head[9] = 2
    head[FILE_HEAD_SIZE - 4 : FILE_HEAD_SIZE] = value(bytes(head[: FILE_HEAD_SIZE - 4])).to_bytes(4, "big")
    with pytest.raises(FormatError, match="upgrade"):
        open_index(disk, DIRECTORY)


def test_recovery_does_not_mistake_an_embedded_body_for_records(disk):
    with opened(disk) as source:
        source.publish(entries(range(100, 110)))
    image = bytes(segment_of(disk))
    target = PowerLossDisk()
    with opened(target) as index:
        index.publish([entry(0)._replace(body=image), entry(1)])
    segment_of(target)[FILE_HEAD_SIZE + 20] ^= 1
    with opened(target) as index:
        assert seqs(index) == [1]


class ConfirmedOperations:
    """Tracks the operations that the index has confirmed."""

    def __init__(self):
        self.published = set()
        self.touched = set()
        self.acknowledged = set()

    def run(self, index):
        """Publish, acknowledge, sync and checkpoint until finished or the power fails."""
        rng = random.Random(1)
        for step in range(24):
            first = index.next_seq
            fresh = range(first, first + 9)
            index.publish(entries(fresh))
            start = rng.randrange(first + 9)
            done = range(start, min(start + 7, first + 9))
            index.deliver(done, 1)
            index.acknowledge(done)
            self.touched.update(done)
            if step % 4 == 3:
                index.checkpoint()
            else:
                index.sync()
            self.published.update(fresh)
            self.acknowledged = set(self.touched)


@pytest.mark.slow
@pytest.mark.parametrize("writer", [opened, opened_plain])
def test_synced_changes_survive_power_loss_at_every_disk_operation(monkeypatch, writer):
    monkeypatch.setattr("forebay.msgstore.queue_index.segment.ENTRIES", 64)

    def run(crash_at):
        disk, confirmed = PowerLossDisk(crash_at=crash_at), ConfirmedOperations()
        try:
            with writer(disk) as index:
                confirmed.run(index)
        except OSError, StoreFailedError:
            pass
        return disk, confirmed

    uninterrupted, _ = run(None)
    for crash_at in range(1, uninterrupted.operations + 1):
        disk, confirmed = run(crash_at)
        for seed in (None, 1, 2, 3):
            after = disk.after_power_loss(random.Random(seed) if seed else None)
            for _ in range(2):
                with opened(after) as index:
                    found = all_entries(index)
                assert not index.incomplete
                present = {entry.seq for entry in found}
                assert confirmed.published - confirmed.touched <= present
                assert not present & confirmed.acknowledged
                assert found == [entry(item.seq)._replace(deliveries=item.deliveries) for item in found]


@pytest.mark.slow
def test_random_queue_index_operations_match_a_dictionary_model(disk):
    """Random publishes, deliveries, acknowledgements, checkpoints and restarts against a dictionary."""
    rng = random.Random(7)
    index, model, next_seq = open_index(disk, DIRECTORY), {}, 0
    for _ in range(400):
        action = rng.choice(["publish", "publish", "deliver", "acknowledge", "sync", "checkpoint", "restart"])
        start = rng.randrange(next_seq + 1)
        selected = range(start, min(start + rng.randrange(1, 60), next_seq))
        if action == "publish":
            fresh = entries(range(next_seq, next_seq + rng.randrange(1, 40)))
            index.publish(fresh)
            next_seq += len(fresh)
            model |= {entry.seq: entry for entry in fresh}
        elif action == "deliver":
            times = max((model[seq].deliveries for seq in selected if seq in model), default=0) + 1
            index.deliver(selected, times)
            model |= {seq: model[seq]._replace(deliveries=times) for seq in selected if seq in model}
        elif action == "acknowledge":
            index.acknowledge(selected)
            for seq in selected:
                model.pop(seq, None)
        elif action == "restart":
            index.close()
            index = open_index(disk, DIRECTORY)
            next_seq = max(index.next_seq, 0)
        else:
            getattr(index, action)()
        assert index.read(range(next_seq)) == [model[seq] for seq in sorted(model)]
        assert len(index) == len(model)
    index.close()


def test_entries_that_a_restart_has_recovered_after_a_kill_survive_a_power_loss():
    for crash_at in count(1):
        disk = PowerLossDisk(crash_at=crash_at)
        with suppress(MessageStoreError, OSError):
            index = open_index(disk, "q")
            index.publish(entries(range(3)))
            index.checkpoint()
        if not disk.crashed:
            break
        index = open_index(disk.after_kill(), "q")
        index.publish(entries(range(index.next_seq, index.next_seq + 1)))
        index.sync()
        expected = seqs(index)
        assert seqs(open_index(disk.after_power_loss(), "q")) == expected, crash_at
    assert crash_at > 8
