"""Reads a Redis queue for delivery, one stream at a time, and saves the read position.

The oldest stream of the queue is renamed to become the stream being delivered (the resend stream).

- Backlog streams are delivered before streams of deferred entries. A deferred stream must also have a minimum age.
- Entries can be acknowledged in any order, but the saved position stops at the first unacknowledged one. After a crash,
  entries may therefore be repeated, but none is skipped.
- A compaction job cannot replace the resend stream. If the job asks for it, the unread end of that stream is moved back
  to the front of the backlog.
- If the stream has fewer entries than its metadata says, Redis has lost its end. It is treated as complete, so that
  delivery continues with the next stream.
"""

from dataclasses import replace
from typing import NamedTuple

from forebay.spill.blocks import position
from forebay.spill.keys import Kind
from forebay.spill.redis import scripts
from forebay.spill.redis.replies import Entry, Reply
from forebay.spill.redis.scripts import BATCH_BYTES, BATCH_ENTRIES, Argument
from forebay.spill.spool.context import MAX_RELOADS, SpoolContext, too_many_reloads
from forebay.spill.spool.metadata import CheckpointAdvance, ResendWindow, Segment

START = b"0-0"
"""A Redis stream ID that is lower than the ID of any entry, and so stands for the start of a stream."""


class Promotion(NamedTuple):
    """The result of `Spool.promote`, which selects the next Redis stream of a queue for delivery."""

    done: bool
    wait: float | None = None
    """Seconds until the queue's oldest deferred entries are due for a retry.

    It is set only if their stream is next in line, but is not yet old enough to be selected. Otherwise, it is None.
    """
    recalled: int = 0
    """Number of entries that left the deferred (retry) queue to be delivered again."""


class Resender:
    """Reads the entries of a Redis queue for delivery.

    A queue consists of several Redis streams, which are read one at a time. The stream being read is called the resend
    stream.
    """

    def __init__(self, context: SpoolContext) -> None:
        self._context = context

    async def promote(self, min_deferred_age: float) -> Promotion:
        """Select the queue's next Redis stream to deliver entries from, unless one is still being delivered.

        The oldest backlog stream is preferred. If there is none, the oldest stream of deferred entries is selected,
        provided that it is at least `min_deferred_age` seconds old.
        """
        await self.checkpoint()
        reloads = recalled = 0
        while reloads < MAX_RELOADS:
            metadata = self._context.metadata
            segment = metadata.oldest(Kind.BACKLOG) or metadata.oldest(Kind.DEFERRED)
            if metadata.resend or segment is None:
                return Promotion(done=False, recalled=recalled)
            outcome, *wait = await self._promote(segment, min_deferred_age)
            if outcome in (b"OK", b"GONE") and segment.kind is Kind.DEFERRED:
                recalled += segment.entries
            if outcome in (b"OK", b"YOUNG"):
                return Promotion(outcome == b"OK", wait[0] / 1000 if wait else None, recalled)
            reloads += outcome == b"STALE"
        raise too_many_reloads(self._context.keys)

    async def read(self, count: int) -> list[Entry]:
        """Save the read position, and return up to `count` next entries of the stream being delivered."""
        await self.checkpoint()
        context = self._context
        if context.metadata.resend is None:
            return []
        entries = await context.read(context.keys.resend, context.metadata.resend, context.window.cursor, count)
        context.window.add(entries)
        context.metrics.read += len(entries)
        if not entries and not context.window.span:
            # The stream is exhausted although no checkpoint finished it: Redis has lost its tail.
            await self._write_checkpoint(
                context.metadata.resend, CheckpointAdvance(context.window.cursor or START, 0, 0)
            )
        return entries

    async def checkpoint(self) -> None:
        """Save the queue's read position in Redis, if acknowledgements have let it advance."""
        resend, advance = self._context.metadata.resend, self._context.window.next_checkpoint()
        if resend and advance:
            await self._write_checkpoint(resend, advance)

    async def split(self) -> None:
        """Split the Redis stream that is being delivered, so that a compaction can process its unread part.

        That part moves back to the backlog. The entries that were already read stay in place. So do the next few, so
        that delivery can continue in the meantime.
        """
        context = self._context
        resend = context.metadata.resend
        if resend is None or not (kept := await self._first_entries(resend)):
            return
        last, entries = kept
        fresh = context.metadata.last + 1
        keys = [context.keys.meta, context.keys.resend, context.keys.stream(Kind.BACKLOG, fresh)]
        args: list[Argument] = [context.lease_holder.token, context.metadata.generation, resend.id, fresh]
        args += [last, len(entries), sum(len(entry.data) for entry in entries)]
        await context.run(scripts.SPLIT_UNREAD.call(keys, args))
        await context.reload()

    async def _first_entries(self, resend: Segment) -> tuple[bytes, list[Entry]] | None:
        """Choose the entries to keep for delivery when the rest of the stream is given to a compaction.

        These are the entries already read, plus the next batch. Return the Redis ID at which the stream is to be cut,
        and the entries that are kept. Return None if there are no entries.
        """
        context, stream = self._context, self._context.keys.resend
        ahead = max(1, min(BATCH_ENTRIES, BATCH_BYTES * resend.entries // max(1, resend.bytes)))
        entries = await context.read(stream, resend, context.metadata.checkpoint, context.window.uncheckpointed + ahead)
        if not entries:
            return None
        last = entries[-1].id
        if resend.packing and (block := await context.blocks.fetch(stream, last, inclusive=True)):
            # A block stays whole.
            entries += resend.packing.removed.remaining(block.entries, block.first, position(last))
            last = block.entries[-1].id
        return last, entries

    async def _write_checkpoint(self, resend: Segment, advance: CheckpointAdvance) -> None:
        context = self._context
        args: list[Argument] = [context.lease_holder.token, resend.id, *advance]
        (reply,) = await context.run(scripts.CHECKPOINT.call([context.keys.meta, context.keys.resend], args))
        if reply[0] == b"STALE":
            await context.reload()
            return
        context.metrics.acked += advance.entries
        if resend.packing:
            context.metadata.repacked(Kind.RESEND, replace(resend.packing, blocks=reply[1], stored=reply[2]))
        context.metadata.removed(Kind.RESEND, advance.entries, advance.bytes, gone=reply[0] == b"DONE")
        if context.metadata.resend is None:
            context.window = ResendWindow()
        else:
            context.metadata.checkpoint = advance.checkpoint
            context.window.move(advance.checkpoint)

    async def _promote(self, segment: Segment, min_deferred_age: float) -> Reply:
        context = self._context
        keys = [context.keys.meta, context.keys.resend, context.stream(segment)]
        args: list[Argument] = [context.lease_holder.token, segment.kind, segment.id, round(min_deferred_age * 1000)]
        (reply,) = await context.run(scripts.PROMOTE.call(keys, args))
        if reply[0] == b"OK":
            context.metadata.promoted(segment.kind)
            context.window = ResendWindow()
        elif reply[0] == b"GONE":
            context.metadata.removed(segment.kind, segment.entries, segment.bytes, gone=True)
        elif reply[0] == b"STALE":
            await context.reload()
        return reply
