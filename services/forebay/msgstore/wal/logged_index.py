"""A queue index whose changes are made durable by the write-ahead log, and reach its own files only at a checkpoint.

The index numbers its sections in the log. A checkpoint syncs the log, writes the segments, and then records the last
section that they include. Recovery replays the later ones, which is harmless if the segments already have a part.

Every change that a queue makes passes `_record`, which gives it to both the log and the follower, so that a replica
misses none.
"""

import errno
from collections.abc import Callable, Collection, Generator, Iterator, Sequence
from contextlib import contextmanager, suppress
from itertools import groupby
from math import inf
from typing import TYPE_CHECKING, NamedTuple, Protocol

from forebay.msgstore.damage_log import DamageLog
from forebay.msgstore.disk import Disk
from forebay.msgstore.disk_health import DiskFault
from forebay.msgstore.errors import DiskFullError, StoreClosedError
from forebay.msgstore.queue_index.checkpoint import Steps, run_steps
from forebay.msgstore.queue_index.checkpoint_group import CheckpointGroup
from forebay.msgstore.queue_index.entry_batch import EntryBatch
from forebay.msgstore.queue_index.index import LevelGroup, QueueIndex
from forebay.msgstore.queue_index.journal import JournalPosition, Removals
from forebay.msgstore.queue_index.marks import PINNED, QueueMarks
from forebay.msgstore.queue_index.open_journals import OpenJournals
from forebay.msgstore.queue_index.records import ACKNOWLEDGE, DELIVER, HORIZON, MARK, PUBLISH, MarkCopy, encode_heads
from forebay.msgstore.queue_index.recovery import IndexRecovery
from forebay.msgstore.queue_index.segment import ENTRY_BYTES, ENTRY_OVERHEAD, JournaledBatch
from forebay.msgstore.queue_index.usage import IndexUsage, Usage
from forebay.msgstore.reserve import Reserve
from forebay.msgstore.wal import young_entries
from forebay.msgstore.wal.log import WriteAheadLog
from forebay.msgstore.wal.pending_checkpoint import PendingCheckpoint
from forebay.msgstore.wal.records import Change, Section
from forebay.msgstore.wal.young_entries import YoungEntries
from forebay.util.library_log import LibraryLogger

if TYPE_CHECKING:
    from array import array

MAX_APPENDED_BYTES = 4000
"""A journal below this size, which fits in one block, is appended to instead of being replaced."""
MIN_OWN_CHECKPOINT_BYTES = 256 << 10
"""Less memory than this is not worth syncs of its own, so it waits for a checkpoint of many indexes."""

log = LibraryLogger(__name__)


class LoggedPosition(JournalPosition):
    """Stands for the changes that an index has taken, so that a commit can write those of many in one record."""

    owner: "LoggedIndex"


class Freed(NamedTuple):
    """What a removal frees. With it, a replica need not read its own entries."""

    size_bytes: int
    ids: Sequence[bytes]
    """The persistent bodies in the message store."""


class IndexFollower(Protocol):
    """Receives the changes of an index as they are made. It must not call the index."""

    def changed(self, change: Change, freed: Freed | None) -> None:
        """Take a change. A removal may come with what it frees."""

    def moved(self, seqs: range, freed: Freed | None) -> None:
        """Take a removal that must become durable together with the changes so far."""


class LoggedIndex(QueueIndex):
    """A `QueueIndex` and a `LogWriter`. Open it through `LoggedIndexes`. Writes do not wait for its checkpoints."""

    def __init__(
        self,
        disk: Disk,
        directory: str,
        journals: OpenJournals,
        wal: WriteAheadLog,
        *,
        usage: IndexUsage,
        reserve: Reserve,
        postponed: Callable[[], Collection[bytes]],
        fault: DiskFault,
        may_checkpoint_on_close: Callable[[], bool],
        may_summarize: Callable[[], bool],
        on_closed: "Callable[[LoggedIndex], None]",
        damage: DamageLog,
    ) -> None:
        self.directory = directory
        self.unlogged: list[Change] = []
        self.moved: dict[range, Sequence[bytes]] = {}
        """Entries whose acknowledgement a move logs, with the bodies that they release, until `acknowledge`."""
        self._follower: IndexFollower | None = None
        self.in_use = True
        """False after `close`. If its checkpoint did not fit, `save_logged` can still make up for it."""
        self._may_checkpoint_on_close = may_checkpoint_on_close
        self._may_summarize = may_summarize
        self._on_closed = on_closed
        self._wal = wal
        self._last_record = 0
        """The stamp of the record with its last section."""
        self._pending: PendingCheckpoint | None = None
        self._changes: list[Change] = []
        """Those since the last `take`."""
        self._young = YoungEntries()
        """The segments have no entry from its first on."""
        self._young_from = 0
        """No lower sequence number has been young since the last checkpoint of all changes."""
        self._segments_changed = False
        self._has_gap = False
        self._ties = 0
        self._marks_section = 0
        """The last section with a mark."""
        self._levels: list[LoggedIndex] = []
        """The other priority levels, if this one keeps their marks."""
        self._position = LoggedPosition(1)
        self._position.owner = self
        super().__init__(
            disk, directory, journals, usage=usage, reserve=reserve, postponed=postponed, fault=fault, damage=damage
        )

    # Recovery
    def _finish_recovery(self, recovery: IndexRecovery) -> None:
        self.section = self._found_section = self.saved_section
        self._young_from = self.next_seq
        if not self._files.found:  # No commit syncs the new journal, and a missing one would count as damage.
            self._journal.unsynced = True
            self._journal.sync()
        super()._finish_recovery(recovery)

    def replay(self, section: Section, *, log_has_gap: bool) -> None:
        """Apply a section of the log, unless the files include it."""
        if section.number <= self.section:
            return
        if section.number > self.section + 1:
            log.error("changes of a queue are missing from the write-ahead log", directory=self.directory)
            self.report_gap(self.section + 1, section.number - 1)
            self._has_gap = True
        changes = section.changes
        # A mark behind a gap would hide the lost messages. With priorities, the gap may be in another level.
        if self._has_gap or (log_has_gap and self.generation):
            changes = [change for change in changes if change[0] != MARK or change[3].startswith(PINNED)]
        if self._has_gap or log_has_gap:
            self._unmarked += (change[3].seqs for change in changes if change[0] == PUBLISH)
        for kind, number, length, value in changes:
            if kind == PUBLISH:
                self.publish_batch(value)
            elif kind == DELIVER:
                self.deliver(range(number, number + length), value)
            elif kind == ACKNOWLEDGE:
                self.acknowledge(range(number, number + length))
            if kind != MARK:  # A number must not be used again while the log has changes to it.
                self.next_seq = max(self.next_seq, number + length)
        self._changes.clear()
        self._written_seq = self.next_seq
        self._young_from = 0
        self.section = section.number - 1
        self.note_logged(changes)

    def finish_replay(self) -> None:
        """Include the changes from the log, or from a primary, in the results of recovery."""
        self._move_young()
        self.recovered_bytes = self._totals.message_bytes
        self.report.messages = len(self)
        self.report_usage()

    def continues(self, former: "LoggedIndex") -> bool:
        """Return False if files have vanished or reverted since this process had them open as `former`."""
        if self is former:
            return True
        is_behind = self._found_section < former.saved_section or former.has_written_entries(self.next_seq)
        return not (is_behind or self.incomplete)

    def has_written_entries(self, first: int = 0) -> bool:
        """Return whether recovery would find a message with this sequence number or a higher one."""
        return bool(self.persistent_ranges(range(first, self._written_seq), 1))

    # Changes
    def set_follower(self, follower: IndexFollower | None) -> None:
        """Pass all changes to a follower, beginning with those that no commit has taken."""
        self._follower = follower
        if follower:
            for change in self._changes:
                follower.changed(change, None)

    def _record(self, change: Change, freed: Freed | None = None, *, logged: bool = False) -> None:
        """Add a change to the next commit. `logged` means that a move has written it to the log already."""
        if not logged:
            self._changes.append(change)
        if self._follower:
            self._follower.changed(change, freed)

    def publish_batch(self, batch: EntryBatch) -> None:
        """See `QueueIndex`."""
        first = batch.first
        stop = first + len(batch.ids)
        with self._buffer_lock:
            if batch.persistent and first >= self.next_seq:
                if stop - self._young.first > young_entries.MAX_SPAN:
                    self._move_young_locked()
                self._young.append(batch)
            else:
                self._move_young_locked()
                self._add_to_segments(batch)
            self.next_seq = max(self.next_seq, stop)
            self._record((PUBLISH, first, stop - first, batch) if batch.persistent else (HORIZON, stop, 0, 0))

    def deliver(self, seqs: range, deliveries: int) -> None:
        """See `QueueIndex`."""
        with self._buffer_lock:
            young = self._young
            if seqs.start < young.first or not young.count:
                self._table.deliver(seqs, deliveries)
            if young.count:
                young.deliver(seqs.start, seqs.stop, deliveries)
            self._record((DELIVER, seqs.start, len(seqs), deliveries))

    def acknowledge(self, seqs: range, released: Sequence[bytes] | None = None) -> None:
        """See `QueueIndex`. A checkpoint may store it before the log does, so a move uses `note_moved` first.

        `released` has the IDs of all persistent bodies of these entries in the message store, if the caller knows them.
        """
        freed = self._freed(seqs, released) if self._follower else None
        logged = bool(self.moved) and self.moved.pop(seqs, None) is not None
        with self._buffer_lock:
            young = self._young
            if seqs.start < young.first or not young.count:
                self._table.acknowledge(seqs)
                self._segments_changed = True
            if young.count:
                young.acknowledge(seqs.start, seqs.stop)
            self._record((ACKNOWLEDGE, seqs.start, len(seqs), 0), freed, logged=logged)

    def announce_move(self, seqs: range) -> None:
        """Pass a removal from `moved` to the follower, because a commit is about to log it."""
        if self._follower:
            self._follower.moved(seqs, self._freed(seqs, self.moved.get(seqs)))

    def _freed(self, seqs: range, released: Sequence[bytes] | None) -> Freed | None:
        if released is None:
            return None
        with self._buffer_lock:
            older = self._table.size_of(seqs) if self._totals.live else 0
            return Freed(older + self._young.size_of(seqs), released)

    def note_moved(self, seqs: range) -> None:
        """See `LogWriter`."""
        with self._buffer_lock:
            self._table.acknowledge(seqs)
            self._segments_changed = True
            if self._young.count:
                self._young.acknowledge(seqs.start, seqs.stop)

    def mark(self, name: bytes, value: int) -> None:
        """See `QueueIndex`."""
        if self.shared and self.shared.home is not self:
            self.shared.home.mark(name, value)
            return
        with self._buffer_lock:
            self._record((MARK, value, len(name), name))

    def _unwritten_marks(self) -> list[tuple[bytes, int]]:
        return [(name, value) for kind, value, _, name in (*self.unlogged, *self._changes) if kind == MARK]

    def join(self, shared: LevelGroup) -> list[MarkCopy]:
        """See `QueueIndex`."""
        if shared.home is not self and isinstance(shared.home, LoggedIndex):
            shared.home._levels.append(self)
        return super().join(shared)

    def _move_young(self) -> None:
        """Move the young entries to the segments, which can answer every query."""
        with self._buffer_lock:
            self._move_young_locked()

    def _move_young_locked(self) -> None:
        if not self._young.count:
            return
        for batch in self._young.batches():
            self._add_to_segments(batch._replace(deliveries=None))
            start = batch.first
            for times, group in groupby(batch.deliveries or ()):
                stop = start + len(list(group))
                if times:
                    self._table.deliver(range(start, stop), times)
                start = stop
        self._young = YoungEntries()

    def _add_to_segments(self, batch: EntryBatch) -> None:
        first, ids, sizes, expiries, bodies, persistent, _ = batch
        heads = encode_heads(self._codec, first, ids, sizes, expiries, bodies, persistent=persistent)
        self._table.publish(JournaledBatch.of(batch, heads))
        self._segments_changed = True

    # Writing
    def take(self) -> JournalPosition | None:
        """See `QueueIndex`."""
        with self._buffer_lock:
            self.unlogged += self._changes
            self._changes.clear()
            return self._position if self.unlogged else None

    def tie(self) -> None:
        """Until `untie`, no level of the queue writes new entries by itself: they belong in a record with others."""
        self._first_level._ties += 1

    def untie(self) -> None:
        """Undo one `tie`."""
        self._first_level._ties -= 1

    @property
    def tied(self) -> bool:
        """See `tie`."""
        return self._first_level._ties > 0

    @property
    def _first_level(self) -> "LoggedIndex":
        return self._home if isinstance(self._home, LoggedIndex) else self

    def note_logged(self, changes: list[Change]) -> None:
        """See `LogWriter`."""
        with self._buffer_lock:
            self.section += 1
            self._last_record = self._wal.records
            if len(changes) == len(self.unlogged):
                self.unlogged.clear()
            elif self.unlogged:
                logged = set(map(id, changes))
                self.unlogged = [change for change in self.unlogged if id(change) not in logged]
            for kind, number, length, value in changes:
                if kind == MARK:
                    self._marks.set(value, number)
                    self._marks_section = self.section
                elif kind in (PUBLISH, HORIZON) and number + length > self._written_seq:
                    self._written_seq = number + length

    def write(self, taken: JournalPosition, *, sync: bool = True) -> None:
        """See `QueueIndex`. The record includes what the other levels have taken, which the marks describe."""
        if not taken.upto:
            if sync:
                self._wal.sync()
            return
        if not self.in_use:
            raise StoreClosedError(f"the index in {self.directory} is closed")
        indexes = [self, *(level for level in self._levels if level.in_use)]
        must_wait = self.tied or any(level._must_wait() for level in (self, *self._levels))
        if must_wait and not isinstance(taken, Removals):
            raise self._health.translate_error(OSError(errno.ENOSPC, "new messages do not fit"))
        self._wal.append(indexes, sync=sync, mode=type(taken))

    def _must_wait(self) -> bool:
        """Return whether it has taken entries that cannot be logged, because it is closed or their bodies wait."""
        postponed = self._postponed()
        batches = (change[3] for change in self.unlogged.copy() if change[0] == PUBLISH)
        return any(not self.in_use or id in postponed for batch in batches for id in batch.ids)

    @property
    def unsynced(self) -> bool:
        """See `QueueIndex`."""
        return self._wal.unsynced

    def sync(self) -> None:
        """See `QueueIndex`."""
        taken = self.take()
        for level in self._levels if taken else ():
            level.take()
        self.write(taken or JournalPosition(0))

    # Checkpoints
    @property
    def checkpoint_due(self) -> bool:
        """See `QueueIndex`."""
        if self._segments_changed:
            self.report_usage()
            self._segments_changed = super().checkpoint_due
        return self._segments_changed and not self._is_saving

    def _exceeds_memory_share(self, memory: int) -> bool:
        return memory >= MIN_OWN_CHECKPOINT_BYTES and super()._exceeds_memory_share(memory)

    @property
    def _is_saving(self) -> bool:
        """Whether a group is running its checkpoint."""
        return self._pending is not None and self._pending.running

    def reclaim(self, group: CheckpointGroup | None = None) -> None:
        """See `QueueIndex`."""
        self._abandon_if_deleted()
        if not self._is_saving:
            self._move_young()
            super().reclaim(group)

    def _save_written(self, group: CheckpointGroup | None) -> None:
        if group and self._may_join_group:
            self._save_in(group, self._checkpoint_steps(everything=False, busy=False, marks=None))
        else:
            super()._save_written(group)

    def save_logged(self, group: CheckpointGroup | None = None) -> None:
        """Make the sections so far unnecessary, by the end of `group` if there is one.

        Safe at any time. Blocks, and raises like `checkpoint`.
        """
        self._abandon_if_deleted()
        if group and self._may_join_group:
            self._save_in(group, self._logged_steps())
            return
        if not self._save_horizon():
            self._save(everything=False, busy=self.in_use)
        self._close_if_saved()

    def _abandon_if_deleted(self) -> None:
        """Give up a checkpoint that `close` has left undone, if its owner has deleted the directory since."""
        if not self.in_use and not self._files.disk.exists(self.directory):
            self.abandon()

    @property
    def _may_join_group(self) -> bool:
        """False while priority levels have marks from before the log, whose checkpoints depend on each other."""
        return not (self.shared and (self.shared.carried or self.shared.unsynced))

    def _save_in(self, group: CheckpointGroup, steps: Steps) -> None:
        pending = PendingCheckpoint(steps, self._health, self._disk_lock, super()._writing, self._close_if_saved)
        with self._disk_lock:
            if self._closed:
                return
            self._finish_pending()
            self._pending = pending
        group.add(pending, self.unsaved_bytes)

    def _finish_pending(self) -> None:
        if self._pending:
            self._health.check()
            self._pending.finish()

    @contextmanager
    def _writing(self) -> Iterator[None]:
        """See `QueueIndex`. A checkpoint that is between two steps ends first."""
        with super()._writing():
            self._finish_pending()
            yield

    def _close_if_saved(self) -> None:
        if not self.in_use and self.section == self.saved_section:
            self._close_journal(summarize=self._may_summarize())

    def _logged_steps(self) -> Steps:
        if not (yield from self._horizon_steps()):
            yield from self._checkpoint_steps(everything=False, busy=self.in_use, marks=None)

    def _save_horizon(self) -> bool:
        """Run `_horizon_steps` at once."""
        with self._writing():
            return run_steps(self._horizon_steps())

    def _horizon_steps(self) -> Generator[None, None, bool]:
        """Take the short way if the sections have left nothing but a higher sequence number, and return whether so."""
        with self._buffer_lock:
            section = self.section
            next_seq = self._written_seq
            has_entries = not self._table.saved or (self._young.count and self._young.first < next_seq)
            has_marks = self._marks_section > self.saved_section
        if self._closed or has_entries or has_marks or self._journal.size() > MAX_APPENDED_BYTES:
            return False
        self._wal.sync_through(self._last_record)
        try:
            if self._checkpoint.unfinished:  # It may have created or replaced segment files.
                self._health.sync_directory()
                yield
            self._checkpoint.append_horizon(next_seq, self._files.segment_bytes, self._section_record(section))
        except OSError as error:
            raise self._health.translate_error(error) from error
        yield
        self.saved_section = section
        return True

    def _save(self, *, everything: bool, busy: bool = False, marks: QueueMarks | None = None) -> None:
        next_seq = self.next_seq
        if everything and not self._closed:
            self.sync()
            with self._buffer_lock:
                self._written_seq = max(self._written_seq, next_seq)
        super()._save(everything=False, busy=busy, marks=marks)
        if everything:
            self._young_from = next_seq

    def _shrink_steps(self, *, busy: bool) -> Steps:
        steps = super()._shrink_steps(busy=busy)
        # A deleted entry must not get ahead of the log, which may have moved it to another queue.
        self._wal.sync_through(self._last_record)
        return steps

    def _save_steps(self, *, everything: bool, marks: QueueMarks | None) -> Steps:
        with self._buffer_lock:
            self._move_young_locked()
            section = self.section
            next_seq = self._written_seq
            saved_marks = marks or self._marks.copy()
            work = self._begin_saving(next_seq)
        with self._saving(work):
            # Saved entries must not get ahead of the log, which has the bodies and the entries of the other levels.
            self._wal.sync_through(self._last_record)
            yield from self._checkpoint.save(work, next_seq, self._journal_start(saved_marks, section))
        self.saved_section = section
        if marks:
            self._marks = marks

    # Reading
    def __len__(self) -> int:
        with self._buffer_lock:
            return len(self._table) + self._young.count

    @property
    def low_seq(self) -> int:
        """See `QueueIndex`."""
        self._move_young()
        return super().low_seq

    @property
    def unsaved_bytes(self) -> int:
        """See `QueueIndex`."""
        return self._totals.unsaved_bytes + self._young.body_bytes + ENTRY_BYTES * self._young.count

    @property
    def usage(self) -> Usage:
        """See `QueueIndex`. The log counts its own files."""
        size, _, memory = super().usage
        needed = self._needed_bytes() - min(self._totals.unsaved_bytes, self._totals.live_bytes)
        if not self._closed:
            memory += self._young.body_bytes + (ENTRY_BYTES + ENTRY_OVERHEAD) * self._young.count
        return Usage(size, max(0, size - needed), memory)

    def report_usage(self) -> None:
        """Update the totals of all indexes, which a commit leaves alone. It does not block."""
        if self._disk_lock.acquire(blocking=False):
            if not self._closed:
                self._report_usage()
            self._disk_lock.release()

    def has_acknowledged(self, seqs: range) -> bool:
        """See `QueueIndex`. Young entries leave no trace, so all numbers that may have been young count."""
        if seqs.start >= self.next_seq:
            return False
        return seqs.stop > self._young_from or super().has_acknowledged(seqs)

    def holding(self, seqs: range) -> list[range]:
        """See `QueueIndex`."""
        with self._buffer_lock:
            older = self._table.holding(seqs) if self._totals.live else []
            return older + self._young.holding(seqs)

    def persistent_ranges(self, seqs: range, enough: float = inf) -> list[range]:
        """Like `holding`, without the transient entries. Once it has `enough` ranges, it omits the later segments."""
        found: list[range] = []
        with self._buffer_lock:
            for ranges in self._table.persistent_ranges(seqs):
                found += ranges
                if len(found) >= enough:
                    return found
            return found + self._young.holding(seqs)

    def _move_young_in(self, seqs: range) -> None:
        with self._buffer_lock:
            if seqs.stop > self._young.first:
                self._move_young_locked()

    def read_batches(self, seqs: range) -> list[EntryBatch]:
        """See `QueueIndex`."""
        self._move_young_in(seqs)
        return super().read_batches(seqs)

    def may_have_stored(self, seqs: range) -> bool:
        """See `QueueIndex`."""
        self._move_young_in(seqs)
        return super().may_have_stored(seqs)

    def delivery_counts(self, seqs: range) -> list[tuple[range, int]]:
        """See `QueueIndex`."""
        self._move_young_in(seqs)
        return super().delivery_counts(seqs)

    def next_expiry(self, seqs: range) -> int:
        """See `QueueIndex`."""
        self._move_young_in(seqs)
        return super().next_expiry(seqs)

    def take_expired(self, seqs: range, now: int) -> list[int]:
        """See `QueueIndex`."""
        self._move_young_in(seqs)
        return super().take_expired(seqs, now)

    def set_expiries(self, first: int, expiries: "array[int]") -> None:
        """See `QueueIndex`."""
        self._move_young_in(range(first, first + len(expiries)))
        super().set_expiries(first, expiries)

    def references(self) -> Iterator[tuple[bytes, int]]:
        """See `QueueIndex`."""
        self._move_young()
        return super().references()

    # Shutdown
    def close(self) -> None:
        """Sync, checkpoint and close. Without disk space or time, the checkpoint is skipped; the log suffices."""
        if not self.in_use:
            return
        try:
            self.sync()
        except DiskFullError:
            self.write(Removals(1))
            raise
        finally:
            self.in_use = False
            self._checkpoint_on_close()

    def _checkpoint_on_close(self) -> None:
        try:
            changed = self.section > self.saved_section or not self._table.saved or self._sparse_segments()
            if changed and self._may_checkpoint_on_close():
                with suppress(DiskFullError):
                    if self._sparse_segments() or not self._save_horizon():
                        self._save(everything=False)
        finally:
            self._close_if_saved()

    def abandon(self) -> None:
        """Close the files without writing."""
        self._close_journal()

    def _close_journal(self, *, summarize: bool = False) -> None:
        self.in_use = False
        super()._close_journal(summarize=summarize)
        self._on_closed(self)

    def _close_locked(self) -> None:
        if self._pending:
            self._pending.cancel()
        super()._close_locked()

    # Released names
    unsaved_octets = unsaved_bytes
    soonest = next_expiry
