"""The spool: one owner's ordered queue in Redis, with acknowledgements, deferral, dead letters and limits.

    append, replay --> BACKLOG ---promote--> RESEND --read, ack--> deleted
                                              ^ | |
                       DEFERRED ---promote----+ | +--dead_letter--> DEAD
                           ^                    |
                           +-------defer--------+

- Entries are read only from the resend stream, so a compaction can replace the other segments meanwhile.
- Delivery is at least once. After `load`, reading restarts at the checkpoint, and repeats what was read since.
- Every change by a service needs the lease, so that two processes never drain one spool. A compaction takes none.
- A failed operation may have taken effect in Redis. The next one therefore reads the metadata again.
"""

import asyncio
from collections.abc import AsyncIterator, Callable, Iterable, Sequence
from contextlib import asynccontextmanager
from functools import partial
from typing import NamedTuple

from forebay.spill.durable import Durable
from forebay.spill.keys import Kind
from forebay.spill.lease import LeaseHolder
from forebay.spill.redis import scripts
from forebay.spill.redis.replies import Entry, hash_fields
from forebay.spill.redis.scripts import BATCH_ENTRIES
from forebay.spill.settings import SpoolSettings
from forebay.spill.spool import dead_letters as deadletter
from forebay.spill.spool.block_reader import EntryLayout
from forebay.spill.spool.context import MAX_RELOADS, SpoolContext, too_many_reloads
from forebay.spill.spool.dead_letters import DeadLetter
from forebay.spill.spool.dropped_entries import DroppedEntryReader
from forebay.spill.spool.footprint import PackingState, spool_memory, spool_packing_state
from forebay.spill.spool.integrity import SpoolIntegrity
from forebay.spill.spool.limits import Dropped, LimitEnforcer
from forebay.spill.spool.metadata import ResendWindow, SpoolMetadata, SpoolState
from forebay.spill.spool.resend import Promotion, Resender
from forebay.spill.spool.writer import SpoolWriter
from forebay.util.aliases import renamed


class LoadResult(NamedTuple):
    """The result of `Spool.load`."""

    state: SpoolState
    fresh: bool
    """Whether Redis had no trace of the owner, not even an earlier lease: it is new, or Redis lost its data."""
    run_id: str
    """ID of the server process. If it has changed, entries not confirmed as durable may be lost; audit the spool."""


class EntryBatch(NamedTuple):
    """Consecutive entries of one stream, as yielded by `Spool.iterate`."""

    kind: Kind
    entries: list[Entry]


Held = EntryBatch
Loaded = LoadResult


class Spool:
    """The queue of one owner. Get it from `Spill.spool`, and call `load` first.

    Write with `append`. To drain, `promote` a segment to the resend stream, `read` its entries, and `ack`, `defer` or
    `dead_letter` each one. A compaction may pack entries into blocks, which changes only their IDs.

    Operations run one at a time. Each can raise `SpillUnavailableError`, `SpillCheckError` or `LeaseLostError` (call
    `load` again).
    """

    @renamed(desk="context")
    def __init__(self, owner: str, context: SpoolContext) -> None:
        self.owner = owner
        self._context = context
        self._writer = SpoolWriter(context)
        self._resender = Resender(context)
        self._limits = LimitEnforcer(context)
        self._dropped = DroppedEntryReader(context)
        self._integrity = SpoolIntegrity(owner, context)
        self._lock = asyncio.Lock()
        self._needs_reload = False

    @property
    def state(self) -> SpoolState:
        """The contents according to memory, which matches Redis while the lease is held."""
        return self._context.metadata.state()

    @property
    def memory(self) -> int:
        """Approximate bytes of Redis' memory that the spool takes."""
        return spool_memory(self._context.metadata)

    @property
    def packing_state(self) -> PackingState:
        """The memory that a compaction could pack, and that compactions have saved."""
        return spool_packing_state(self._context.metadata)

    @property
    def unread(self) -> int:
        """Number of backlog and resend entries that have not been read."""
        state = self.state
        return state.backlog.entries + state.resend.entries - self._context.window.uncheckpointed

    @property
    def packable_bytes(self) -> int:
        """Size of the entries that a compaction could still pack."""
        return self._context.metadata.packable_bytes

    @property
    def layout(self) -> EntryLayout | None:
        """Set this before `load` to let compactions omit from blocks what the owner can rebuild."""
        return self._context.blocks.layout

    @layout.setter
    def layout(self, layout: EntryLayout | None) -> None:
        self._context.blocks.layout = layout

    @property
    def settings(self) -> SpoolSettings:
        """Rotation settings and limits. A new value applies from the next operation."""
        return self._context.settings

    @settings.setter
    def settings(self, settings: SpoolSettings) -> None:
        self._context.settings = settings

    @property
    def lease_holder(self) -> LeaseHolder:
        """The holder of the owner's lease."""
        return self._context.lease_holder

    tenure = lease_holder

    @property
    def epoch(self) -> int:
        """Changes when the spool may differ from what this process wrote. Compare it after each `load`."""
        return self._context.lease_holder.epoch

    @property
    def held(self) -> bool:
        """Whether the lease is valid. If not, call `load`."""
        return not self._context.lease_holder.expired

    async def load(self) -> LoadResult:
        """Acquire the lease, waiting for another holder's lease to expire, and read the metadata.

        Reading restarts after the checkpoint. Metadata that does not match the streams is repaired.
        """
        context = self._context
        async with self._lock:
            await context.host.register(self.owner)
            previous = context.metadata if context.lease_holder.unreleased else SpoolMetadata()
            meta = await context.lease_holder.acquire()
            context.blocks.clear()
            try:
                context.metadata = await self._integrity.reconcile(SpoolMetadata.parse(meta), previous)
                await self._declare()
            except BaseException:
                context.lease_holder.void()
                raise
            context.window = ResendWindow(context.metadata.checkpoint)
            self._dropped = DroppedEntryReader(context)
            self._needs_reload = False
            leases = hash_fields(meta)[b"leases"]
            return LoadResult(self.state, fresh=leases == b"1", run_id=context.lease_holder.run_id or "")

    async def verify(self) -> None:
        """Void the lease if Redis has lost any of the spool, and do what a compaction has asked for.

        The client calls this periodically.
        """
        async with self._exclusive():
            stored = await self._integrity.verify()
            if not self.held:
                return
            if stored.label != self._context.host.label(self.owner):
                await self._declare()
            if stored.resend and stored.resend.id == stored.split_wanted != stored.split_done:
                await self._resender.split()

    async def _declare(self) -> None:
        """Allow compactions to pack the spool for as long as this lease lasts."""
        context = self._context
        header_bytes = self.layout.header_bytes if self.layout else 0
        arguments = (context.lease_holder.token, context.host.label(self.owner), header_bytes)
        await context.run(scripts.DECLARE.call([context.keys.meta], arguments))

    async def release(self) -> None:
        """Write the checkpoint and release the lease, so that the next holder need not wait."""
        async with self._exclusive():
            await self._resender.checkpoint()
            await self._context.lease_holder.release()

    async def append(self, kind: Kind, entries: Sequence[bytes]) -> Durable:
        """Append entries to the backlog or the deferred queue.

        Raises `SpillFullError`, which reports how many were stored.
        """
        if kind not in (Kind.BACKLOG, Kind.DEFERRED):
            raise ValueError(f"kind is {kind!r}: entries are appended to BACKLOG or DEFERRED only")
        async with self._exclusive():
            return await self._writer.append(kind, entries)

    async def promote(self, min_deferred_age: float) -> Promotion:
        """Make the oldest backlog segment the resend stream, unless one exists already.

        If the backlog is empty, use the oldest deferred segment that was opened at least `min_deferred_age` seconds
        ago.
        """
        async with self._exclusive():
            return await self._resender.promote(min_deferred_age)

    async def read(self, count: int) -> list[Entry]:
        """Return the next `count` or fewer entries of the resend stream; none if it is missing or fully read."""
        async with self._exclusive():
            return await self._resender.read(count)

    def ack(self, entry_ids: Iterable[bytes]) -> None:
        """Acknowledge entries of the resend stream, in any order.

        The next `read`, `promote` or `checkpoint` advances the checkpoint to the first unacknowledged entry. Unknown
        IDs, e.g. from an earlier lease, are ignored.
        """
        self._context.window.settle(entry_ids)

    async def checkpoint(self) -> Durable:
        """Write the checkpoint, and delete the resend stream if it is fully acknowledged.

        The returned handle also covers all earlier writes.
        """
        async with self._exclusive():
            await self._resender.checkpoint()
            return self._context.durable()

    async def defer(self, entries: Sequence[tuple[bytes, bytes]]) -> Durable:
        """Move entries, given as (ID, new data), from the resend stream to the deferred queue.

        Unknown IDs are ignored. Use `append` for entries that were never in the resend stream. If that stream is
        packed, this can raise `SpillFullError`, and has then moved nothing.
        """
        async with self._exclusive():
            known = [(entry_id, data) for entry_id, data in entries if entry_id in self._context.window]
            moved, handle = await self._writer.move(Kind.RESEND, Kind.DEFERRED, known)
            self._context.metrics.deferred += moved
            return handle

    async def dead_letter(self, letters: Sequence[DeadLetter], *, force: bool = False) -> Durable:
        """Store dead letters, moving those that have an ID out of the resend stream.

        Unknown IDs are ignored. Letters without an ID are appended. Those, and letters from a packed stream, can raise
        `SpillFullError` unless `force` is set.
        """
        async with self._exclusive():
            from_resend = [(letter.id, letter.encode()) for letter in letters if letter.id in self._context.window]
            moved, handle = await self._writer.move(Kind.RESEND, Kind.DEAD, from_resend, force=force)
            self._context.metrics.dead_lettered += moved
            if fresh := [letter.encode() for letter in letters if not letter.id]:
                handle = await self._writer.append(Kind.DEAD, fresh, force=force)
            return handle

    async def dead_letters(self, count: int, after: bytes | None = None) -> list[DeadLetter]:
        """Return the oldest `count` or fewer dead letters that follow the ID `after`. A damaged one has no data.

        Raises `SpillAnswerError` if Redis rejects the read.
        """
        async with self._exclusive():
            entries = await self._context.entries(self._context.keys.dead, after, count)
        return [deadletter.decode(entry.id, entry.data) for entry in entries]

    async def replay(self, letters: Sequence[tuple[bytes, bytes]]) -> int:
        """Move dead letters, given as (ID, new data), to the backlog, and return how many existed."""
        async with self._exclusive():
            moved, _ = await self._writer.move(Kind.DEAD, Kind.BACKLOG, letters)
            self._context.metrics.replayed += moved
            return moved

    async def discard_dead_letters(self, entry_ids: Sequence[bytes]) -> None:
        """Delete dead letters. Unknown IDs are ignored."""
        context = self._context
        async with self._exclusive():
            for batch in scripts.batches(entry_ids):
                keys = [context.keys.meta, context.keys.dead]
                ((_, entries, size),) = await context.run(
                    scripts.DISCARD.call(keys, [context.lease_holder.token, *batch])
                )
                context.metadata.removed(Kind.DEAD, entries, size, gone=False)

    async def enforce(self, count: int = BATCH_ENTRIES) -> Dropped | None:
        """Drop at most `count` of the oldest entries that exceed a limit. Repeat until it returns None.

        Entries awaiting acknowledgement are never dropped, and the size limit spares the newest entry.
        """
        async with self._exclusive():
            return await self._limits.enforce(count)

    async def trim(self, choose: Callable[[list[bytes]], int], count: int = BATCH_ENTRIES) -> Dropped | None:
        """Drop the oldest entries for a size limit that only the owner can measure. Repeat until it returns None.

        `choose` receives up to `count` first entries of a stream, and returns how many of them to drop. If that is
        none, it is asked about the next kind of stream. Entries awaiting acknowledgement are never dropped.
        """
        async with self._exclusive():
            return await self._limits.trim(choose, count)

    async def dropped(self, count: int = BATCH_ENTRIES) -> Dropped | None:
        """Return the next `count` or fewer entries that compactions dropped, or None if there are no more.

        A compaction is noticed within a third of the lease TTL. After `load`, entries are returned again unless
        `forget_dropped` was called.
        """
        async with self._exclusive():
            if self._context.outdated:
                await self._context.reload()
            return await self._dropped.read(count)

    async def forget_dropped(self) -> None:
        """Delete the entries that `dropped` returned. Call this once their resources are durably released."""
        async with self._exclusive():
            await self._dropped.forget()

    async def iterate(self, count: int = BATCH_ENTRIES) -> AsyncIterator[EntryBatch]:
        """Yield all entries in batches without moving them: resend, backlog, deferred, then dead letters.

        This is for an audit right after `load`: entries that move meanwhile may appear twice or not at all. If a
        compaction changes the segment list, the iteration starts over.
        """
        generation = -1
        while generation != self.state.generation:
            generation = self.state.generation
            async for batch in self._iterate(count):
                yield batch
            async with self._exclusive():
                await self._context.reload()

    async def _iterate(self, count: int) -> AsyncIterator[EntryBatch]:
        context = self._context
        segments = context.metadata.segments()
        kinds = [Kind.RESEND if each is context.metadata.resend else each.kind for each in segments]
        readers = [partial(context.read, context.stream(each), each) for each in segments]
        for kind, read in [*zip(kinds, readers, strict=True), (Kind.DEAD, partial(context.entries, context.keys.dead))]:
            after = context.metadata.checkpoint if kind is Kind.RESEND else None
            while entries := await read(after, count):
                yield EntryBatch(kind, entries)
                after = entries[-1].id

    async def purge(self) -> None:
        """Delete all of the owner's keys, including the lease, and remove it from the registry."""
        async with self._exclusive():
            await self._purge()
            await self._context.host.unregister(self.owner)

    async def clear(self) -> None:
        """Delete all of the owner's keys, including the lease, but keep the spool for another `load`."""
        async with self._exclusive():
            await self._purge()

    async def _purge(self) -> None:
        context = self._context
        for _ in range(MAX_RELOADS):
            keys = [context.keys.meta, context.keys.resend, context.keys.dead, context.keys.fence]
            # The registry has only names, so this owner may in fact be a timetable.
            keys += [context.keys.times, context.keys.values, *context.metadata.staged]
            keys += [context.stream(segment) for segment in context.metadata.segments()]
            keys += [
                context.keys.dropped_stream(dropped_stream.id) for dropped_stream in context.metadata.dropped_streams
            ]
            (reply,) = await context.run(
                scripts.PURGE.call(keys, [context.lease_holder.token, context.metadata.generation])
            )
            if reply[0] == b"OK":
                context.metadata, context.window = SpoolMetadata(), ResendWindow()
                context.lease_holder.end()
                return
            await context.reload()
        raise too_many_reloads(context.keys)

    @asynccontextmanager
    async def _exclusive(self) -> AsyncIterator[None]:
        """Serialize operations, and reread the metadata first if the previous operation failed."""
        async with self._lock:
            self._context.lease_holder.require()
            if self._needs_reload:
                await self._context.reload()
                self._needs_reload = False
            try:
                yield
            except BaseException:
                self._needs_reload = True
                raise
