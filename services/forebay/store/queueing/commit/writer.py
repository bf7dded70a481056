"""Writes a commit to the local disk.

A commit is one record in the write-ahead log. Large contents go to the message store before it, and queues that are
not logged write their own changes after it.

New messages that do not fit on the disk are postponed and retried. Meanwhile the acknowledgements of their queues are
committed without them, because those free the space.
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

    async def write(self, batches: Batches, *, sync: bool, complete: bool) -> Outcome:
        """Write the taken contents and batches. `complete` says that no queue with changes skips this commit."""
        # Contents come first, so that no index entry on disk refers to a missing one.
        if self._contents.present:
            if complete:
                await self._log_contents(batches, sync)
            await self._store_contents()
            self._contents.note_stored()
        if self._full_disk.problem:
            return await self._write_on_full_disk(batches, sync)
        failed = await self._write_batches(batches, sync)
        return await self._free_space(batches, (), failed, sync) if failed else (batches, (), failed)

    # Contents
    async def _log_contents(self, batches: Batches, sync: bool) -> None:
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
            if written := self._append(batches, puts, sync, JournalPosition):
                await written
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
        self, batches: Batches, sync: bool, mode: type[JournalPosition] = JournalPosition
    ) -> Errors:
        """Write the batches that need it, and return the errors."""
        failed: Errors = {}
        if written := self._append(batches, (), sync, mode):
            try:
                await written
            except DiskFullError as error:
                failed = {each: error for each, batch in batches if each.logged and batch and batch.needs_disk}
        others = []
        for participant, batch in batches:
            if not participant.logged and batch and batch.needs_disk:
                taken = batch.taken if mode is JournalPosition else tuple(mode(*each) for each in batch.taken)
                others.append((participant, batch._replace(taken=taken)))
        return failed | await self._unlogged.write(others, sync=sync) if others else failed

    def _append(
        self, batches: Batches, puts: Sequence[Put], sync: bool, mode: type[JournalPosition]
    ) -> asyncio.Future[None] | None:
        """Start writing the record of the logged queues, if there is anything to write."""
        indexes = []
        for participant, batch in batches:
            if batch and participant.logged:
                sync = sync or participant.has_letters
                for position in batch.taken:
                    if type(position) is LoggedPosition and position.owner.unlogged:
                        indexes.append(position.owner)  # noqa: PERF401 - mostly there is one
        if not (indexes or puts):
            return None
        self.sections += len(indexes)
        return self._thread.run(partial(self._wal.append, indexes, puts, sync=sync, mode=mode))

    # A full disk
    async def _write_on_full_disk(self, batches: Batches, sync: bool) -> Outcome:
        postponed = [each for each in batches if self._full_disk.must_wait(each[0])]
        ready = [each for each in batches if not self._full_disk.must_wait(each[0])]
        failed = await self._write_batches(ready, sync)
        return await self._free_space(ready, postponed, failed, sync)

    async def _free_space(self, tried: Batches, postponed: Batches, failed: Errors, sync: bool) -> Outcome:
        """Write what frees space, out of the batches that were postponed or did not fit."""
        urgent = [
            (participant, batch)
            for participant, batch in tried
            if isinstance(failed.get(participant), DiskFullError) and not participant.has_publishes
        ]
        for participant, batch in urgent:  # One by one, because the dead letters of another may not fit.
            del failed[participant]
            failed |= await self._write_batches([(participant, batch)], sync, Urgent)
        postponed = [*postponed, *(each for each in tried if isinstance(failed.get(each[0]), DiskFullError))]
        self._full_disk.postponed |= dict.fromkeys(participant for participant, _ in postponed)
        removals = [(each, batch._replace(arrivals=(0,) * len(batch.arrivals))) for each, batch in postponed if batch]
        unwritten = await self._write_batches(removals, sync, Removals)
        failed |= unwritten
        whole = [each for each in tried if each[0] not in failed]
        return whole, [each for each in removals if each[0] not in unwritten], failed
