"""Queue indexes need few descriptors, little memory and no needless writes, so that a store can have thousands."""

import errno
import tracemalloc
from array import array
from unittest.mock import Mock, patch

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.msgstore import DiskFullError, QueueIndex, StoreFailedError
from forebay.msgstore.queue_index import column, open_journals
from forebay.msgstore.queue_index import index as index_module
from forebay.msgstore.queue_index.column import Column
from forebay.msgstore.queue_index.open_journals import OpenJournals
from support.common.power_loss import PowerLossDisk, PowerLossFile
from support.store.queue_indexes import entries, entry, seqs


@pytest.fixture
def disk():
    return PowerLossDisk()


@pytest.fixture
def pair(disk, monkeypatch):
    """Two indexes that share one descriptor, which the second holds."""
    monkeypatch.setattr(open_journals, "MAX_OPEN_JOURNALS", 1)
    journals = OpenJournals()
    return QueueIndex(disk, "a", journals), QueueIndex(disk, "b", journals)


def write(index, numbers, *, sync=True):
    index.publish(entries(numbers))
    index.write(index.take(), sync=sync)


def test_a_journal_is_synced_before_it_is_released(disk, pair):
    write(pair[0], range(2), sync=False)
    write(pair[1], range(1))
    assert seqs(QueueIndex(disk.after_power_loss(), "a")) == [0, 1]


def test_journals_take_a_quarter_of_a_low_limit_of_open_files():
    with patch("resource.getrlimit", return_value=(40, 40)):
        journals = OpenJournals()
    releases = [Mock() for _ in range(15)]
    for release in releases:
        journals.use(release)
    assert [release.called for release in releases] == [True] * 5 + [False] * 10


def test_a_failed_sync_on_release_is_raised_by_the_journal_that_it_concerns(pair):
    write(pair[0], range(1), sync=False)
    with patch.object(PowerLossFile, "datasync", side_effect=OSError(errno.EIO, "I/O error")):
        write(pair[1], range(1), sync=False)
    with pytest.raises(StoreFailedError):
        pair[0].sync()


def test_a_write_without_a_free_descriptor_can_be_retried(disk, pair):
    exhausted = patch.object(disk, "open", side_effect=OSError(errno.EMFILE, "Too many open files"))
    with exhausted, pytest.raises(DiskFullError, match="limit of open files"):
        write(pair[0], range(1))
    pair[0].sync()
    assert seqs(QueueIndex(disk.after_power_loss(), "a")) == [0]


def test_a_journal_that_was_released_is_checkpointed_sooner(pair):
    for index in reversed(pair):
        index.publish(entries(range(index_module.JOURNAL_LIMIT // index_module.CROWDED_DIVISOR)))
    assert [index.checkpoint_due for index in pair] == [True, False]


def test_an_unchanged_index_is_opened_and_closed_without_a_checkpoint(disk):
    index = QueueIndex(disk, "a")
    write(index, range(3))
    index.close()
    index = QueueIndex(disk, "a")
    index.close()
    assert (len(index), index.stats.checkpoints) == (3, 0)


def test_an_index_that_closes_too_late_for_a_checkpoint_loses_nothing(disk, monkeypatch):
    monkeypatch.setattr(open_journals, "CLOSING_SECONDS", 0)
    index = QueueIndex(disk, "a")
    index.publish(entries(range(3)))
    index.close()
    assert index.stats.checkpoints == 0
    assert seqs(QueueIndex(disk.after_power_loss(), "a")) == [0, 1, 2]


@pytest.mark.slow
def test_one_message_takes_little_memory_wherever_it_is_in_its_segment(disk):
    index = QueueIndex(disk, "a")
    tracemalloc.start()
    try:
        index.publish([entry(16_000)._replace(expiry=1)])
        index.deliver(range(16_000, 16_001), 1)
        index.checkpoint()
        used, _ = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert used < 15_000


@pytest.mark.slow
def test_a_long_backlog_takes_less_memory_than_its_columns_and_stays_usable(disk, monkeypatch):
    monkeypatch.setattr("forebay.msgstore.queue_index.segment.ENTRIES", 4096)
    monkeypatch.setattr("forebay.msgstore.queue_index.segment.UNPACKED_SEGMENTS", 0)
    count = 4 * 4096
    index = QueueIndex(disk, "a")
    index.publish([entry(seq)._replace(size=len(entry(seq).body)) for seq in range(count)])
    index.close()
    tracemalloc.start()
    try:
        index = QueueIndex(disk, "a")
        used = tracemalloc.take_snapshot().filter_traces([tracemalloc.Filter(True, column.__file__)])
    finally:
        tracemalloc.stop()
    assert sum(trace.size for trace in used.traces) < 2 * count
    assert index.recovered_bytes == sum(len(each.body) for each in entries(range(count)))
    assert index.take_expired(range(count), 9) == [1, 2, 3]
    index.acknowledge(range(10, count - 4100))
    index.checkpoint()
    left = [*range(10), *range(count - 4100, count)]
    assert [each.body for each in index.read(range(count))] == [each.body for each in entries(left)]
    assert index.take_expired(range(count), 15) == [4, 5]


@pytest.mark.slow
@given(st.lists(st.tuples(st.integers(0, 30), st.lists(st.integers(1, 9), max_size=5))), st.integers(0, 35), st.data())
def test_a_column_reads_like_a_full_array(writes, start, data):
    numbers, full = Column(array("H", [0])), array("H", [0]) * 40
    for first, values in writes:
        numbers.write(first, array("H", values))
        if first % 2:
            numbers.pack()
        full[first : first + len(values)] = array("H", values)
    stop = data.draw(st.integers(start, 40))
    assert numbers.read(range(start, stop)) == full[start:stop]
