"""The index of one queue: a journal of all that happens, and segments that it is worked into now and then.

    queue folder   0000000007.journal     records in the order of events, of all segments alike
                   0000000002.segment     records of the sequence numbers 2 * 16384 to 3 * 16384 - 1

`sync` makes the journal durable, which is enough to confirm. `checkpoint` writes what is still true of the journal
to the segments, syncs them, and only then deletes the journal; a segment that is acknowledged whole goes without
being read. A crash at any point leaves some records twice, which changes nothing, and never one too few. A journal
begins with the marks and with the first number that was never used, for the messages before it may all be gone.
"""

import logging
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from threading import Lock
from time import perf_counter
from typing import TYPE_CHECKING

from forebay.msgstore.checkpoint import Checkpoint
from forebay.msgstore.disk import Disk
from forebay.msgstore.entrybatch import EntryBatch, to_batches
from forebay.msgstore.entryreader import EntryReader
from forebay.msgstore.errors import DiskFullError
from forebay.msgstore.indexfile import IndexDirectory
from forebay.msgstore.indexrecovery import IndexRecovery
from forebay.msgstore.journal import DiskHealth, Journal, JournalBuffer, JournalPosition, join_records
from forebay.msgstore.queuemarks import QueueMarks
from forebay.msgstore.queuerecord import (
    QueueEntry,
    encode_acknowledge,
    encode_deliver,
    encode_heads,
    encode_mark,
    interleave_bodies,
)
from forebay.msgstore.recovery_report import RecoveryReport
from forebay.msgstore.segment import JournaledBatch, SegmentTable
from forebay.msgstore.stats import QueueIndexStats

if TYPE_CHECKING:
    from array import array

JOURNAL_LIMIT = 32768
"""Records in the journal from which a checkpoint is due."""

MAX_JOURNAL_BYTES = 64 << 20
"""Octets of the journal from which a checkpoint is due."""

MAX_UNSAVED_BYTES = 16 << 20
"""Octets of messages that the journal alone has, and memory till then, from which a checkpoint is due."""

log = logging.getLogger(__name__)


class QueueIndex:
    """Index of one queue; opening it recovers it, and blocks.

    `publish`, `deliver`, `acknowledge`, `mark` and `take` never touch the disk and belong to one thread. `write`,
    `sync`, `checkpoint`, `read`, `references`, `close` and `erase` block and may run in others meanwhile. Entries that
    are not persistent are forgotten at the start. Raises `FormatError` for files of a newer release.
    """

    def __init__(self, disk: Disk, folder: str) -> None:
        begun = perf_counter()
        self.report = RecoveryReport()
        """What the start has found."""
        self.stats = QueueIndexStats()
        self._files = IndexDirectory(disk, folder)
        self._codec = self._files.codec
        self._table = SegmentTable()
        self._buffer = JournalBuffer()
        self._marks = QueueMarks()
        self._new_marks: list[tuple[bytes, int]] = []
        """Marks set since the last `take`. `_marks` has the earlier ones."""
        self._buffer_lock = Lock()
        self._disk_lock = Lock()
        self._health = DiskHealth(folder, self.stats)
        recovery = IndexRecovery(self._files, self._table, self._marks)
        self._journal = Journal(self._files, recovery.run(self.report), self._health)
        self._checkpoint = Checkpoint(self._files, self._journal, self._health, self.stats)
        self._reader = EntryReader(self._files, self._table, self.stats, self._buffer_lock, self._disk_lock)
        self.next_seq = recovery.next_seq()
        """Sequence number behind the highest that was published; it never falls, whatever is acknowledged."""
        self._taken, self._taken_seq = self._buffer.mark(), self.next_seq
        """End of the buffer and `next_seq` at the last `take`."""
        self.incomplete = recovery.incomplete()
        """A file of the index was missing or truncated at the start."""
        if self.incomplete:
            log.error("an index file of %s is missing or truncated: its messages are lost", folder)
        self.octets_found = recovery.total_bytes()
        """Octets of the messages that the start has found."""
        with suppress(DiskFullError):
            self.checkpoint()
        self.report.messages = len(self)
        self.report.seconds = perf_counter() - begun

    def __len__(self) -> int:
        with self._buffer_lock:
            return len(self._table)

    @property
    def low_seq(self) -> int:
        """The lowest sequence number that is not acknowledged; `next_seq` when there is none."""
        with self._buffer_lock:
            lowest = self._table.lowest()
            return self.next_seq if lowest is None else lowest

    @property
    def unsaved_bytes(self) -> int:
        """Octets of messages that are kept in memory until the next checkpoint."""
        with self._buffer_lock:
            return self._table.unsaved_bytes

    @property
    def checkpoint_due(self) -> bool:
        """The journal is long, or what only it has is much."""
        return (
            self._buffer.journaled >= JOURNAL_LIMIT
            or self._journal.size() >= MAX_JOURNAL_BYTES
            or self.unsaved_bytes >= MAX_UNSAVED_BYTES
        )

    # Changes
    def publish(self, entries: Sequence[QueueEntry]) -> None:
        """Messages came in; durable after the next `sync`."""
        for batch in to_batches(entries):
            self.publish_batch(batch)

    def publish_batch(self, batch: EntryBatch) -> None:
        """As `publish`, and fast; a number that was published before is passed over."""
        first, ids, sizes, expiries, bodies, persistent, _ = batch
        heads = encode_heads(self._codec, first, ids, sizes, expiries, bodies, persistent=persistent)
        with self._buffer_lock:
            self._table.publish(JournaledBatch(batch, heads))
            self._buffer.add(interleave_bodies(heads, bodies), len(heads))
            self.next_seq = max(self.next_seq, first + len(ids))

    def deliver(self, seqs: range, deliveries: int) -> None:
        """Messages were handed out for the n-th time."""
        with self._buffer_lock:
            self._table.deliver(seqs, deliveries)
            self._buffer.add([encode_deliver(self._codec, seqs, deliveries)], 1)

    def acknowledge(self, seqs: range) -> None:
        """The queue is done with these messages; those acknowledged already are passed over."""
        with self._buffer_lock:
            self._table.acknowledge(seqs)
            self._buffer.add([encode_acknowledge(self._codec, seqs)], 1)

    def mark(self, name: bytes, value: int) -> None:
        """Keep a small fact: the highest value of that name, durable with what was published before it.

        There may be 10,000 names; beyond that the one not set for longest goes. See also `queuemarks.PINNED`.
        """
        with self._buffer_lock:
            self._new_marks.append((name, value))
            self._buffer.add([encode_mark(self._codec, name, value)], 1)

    def replace_marks(self, values: Mapping[bytes, int]) -> None:
        """Replace all marks, also by lower values. Blocks until that is durable; errors as those of `checkpoint`."""
        with self._buffer_lock:
            self._marks, self._new_marks = QueueMarks(), list(values.items())
        self.checkpoint()

    def has_acknowledged(self, seqs: range) -> bool:
        """Return whether `publish_batch` would skip any of these numbers as acknowledged."""
        with self._buffer_lock:
            return any(segment.has_acknowledged(part) for segment, part in self._table.known(seqs))

    def republish(self, batch: EntryBatch) -> None:
        """Publish entries under numbers that may have been acknowledged, to repair a replica.

        Blocks until they are durable, and nothing else may change the index meanwhile. After an error, reopen it.
        """
        # Replaying a journal skips acknowledged numbers, so neither the old nor the new records may remain in one.
        self.checkpoint()
        with self._buffer_lock:
            for segment, part in self._table.known(batch.seqs):
                segment.release(part)
        self.publish_batch(batch)
        self.checkpoint()

    def marks(self) -> dict[bytes, int]:
        """The value of each mark."""
        with self._buffer_lock:
            marks = self._marks.copy()
            marks.update(self._new_marks)
            return marks.values()

    def seqs_after_marks(self) -> list[range]:
        """Sequence numbers that the start found published behind the last mark: a mark about them may be lost."""
        return list(self._marks.after_last_mark)

    # Writing
    def take(self) -> JournalPosition | None:
        """What happened up to now, for `write`; None when all of it was written."""
        with self._buffer_lock:
            self._take()
            return self._taken if self._buffer else None

    def _take(self) -> None:
        self._marks.update(self._new_marks)
        self._new_marks.clear()
        self._taken, self._taken_seq = self._buffer.mark(), self.next_seq

    def write(self, taken: JournalPosition, *, sync: bool = True) -> None:
        """Append what happened up to then to the journal. sync: and make it durable.

        Nothing remains to be done for what a checkpoint has covered meanwhile.
        Raises `DiskFullError`: try again, or `take` again, nothing is lost; and `StoreFailedError`, which is final.
        """
        with self._disk_lock:
            self._health.check()
            self._append(taken)
            if sync:
                self._journal.sync()

    def _append(self, taken: JournalPosition) -> None:
        with self._buffer_lock:
            changes = self._buffer.pop_until(taken)
        if not changes:
            return
        try:
            self._journal.append(join_records(changes))
        except OSError as error:
            with self._buffer_lock:
                self._buffer.put_back(changes)
            raise self._health.translate_error(error) from error
        self.stats.journal_writes += sum(change.records for change in changes)

    @property
    def unsynced(self) -> bool:
        """Something was written and is not durable yet."""
        return self._journal.unsynced

    def sync(self) -> None:
        """Make durable what happened before; errors as those of `write`."""
        self.write(self.take() or JournalPosition(0))

    def checkpoint(self, *, taken_only: bool = False) -> None:
        """Move the journal's records to the segments. Errors are those of `sync`, and leave the journal in place.

        With `taken_only`, entries and marks added since the last `take` are left for a later `write`: the bodies that
        they refer to may not be stored yet.
        """
        with self._disk_lock:
            self._health.check()
            with self._buffer_lock:
                if not taken_only:
                    self._take()
                changes = self._buffer.pop_until(self._taken)
                work = self._table.begin_saving(self._taken_seq)
                next_seq, marks = self._taken_seq, b"".join(self._marks.records(self._codec))
                journaled = self._buffer.journaled - self._buffer.waiting_records
                self._buffer.journaled -= journaled
            saved = False
            try:
                self._checkpoint.save(work, next_seq, marks)
                saved = True
            except OSError as error:
                raise self._health.translate_error(error) from error
            finally:
                with self._buffer_lock:
                    self._table.end_saving(work, saved=saved)
                    if not saved:
                        self._buffer.put_back(changes)
                        self._buffer.journaled += journaled
            self.stats.checkpoints += 1

    # Reading
    def read(self, seqs: range) -> list[QueueEntry]:
        """Entries of that range that are not acknowledged, in order."""
        return [entry for batch in self.read_batches(seqs) for entry in batch.entries()]

    def read_batches(self, seqs: range) -> list[EntryBatch]:
        """As `read`."""
        return self._reader.batches(seqs)

    def holding(self, seqs: range) -> list[range]:
        """The numbers of that range that are not acknowledged."""
        with self._buffer_lock:
            return self._table.holding(seqs)

    def delivery_counts(self, seqs: range) -> list[tuple[range, int]]:
        """Return the held numbers of a range that were delivered, grouped by how often."""
        with self._buffer_lock:
            known = self._table.known(seqs)
            return [(each, times) for segment, part in known for each, times in segment.delivery_counts(part) if times]

    def next_expiry(self, seqs: range) -> int:
        """When the first message of that range expires, or a time before it; 0 for never."""
        with self._buffer_lock:
            return self._table.next_expiry(seqs)

    def take_expired(self, seqs: range, now: int) -> list[int]:
        """Numbers of that range whose messages have expired; each is told once."""
        with self._buffer_lock:
            return self._table.take_expired(seqs, now)

    def set_expiries(self, first: int, expiries: "array[int]") -> None:
        """Tell again when these consecutive messages expire."""
        with self._buffer_lock:
            self._table.set_expiries(first, expiries)

    def references(self) -> Iterator[tuple[bytes, int]]:
        """Message ids this queue needs from the message store, with the number of references; for a recount."""
        return self._reader.references()

    # Shutdown
    def close(self) -> None:
        """Make all durable and leave a short journal behind; where the disk is full, the long one is as good."""
        try:
            self.sync()
            with suppress(DiskFullError):
                self.checkpoint()
        finally:
            self._journal.close()

    def erase(self) -> None:
        """Delete the queue's files; the index is of no use afterwards."""
        with self._disk_lock:
            self._journal.close()
            self._files.erase()

    # Released names
    unsaved_octets = unsaved_bytes
    soonest = next_expiry
    behind_marks = seqs_after_marks
