"""Writes a commit to the local disk.

A commit is one record in the write-ahead log. Large contents go to the message store before it, and queues that are
not logged write their own changes after it.

New messages that do not fit on the disk are postponed and retried. Meanwhile the acknowledgements of their queues are
committed without them, because those free the space. A move is written or postponed as a whole.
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
"""The batches that were written whole, those of which only the removals were, and the errors."""


class CommitWriter:
    """Writes one commit at a time."""

    def __init__(
        self, storage: Storage, contents: PendingContents, full_disk: FullDisk, unlogged: UnloggedWriter
    ) -> None:
        self.sections = 0
        """Number of index writes to the log since startup."""
        self._stores = (storage.persistent, storage.transient)
        self._wal = storage.wal
        self._trimmer = storage.trimmer
        self._thread = storage.writer
        self._contents = contents
        self._full_disk = full_disk
        self._unlogged = unlogged

    async def write(self, batches: Batches, moves: Sequence[Move], *, sync: bool, complete: bool) -> Outcome:
        """Write the contents, batches and moves. `complete` says that no queue with changes skips this commit."""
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
        """Write the persistent contents in one record with the changes that refer to them, if the log takes them."""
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
        """Commit the taken contents to the message stores, or leave them for a retry."""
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
        """Write the batches and moves that need it, and return the errors."""
        failed: Errors = {}
        moves = moves and [move for move in moves if not move.logged]
        try:
            if written := self._append(batches, moves, (), sync, mode):
                await written
        except DiskFullError as error:
            failed = {each: error for each, batch in batches if each.logged and batch and batch.needs_disk}
            failed |= dict.fromkeys(_affected(moves, mode), error)
        else:
            for move in moves:
                move.note_logged()
        others = []
        for participant, batch in batches:
            if not participant.logged and batch and batch.needs_disk:
                taken = batch.taken if mode is JournalPosition else tuple(mode(*each) for each in batch.taken)
                others.append((participant, batch._replace(taken=taken)))
        return failed | await self._unlogged.write(others, sync=sync) if others else failed

    def _append(
        self, batches: Batches, moves: Sequence[Move], puts: Sequence[Put], sync: bool, mode: type[JournalPosition]
    ) -> asyncio.Future[None] | None:
        """Start writing the record of the logged queues, if there is anything to write."""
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
        ready = [each for each in batches if each[0] not in waiting]
        failed = await self._write_batches(ready, [move for move in moves if waiting.isdisjoint(move.targets)], sync)
        return await self._free_space(ready, [each for each in batches if each[0] in waiting], moves, failed, sync)

    async def _free_space(
        self, tried: Batches, postponed: Batches, moves: Sequence[Move], failed: Errors, sync: bool
    ) -> Outcome:
        """Write what frees space, out of the batches and moves that were postponed or did not fit."""
        failed = await self._write_letters(tried, moves, failed, sync)
        postponed = [*postponed, *(each for each in tried if isinstance(failed.get(each[0]), DiskFullError))]
        self._full_disk.postponed |= dict.fromkeys(participant for participant, _ in postponed)
        removals = [(each, batch._replace(arrivals=(0,) * len(batch.arrivals))) for each, batch in postponed if batch]
        unwritten = await self._write_batches(removals, [move for move in moves if not move.targets], sync, Removals)
        self._full_disk.postponed |= dict.fromkeys(unwritten)
        failed |= unwritten
        whole = [each for each in tried if each[0] not in failed]
        return whole, [each for each in removals if each[0] not in unwritten], failed

    async def _write_letters(self, tried: Batches, moves: Sequence[Move], failed: Errors, sync: bool) -> Errors:
        """Let the queues without publishes that did not fit use the reserve, and return the errors that remain."""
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
    """Return the queues that must wait because these moves did not fit. Sources do only if nothing else fits."""
    if mode is Removals:
        return [queue for move in moves for queue in move.sources if queue.logged]
    return [queue for move in moves for queue in move.targets]
