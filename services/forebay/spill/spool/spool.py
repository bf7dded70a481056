"""A spool: the streams of one owner, written to, read again in order, acknowledged, and kept within limits."""

import asyncio
from collections.abc import AsyncIterator, Iterable, Sequence
from contextlib import asynccontextmanager
from typing import NamedTuple

from forebay.spill import deadletter
from forebay.spill.deadletter import DeadLetter
from forebay.spill.durable import Durable
from forebay.spill.keys import Kind
from forebay.spill.redis import scripts
from forebay.spill.redis.replies import Entry, hash_fields
from forebay.spill.redis.scripts import BATCH_ENTRIES
from forebay.spill.settings import SpoolSettings
from forebay.spill.spool.context import MAX_RELOADS, SpoolContext, too_many_reloads
from forebay.spill.spool.dropped_entries import DroppedEntryReader
from forebay.spill.spool.integrity import SpoolIntegrity
from forebay.spill.spool.limits import Dropped, LimitEnforcer
from forebay.spill.spool.metadata import ResendWindow, SpoolMetadata, SpoolState
from forebay.spill.spool.resend import Promotion, Resender
from forebay.spill.spool.writer import SpoolWriter
from forebay.spill.tenure import Tenure


class LoadResult(NamedTuple):
    """What was found when the owner was taken over."""

    state: SpoolState
    fresh: bool
    """The owner had nothing here, not even an earlier lease: new, or forgotten by Redis."""
    run_id: str
    """The run of Redis. Another than the last time means that entries not known as durable may be gone: audit."""


class EntryBatch(NamedTuple):
    """Entries of one stream, as an audit sees them."""

    kind: Kind
    entries: list[Entry]


Held = EntryBatch
Loaded = LoadResult


class Spool:
    """One owner's spool, made by `Spill.spool`; `load` comes first.

    Its commands run one after another. Each raises `SpillUnavailableError` (Redis is away), `SpillCheckError` (Redis is
    unfit) or `LeaseLostError` (load again); what else, its docstring says.
    """

    def __init__(self, owner: str, desk: SpoolContext) -> None:
        self.owner = owner
        self._context = context = desk
        self._writer = SpoolWriter(context)
        self._resender = Resender(context)
        self._limits = LimitEnforcer(context)
        self._dropped = DroppedEntryReader(context)
        self._integrity = SpoolIntegrity(owner, context)
        self._lock = asyncio.Lock()
        self._needs_reload = False

    @property
    def state(self) -> SpoolState:
        """What there is, from memory: in step with Redis while the lease is held."""
        return self._context.metadata.state()

    @property
    def unread(self) -> int:
        """Entries of backlog and R that are still to be read."""
        state = self.state
        return state.backlog.entries + state.resend.entries - self._context.window.uncheckpointed

    @property
    def settings(self) -> SpoolSettings:
        """May be replaced at any time; holds from the next command on."""
        return self._context.settings

    @settings.setter
    def settings(self, settings: SpoolSettings) -> None:
        self._context.settings = settings

    @property
    def lease_holder(self) -> Tenure:
        """The owner's lease."""
        return self._context.lease_holder

    tenure = lease_holder

    @property
    def epoch(self) -> int:
        """Changes when the spool may differ from what this process wrote. Compare it after each `load`."""
        return self._context.lease_holder.epoch

    @property
    def held(self) -> bool:
        """Whether the lease is valid. If not, `load` comes next."""
        return not self._context.lease_holder.expired

    async def load(self) -> LoadResult:
        """Take the owner over, waiting for another holder's lease to run out, and read what it has.

        Reading starts again behind the checkpoint. Metadata that does not match the streams is repaired.
        """
        context = self._context
        async with self._lock:
            await context.host.register(self.owner)
            previous = context.metadata if context.lease_holder.unreleased else SpoolMetadata()
            meta = await context.lease_holder.acquire()
            try:
                context.metadata = await self._integrity.reconcile(SpoolMetadata.parse(meta), previous)
            except BaseException:
                context.lease_holder.void()
                raise
            context.window = ResendWindow(context.metadata.checkpoint)
            self._dropped = DroppedEntryReader(context)
            self._needs_reload = False
            leases = hash_fields(meta)[b"leases"]
            return LoadResult(self.state, fresh=leases == b"1", run_id=context.lease_holder.run_id or "")

    async def verify(self) -> None:
        """Void the lease if Redis has lost any of the spool. The client calls this periodically."""
        async with self._exclusive():
            await self._integrity.verify()

    async def release(self) -> None:
        """Write the checkpoint and give the lease back, so that the next holder need not wait."""
        async with self._exclusive():
            await self._resender.checkpoint()
            await self._context.lease_holder.release()

    async def append(self, kind: Kind, entries: Sequence[bytes]) -> Durable:
        """Append entries to the backlog or to what is deferred.

        Raises `SpillFullError`, which tells how many were taken.
        """
        if kind not in (Kind.BACKLOG, Kind.DEFERRED):
            raise ValueError(f"kind is {kind!r}: entries are appended to BACKLOG or DEFERRED only")
        async with self._exclusive():
            return await self._writer.append(kind, entries)

    async def promote(self, min_deferred_age: float) -> Promotion:
        """Make the oldest backlog segment R; without any, the oldest deferred one opened that many seconds ago.

        Nothing happens while there is an R.
        """
        async with self._exclusive():
            return await self._resender.promote(min_deferred_age)

    async def read(self, count: int) -> list[Entry]:
        """The next entries of R, at most `count`, in order; empty when there is no R, or all of it was read."""
        async with self._exclusive():
            return await self._resender.read(count)

    def ack(self, entry_ids: Iterable[bytes]) -> None:
        """Entries read from R are settled, in whatever order.

        The checkpoint moves up to the first that is not, with the next `read`, `promote` or `checkpoint`. Ids that
        are not awaited, say of before a take-over, are ignored.
        """
        self._context.window.settle(entry_ids)

    async def checkpoint(self) -> Durable:
        """Write how far R is settled; R is deleted when that is its end.

        The handle covers all that was written before as well.
        """
        async with self._exclusive():
            await self._resender.checkpoint()
            return self._context.durable()

    async def defer(self, entries: Sequence[tuple[bytes, bytes]]) -> Durable:
        """Move entries of R, given as id and new form, to what is deferred; ids that are not awaited are ignored.

        Entries that never were in R are appended with `append`.
        """
        async with self._exclusive():
            known = [(entry_id, data) for entry_id, data in entries if entry_id in self._context.window]
            moved, handle = await self._writer.move(Kind.RESEND, Kind.DEFERRED, known)
            self._context.metrics.deferred += moved
            return handle

    async def dead_letter(self, letters: Sequence[DeadLetter]) -> Durable:
        """Put entries among the dead letters: out of R those with an id that is awaited, those without one afresh.

        Raises `SpillFullError` for the latter.
        """
        async with self._exclusive():
            from_resend = [(letter.id, letter.encode()) for letter in letters if letter.id in self._context.window]
            moved, handle = await self._writer.move(Kind.RESEND, Kind.DEAD, from_resend)
            self._context.metrics.dead_lettered += moved
            if fresh := [letter.encode() for letter in letters if not letter.id]:
                handle = await self._writer.append(Kind.DEAD, fresh)
            return handle

    async def dead_letters(self, count: int, after: bytes | None = None) -> list[DeadLetter]:
        """The oldest dead letters, at most `count`, behind the one whose id is `after`.

        Raises `SpillAnswerError` when one is damaged.
        """
        async with self._exclusive():
            entries = await self._context.entries(self._context.keys.dead, after, count)
        return [deadletter.decode(entry.id, entry.data) for entry in entries]

    async def replay(self, letters: Sequence[tuple[bytes, bytes]]) -> int:
        """Move dead letters, given as id and the entry to send, into the backlog. Returns how many were there."""
        async with self._exclusive():
            moved, _ = await self._writer.move(Kind.DEAD, Kind.BACKLOG, letters)
            self._context.metrics.replayed += moved
            return moved

    async def enforce(self, count: int = BATCH_ENTRIES) -> Dropped | None:
        """Remove at most `count` of the oldest entries that exceed a limit. Call again until nothing is returned.

        Entries read from R and not settled yet stay, and so does the newest one where octets are limited.
        """
        async with self._exclusive():
            return await self._limits.enforce(count)

    async def dropped(self, count: int = BATCH_ENTRIES) -> Dropped | None:
        """The next entries, at most `count`, that a compaction has dropped; None when all were told.

        A compaction is noticed within a third of the lease's time to live. What was told is told again after `load`
        unless it was forgotten.
        """
        async with self._exclusive():
            if self._context.outdated:
                await self._context.reload()
            return await self._dropped.read(count)

    async def forget_dropped(self) -> None:
        """Delete what `dropped` has told: all that it stood for was released, for good."""
        async with self._exclusive():
            await self._dropped.forget()

    async def iterate(self, count: int = BATCH_ENTRIES) -> AsyncIterator[EntryBatch]:
        """All entries in batches: R behind the checkpoint, backlog, deferred, dead letters. Moves nothing.

        For an audit right after `load`: what is moved meanwhile may be seen twice or not at all. When a compaction
        changes the list of segments meanwhile, all are seen again.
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
        streams = [(segment.kind, context.stream(segment)) for segment in context.metadata.segments()]
        for kind, stream in [*streams, (Kind.DEAD, context.keys.dead)]:
            is_resend = stream == context.keys.resend
            after = context.metadata.checkpoint if is_resend else None
            while entries := await context.entries(stream, after, count):
                yield EntryBatch(Kind.RESEND if is_resend else kind, entries)
                after = entries[-1].id

    async def purge(self) -> None:
        """Delete all that the owner has, then its name in the registry; the lease goes with it."""
        async with self._exclusive():
            await self._purge()
            await self._context.host.unregister(self.owner)

    async def clear(self) -> None:
        """Delete all that the owner has, including the lease, but keep the spool for another `load`."""
        async with self._exclusive():
            await self._purge()

    async def _purge(self) -> None:
        context = self._context
        for _ in range(MAX_RELOADS):
            keys = [context.keys.meta, context.keys.resend, context.keys.dead, context.keys.fence]
            # An owner of this name may have had a timetable: whoever purges knows but names.
            keys += [context.keys.times, context.keys.values]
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
        """One command at a time; after one that failed half-way, the ledger is read again first."""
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
