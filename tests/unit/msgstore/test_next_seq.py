"""A queue never reuses a sequence number whose publish was durable."""

import random

import pytest
from hypothesis import settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, rule, run_state_machine_as_test

from forebay.msgstore import DiskFullError
from forebay.msgstore.record import FILE_HEAD_SIZE, HEAD_SIZE
from support.common.environment import examples
from support.common.power_loss import PowerLossDisk
from support.store.queue_indexes import entries, open_index, opened

DIRECTORY = "queues/q"


def test_sequence_numbers_acknowledged_before_a_checkpoint_are_not_reused():
    disk = PowerLossDisk()
    with opened(disk) as index:
        index.publish(entries(range(10)))
        index.acknowledge(range(10))
        index.checkpoint()
    for _ in range(2):
        with opened(disk) as index:
            assert (index.next_seq, index.low_seq, len(index)) == (10, 10, 0)


def test_sequence_numbers_of_transient_messages_are_not_reused():
    disk = PowerLossDisk()
    with opened(disk) as index:
        index.publish(entries(range(10), persistent=False))
    with opened(disk) as index:
        assert index.next_seq == 10


def test_checkpoints_on_a_full_disk_leave_no_journals_behind():
    disk = PowerLossDisk()
    with opened(disk) as index:
        index.publish(entries(range(10)))
        index.checkpoint()
        disk.limit = disk.used() + FILE_HEAD_SIZE + HEAD_SIZE // 2
        before = disk.names(DIRECTORY)
        for _ in range(3):
            with pytest.raises(DiskFullError):
                index.checkpoint()
        assert disk.names(DIRECTORY) == before
        disk.limit = 1 << 30
        index.checkpoint()
    with opened(disk) as index:
        assert index.next_seq == 10


class NextSeqMachine(RuleBasedStateMachine):
    """An index, and the lowest sequence number that it may assign next."""

    def __init__(self):
        super().__init__()
        self.disk = PowerLossDisk()
        self.index = open_index(self.disk, DIRECTORY)
        self.durable = 0
        """One past the highest sequence number whose publish is durable."""
        self.held = set()

    def teardown(self):
        self.index.close()

    @rule(count=st.integers(1, 12), persistent=st.booleans())
    def publish(self, count, persistent):
        seqs = range(self.index.next_seq, self.index.next_seq + count)
        assert not self.held & set(seqs)
        self.index.publish(entries(seqs, persistent=persistent))
        self.held.update(seqs)

    @rule(start=st.integers(0, 60), count=st.integers(1, 20))
    def acknowledge(self, start, count):
        self.index.acknowledge(range(start, start + count))
        self.held.difference_update(range(start, start + count))

    @rule()
    def acknowledge_newest(self):
        seqs = range(max(0, self.index.next_seq - 5), self.index.next_seq)
        self.index.acknowledge(seqs)
        self.held.difference_update(seqs)

    @rule()
    def sync(self):
        self.index.sync()
        self.durable = self.index.next_seq

    @rule()
    def write_unsynced(self):
        if taken := self.index.take():
            self.index.write(taken, sync=False)

    @rule()
    def checkpoint(self):
        self.index.checkpoint()
        self.durable = self.index.next_seq

    @rule(free_bytes=st.integers(0, 300))
    def checkpoint_on_a_full_disk(self, free_bytes):
        self.disk.limit = self.disk.used() + free_bytes
        try:
            self.checkpoint()
        except DiskFullError:
            pass
        finally:
            self.disk.limit = 1 << 40

    @rule()
    def restart(self):
        self.index.close()
        self.durable = max(self.durable, self.index.next_seq)
        self.start()

    @rule(seed=st.integers(0, 1 << 16))
    def lose_power(self, seed):
        """Simulate a power loss: unsynced data is lost, torn or zeroed."""
        self.disk = self.disk.after_power_loss(random.Random(seed) if seed % 2 else None)
        self.start()

    @rule(seed=st.integers(0, 1 << 16), operations=st.integers(1, 12))
    def lose_power_in_a_checkpoint(self, seed, operations):
        self.disk.crash_at = self.disk.operations + operations
        try:
            self.checkpoint()
        except OSError:
            pass
        except Exception:
            if not self.disk.crashed:
                raise
        self.lose_power(seed)

    @rule(seed=st.integers(0, 1 << 16), operations=st.integers(1, 12))
    def lose_power_in_a_start(self, seed, operations):
        self.index.close()
        self.durable = max(self.durable, self.index.next_seq)
        self.disk.crash_at = self.disk.operations + operations
        try:
            self.index = open_index(self.disk, DIRECTORY)
        except Exception:
            if not self.disk.crashed:
                raise
        self.lose_power(seed)

    def start(self):
        self.index = open_index(self.disk, DIRECTORY)
        assert not self.index.incomplete
        self.held = {entry.seq for entry in self.index.read(range(self.index.next_seq))}

    @invariant()
    def never_decreases(self):
        assert self.index.next_seq >= self.durable


@pytest.mark.slow
@pytest.mark.hypothesis
def test_durable_sequence_numbers_are_never_reused_after_random_faults(monkeypatch):
    monkeypatch.setattr("forebay.msgstore.queue_index.segment.ENTRIES", 16)
    options = settings(max_examples=examples(100), stateful_step_count=40)
    run_state_machine_as_test(NextSeqMachine, settings=options)
