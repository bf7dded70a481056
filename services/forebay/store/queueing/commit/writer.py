"""Writes a commit to the local disk.

A commit is one record in the write-ahead log. Large message bodies are written to the message store before that record.
Queues that do not use the log write their own files after it.

If new messages do not fit on the disk, they are retried later. The acknowledgements of the same queues are still
committed, because they free disk space. An atomic transfer of messages between queues is written or postponed as a
whole.
"""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from functools import partial

from forebay.msgstore import DiskFullError, JournalPosition, MessageStore, Put
from forebay.msgstore.queue_index.journal import Removals, Urgent
from forebay.msgstore.wal.logged_index import LoggedPosition
from forebay.store.backing.protocol import Batch
from forebay.store.queueing.commit.contents import PendingContents
from forebay.store.queueing.commit.full_disk import FullDisk
from forebay.store.queueing.commit.moves import Move, tie_queues
from forebay.store.queueing.commit.participant import Batches, CommitParticipant, Errors
from forebay.store.queueing.commit.unlogged_writer import UnloggedWriter
from forebay.store.storage import Storage

Outcome = tuple[Batches, Sequence[tuple[CommitParticipant, Batch]], Errors]
"""The result of writing a commit, as a tuple of three parts.

- The queues whose batch of changes was written completely, each with that batch.
- The queues for which only message removals were written, because the disk is full.
- The exception of each queue whose write has failed.
"""


class CommitWriter:
    """Writes a group commit to disk: first the message bodies, then the changes of the queues.

    It handles one commit at a time.
    """

    def __init__(
        self, storage: Storage, contents: PendingContents, full_disk: FullDisk, unlogged: UnloggedWriter
    ) -> None:
        self.sections = 0
        """Number of times since startup that a queue index's changes were written to the write-ahead log."""
        self._stores = (storage.persistent, storage.transient)
        self._wal = storage.wal
        self._trimmer = storage.trimmer
        self._thread = storage.writer
        self._contents = contents
        self._full_disk = full_disk
        self._unlogged = unlogged

    async def write(self, batches: Batches, moves: Sequence[Move], *, sync: bool, complete: bool) -> Outcome:
        """Write one commit to disk: the message bodies, each queue's changes, and the transfers between queues.

        `complete` is true if the commit includes every queue that has changes. Only then may the bodies go into the
        write-ahead log.
        """
        # Contents come first, so that no index entry on disk refers to a missing one.
        if self._contents.present:
            if complete:
                await self._log_contents(batches, moves, sync)
            await self._store_contents()
            self._contents.note_stored()
        if self._full_disk.problem:
            return await self._write_on_full_disk(batches, moves, sync)
        failed = await self._write_batches(batches, moves, sync)
        if failed or (moves and not moves[0].logged):
            return await self._free_space(batches, (), moves, failed, sync)
        return batches, (), failed

    # Contents
    async def _log_contents(self, batches: Batches, moves: Sequence[Move], sync: bool) -> None:
        """Try to write the commit's persistent message bodies to the write-ahead log.

        The bodies and the queues' changes go into one log record. If that is not possible, the bodies stay pending for
        the message store.
        """
        published, transient = self._contents.published.taken
        letters, transient_letters = self._contents.letters.taken
        puts = published + letters
        if self._full_disk.problem or transient or transient_letters or not puts:
            return
        # A queue that writes its own files could make them durable before the log.
        if not (all(participant.logged for participant, _ in batches) and self._trimmer.accepts(puts)):
            return
        with suppress(DiskFullError):
            if written := self._append(batches, moves, puts, sync, JournalPosition):
                await written
            for move in moves:
                move.note_logged()
            published.clear()
            letters.clear()

    async def _store_contents(self) -> None:
        """Write this commit's message bodies to the message stores, or leave them for a retry."""
        contents = self._contents
        for store, puts, letters in zip(self._stores, contents.published.taken, contents.letters.taken, strict=True):
            if not (puts or letters):
                continue
            if puts and self._full_disk.tries_publishes and await self._put(store, puts + letters, urgent=False):
                puts.clear()
                letters.clear()
            if letters and await self._put(store, letters, urgent=True):
                letters.clear()
            store.postponed = {put.id: put for put in (*puts, *letters)}

    async def _put(self, store: MessageStore, puts: list[Put], *, urgent: bool) -> bool:
        try:
            await store.put(puts, urgent=urgent)
        except DiskFullError as error:
            self._full_disk.report(error)
            return False
        return True

    # Batches
    async def _write_batches(
        self, batches: Batches, moves: Sequence[Move], sync: bool, mode: type[JournalPosition] = JournalPosition
    ) -> Errors:
        """Write each queue's changes, and the atomic transfers of messages between queues, to disk.

        Return the exception of each queue whose write has failed.
        """
        failed: Errors = {}
        moves = moves and [move for move in moves if not move.logged]
        try:
            if written := self._append(batches, moves, (), sync, mode):
                await written
        except DiskFullError as error:
            failed = {queue: error for queue, batch in batches if queue.logged and batch and batch.needs_disk}
            failed |= dict.fromkeys(_affected(moves, mode), error)
        else:
            for move in moves:
                move.note_logged()
        others = []
        for participant, batch in batches:
            if not participant.logged and batch and batch.needs_disk:
                taken = batch.taken if mode is JournalPosition else tuple(mode(*part) for part in batch.taken)
                others.append((participant, batch._replace(taken=taken)))
        return failed | await self._unlogged.write(others, sync=sync) if others else failed

    def _append(
        self, batches: Batches, moves: Sequence[Move], puts: Sequence[Put], sync: bool, mode: type[JournalPosition]
    ) -> asyncio.Future[None] | None:
        """Start writing one write-ahead log record for the queues that use the log, if they have anything to write."""
        indexes = []
        for participant, batch in batches:
            if batch and participant.logged:
                sync = sync or participant.has_letters
                for position in batch.taken:
                    if type(position) is LoggedPosition and position.owner.unlogged:
                        indexes.append(position.owner)  # noqa: PERF401 - mostly there is one
        moved = [removal for move in moves for removal in move.removals] if moves else []
        if not (indexes or puts or moved):
            return None
        self.sections += len(indexes)
        return self._thread.run(partial(self._wal.append, indexes, puts, sync=sync, mode=mode, moved=moved))

    # A full disk
    async def _write_on_full_disk(self, batches: Batches, moves: Sequence[Move], sync: bool) -> Outcome:
        waiting: set[CommitParticipant] = set()
        for group in tie_queues((participant for participant, _ in batches), moves):
            if any(map(self._full_disk.must_wait, group.queues)):
                waiting.update(group.queues)
        ready = [item for item in batches if item[0] not in waiting]
        failed = await self._write_batches(ready, [move for move in moves if waiting.isdisjoint(move.targets)], sync)
        return await self._free_space(ready, [item for item in batches if item[0] in waiting], moves, failed, sync)

    async def _free_space(
        self, tried: Batches, postponed: Batches, moves: Sequence[Move], failed: Errors, sync: bool
    ) -> Outcome:
        """Write as much of a commit as possible after the disk has filled up.

        Dead letters are retried using the emergency reserve of disk space. For the other queues that did not fit or
        were postponed, new messages are left out, and removals are written because they free space.
        """
        failed = await self._write_letters(tried, moves, failed, sync)
        postponed = [*postponed, *(item for item in tried if isinstance(failed.get(item[0]), DiskFullError))]
        self._full_disk.postponed |= dict.fromkeys(participant for participant, _ in postponed)
        removals = [(queue, batch._replace(arrivals=(0,) * len(batch.arrivals))) for queue, batch in postponed if batch]
        unwritten = await self._write_batches(removals, [move for move in moves if not move.targets], sync, Removals)
        self._full_disk.postponed |= dict.fromkeys(unwritten)
        failed |= unwritten
        whole = [item for item in tried if item[0] not in failed]
        return whole, [item for item in removals if item[0] not in unwritten], failed

    async def _write_letters(self, tried: Batches, moves: Sequence[Move], failed: Errors, sync: bool) -> Errors:
        """Retry the writes that failed on a full disk, now using the emergency reserve of disk space.

        The reserve is meant for dead letters, so a queue with new messages from publishers is not retried. Returns the
        errors that remain.
        """
        batch_of = dict(tried)
        full = dict.fromkeys(queue for queue, error in failed.items() if isinstance(error, DiskFullError))
        # One group at a time, because the dead letters of another may not fit.
        for group in tie_queues(full, (move for move in moves if not full.keys().isdisjoint(move.targets))):
            if not any(queue.has_publishes for queue in group.queues):
                for queue in group.queues:
                    del failed[queue]
                batches = [(queue, batch_of[queue]) for queue in group.queues]
                failed |= await self._write_batches(batches, group.moves, sync, Urgent)
        return failed


def _affected(moves: Sequence[Move], mode: type[JournalPosition]) -> list[CommitParticipant]:
    """Return the queues whose writes must wait because the disk was too full for the transfers in `moves`.

    Normally those are the queues that receive the messages. If the write had only the removals from the source queues,
    they are those source queues that use the write-ahead log.
    """
    if mode is Removals:
        return [queue for move in moves for queue in move.sources if queue.logged]
    return [queue for move in moves for queue in move.targets]
