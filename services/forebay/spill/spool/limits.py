"""Enforces the size and age limits of a Redis queue (spool) by dropping its oldest entries."""

from collections.abc import Callable
from typing import TYPE_CHECKING, NamedTuple

from forebay.spill.keys import Kind, Reason
from forebay.spill.redis import scripts
from forebay.spill.redis.replies import Reply
from forebay.spill.spool.context import MAX_RELOADS, SpoolContext, too_many_reloads

if TYPE_CHECKING:
    from forebay.spill.redis.scripts import Argument


class Dropped(NamedTuple):
    """Entries removed by a limit or a compaction. The caller releases the resources they refer to."""

    reason: Reason
    entries: list[bytes]
    kind: Kind
    """The stream they were in: BACKLOG, DEFERRED or RESEND."""


class OldestEntry(NamedTuple):
    """Location of the oldest entry that may be dropped."""

    since: int
    """Append time in milliseconds since the epoch, by Redis' clock."""
    kind: Kind
    segment: int
    stream: str
    start: bytes


class LimitEnforcer:
    """Drops the oldest entries, except those that were read and are awaiting acknowledgement."""

    def __init__(self, context: SpoolContext) -> None:
        self._context = context

    async def enforce(self, count: int) -> Dropped | None:
        """Drop at most `count` entries for one exceeded limit. Return None if no limit is exceeded."""
        settings = self._context.settings
        if settings.limit_bytes is not None and (dropped := await self._over_bytes(settings.limit_bytes, count)):
            self._context.metrics.dropped_bytes += len(dropped.entries)
            return dropped
        if settings.limit_age is not None and (dropped := await self._over_age(settings.limit_age, count)):
            self._context.metrics.dropped_age += len(dropped.entries)
            return dropped
        return None

    async def trim(self, choose: Callable[[list[bytes]], int], count: int) -> Dropped | None:
        """Drop as many first entries of a stream as `choose` returns. See `Spool.trim`."""
        context = self._context
        for _ in range(MAX_RELOADS):
            heads, _ = await self._heads()
            for head in heads:
                (reply,) = await context.run(("XRANGE", head.stream, head.start, "+", "COUNT", count))
                if chosen := choose([fields[1] for _, fields in reply]):
                    break
            else:
                # A compaction that has not been noticed yet makes the streams that it replaced look empty.
                (generation,) = await context.run(("HGET", context.keys.meta, "generation"))
                if int(generation or 0) == context.metadata.generation:
                    return None
                await context.reload()
                continue
            if dropped := await self._drop("limit-bytes", head, b"+", chosen, ""):
                context.metrics.dropped_bytes += len(dropped.entries)
                return dropped
        raise too_many_reloads(context.keys)

    async def _over_bytes(self, limit: int, count: int) -> Dropped | None:
        state = self._context.metadata.state()
        total = state.backlog + state.deferred + state.resend
        excess = total.bytes - limit
        # The newest entry stays, however large.
        max_entries = min(count, total.entries - len(self._context.window) - 1)
        if excess <= 0 or max_entries <= 0:
            return None
        heads, _ = await self._heads()
        return await self._drop("limit-bytes", heads[0], b"+", max_entries, excess) if heads else None

    async def _over_age(self, limit: float, count: int) -> Dropped | None:
        if not self._context.metadata.segments():
            return None
        heads, now = await self._heads()
        before = now - round(limit * 1000)
        if not heads or heads[0].since >= before:
            return None
        return await self._drop("limit-age", heads[0], b"%d" % (before - 1), count, "")

    async def _heads(self) -> tuple[list[OldestEntry], int]:
        """Return the location of the first entry of each kind of stream, oldest first, and Redis' current time."""
        context = self._context
        queues = [context.metadata.oldest(Kind.BACKLOG), context.metadata.oldest(Kind.DEFERRED)]
        candidates = [(segment.kind, segment, b"-") for segment in queues if segment]
        if context.metadata.resend:
            start = b"(" + context.window.cursor if context.window.cursor else b"-"
            candidates.append((Kind.RESEND, context.metadata.resend, start))
        streams = [context.stream(segment) for _, segment, _ in candidates]
        heads = [
            ("XRANGE", stream, start, "+", "COUNT", 1)
            for stream, (_, _, start) in zip(streams, candidates, strict=True)
        ]
        clock, *replies = await context.run(("TIME",), *heads)
        found = [
            OldestEntry(_append_time(reply), kind, segment.id, stream, start)
            for reply, stream, (kind, segment, start) in zip(replies, streams, candidates, strict=True)
            if reply
        ]
        return sorted(found), int(clock[0]) * 1000 + int(clock[1]) // 1000

    async def _drop(
        self, reason: Reason, oldest: OldestEntry, end: bytes, max_entries: int, min_bytes: int | str
    ) -> Dropped | None:
        context = self._context
        args: list[Argument] = [context.lease_holder.token, context.metadata.generation]
        args += [oldest.kind, oldest.segment, oldest.start, end, max_entries, min_bytes]
        (reply,) = await context.run(scripts.LIMIT.call([context.keys.meta, oldest.stream], args))
        if reply[0] == b"STALE":
            await context.reload()
            return None
        gone, size = reply[1:3]
        entries: list[bytes] = reply[3:]
        context.metadata.removed(oldest.kind, len(entries), size, gone=bool(gone))
        return Dropped(reason, entries, oldest.kind) if entries else None


def _append_time(reply: Reply) -> int:
    """Return the append time of the first entry in a range, which is the first part of its ID."""
    return int(reply[0][0].split(b"-")[0])
