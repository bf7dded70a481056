"""Drains a Redis queue (spool): promotes the oldest segment to the resend stream, reads it and saves its position."""

from typing import TYPE_CHECKING, NamedTuple

from forebay.spill.keys import Kind
from forebay.spill.redis import scripts
from forebay.spill.redis.replies import Entry, Reply
from forebay.spill.spool.context import MAX_RELOADS, SpoolContext, too_many_reloads
from forebay.spill.spool.metadata import CheckpointAdvance, ResendWindow, Segment

if TYPE_CHECKING:
    from forebay.spill.redis.scripts import Argument


START = b"0-0"
"""An ID lower than that of any entry."""


class Promotion(NamedTuple):
    """The result of `Spool.promote`."""

    done: bool
    wait: float | None = None
    """Seconds until the oldest deferred segment is old enough; None if there is none or a resend stream exists."""
    recalled: int = 0
    """Number of entries that left the deferred queue."""


class Resender:
    """Reads a spool through its single resend stream."""

    def __init__(self, context: SpoolContext) -> None:
        self._context = context

    async def promote(self, min_deferred_age: float) -> Promotion:
        """Promote the oldest backlog segment or, if there is none, the oldest deferred one of at least this age."""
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
        """Return the next entries of the resend stream."""
        await self.checkpoint()
        context = self._context
        if context.metadata.resend is None:
            return []
        entries = await context.entries(context.keys.resend, context.window.cursor, count)
        context.window.add(entries)
        context.metrics.read += len(entries)
        if not entries and not context.window.span:
            # The stream is exhausted although no checkpoint finished it: Redis has lost its tail.
            await self._write_checkpoint(
                context.metadata.resend, CheckpointAdvance(context.window.cursor or START, 0, 0)
            )
        return entries

    async def checkpoint(self) -> None:
        """Write the checkpoint if it can advance."""
        resend, advance = self._context.metadata.resend, self._context.window.next_checkpoint()
        if resend and advance:
            await self._write_checkpoint(resend, advance)

    async def _write_checkpoint(self, resend: Segment, advance: CheckpointAdvance) -> None:
        context = self._context
        args: list[Argument] = [context.lease_holder.token, resend.id, *advance]
        (reply,) = await context.run(scripts.CHECKPOINT.call([context.keys.meta, context.keys.resend], args))
        if reply[0] == b"STALE":
            await context.reload()
            return
        context.metrics.acked += advance.entries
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
