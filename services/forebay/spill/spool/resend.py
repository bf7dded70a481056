"""The resend window: entries read from R that the checkpoint has not passed, and which of them are settled."""

from typing import TYPE_CHECKING, NamedTuple

from forebay.spill.keys import Kind
from forebay.spill.redis import scripts
from forebay.spill.redis.replies import Entry, Reply
from forebay.spill.spool.context import MAX_RELOADS, SpoolContext, too_many_reloads
from forebay.spill.spool.metadata import CheckpointAdvance, ResendWindow, Segment

if TYPE_CHECKING:
    from forebay.spill.redis.scripts import Argument


START = b"0-0"
"""An id before all entries."""


class Promotion(NamedTuple):
    """The outcome of a promotion."""

    done: bool
    wait: float | None = None
    """Seconds until the oldest deferred segment is old enough; None when there is none, or R still exists."""
    recalled: int = 0
    """Entries that were deferred until now."""


class Resender:
    """One R at a time."""

    def __init__(self, context: SpoolContext) -> None:
        self._context = context

    async def promote(self, min_deferred_age: float) -> Promotion:
        """Make the oldest backlog segment R; without any, the oldest deferred one of that age in seconds."""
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
        """The next entries of R."""
        await self.checkpoint()
        context = self._context
        if context.metadata.resend is None:
            return []
        entries = await context.entries(context.keys.resend, context.window.cursor, count)
        context.window.add(entries)
        context.metrics.read += len(entries)
        if not entries and not context.window.span:
            # Nothing is left though the last checkpoint did not end it: its tail is gone from Redis.
            await self._write_checkpoint(
                context.metadata.resend, CheckpointAdvance(context.window.cursor or START, 0, 0)
            )
        return entries

    async def checkpoint(self) -> None:
        """Write how far R is settled, where that is further than before."""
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
