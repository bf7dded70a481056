"""Enforces the size and age limits of a Redis queue (spool) by dropping its oldest entries.

- The oldest entry is the one appended first, whether it is in the backlog, the deferred (retry) queue or the stream
  being delivered.
- An entry that was already read for delivery is kept, because the receiver may have it. Dead letters are kept too.
- The size limit always leaves one entry, normally the newest. Otherwise, an entry larger than the limit would be
  dropped as soon as it arrived.
- The limit applies to uncompressed sizes, so compressing a queue does not change which entries are dropped.
- Dropped entries are returned to the service, which counts them and frees the data that they refer to.
"""

from bisect import bisect_left
from collections.abc import Callable
from dataclasses import replace
from itertools import accumulate, takewhile
from typing import NamedTuple

from forebay.spill.keys import Kind, Reason, start_after
from forebay.spill.redis import scripts
from forebay.spill.redis.replies import Entry, Reply, parse_entries
from forebay.spill.redis.scripts import Argument
from forebay.spill.spool.context import MAX_RELOADS, SpoolContext, too_many_reloads
from forebay.spill.spool.metadata import Packing, Segment


class Dropped(NamedTuple):
    """Entries that were dropped from a Redis queue by a size limit, an age limit or a compaction.

    The caller must free any data that the entries refer to, such as stored articles.
    """

    reason: Reason
    entries: list[bytes]
    kind: Kind
    """Where the entries were: in the backlog, the deferred queue, or the stream being delivered (RESEND)."""


class OldestEntry(NamedTuple):
    """Locates the next entry that a size or age limit would drop from one of a queue's Redis streams."""

    since: int
    """The time at which the entry was appended to the queue, in milliseconds since the epoch by Redis' clock."""
    kind: Kind
    segment: Segment
    stream: str
    after: bytes | None
    """The Redis stream ID up to which entries have been read for delivery, or None if none have.

    A limit may drop only the entries after this ID.
    """


class LimitEnforcer:
    """Drops a Redis queue's oldest entries when the queue exceeds its size or age limit.

    Entries that were read and await acknowledgement are never dropped.
    """

    def __init__(self, context: SpoolContext) -> None:
        self._context = context

    async def enforce(self, count: int) -> Dropped | None:
        """Drop up to `count` of the oldest entries if the queue exceeds its size or age limit.

        Return the dropped entries, or None if nothing was dropped.
        """
        settings = self._context.settings
        if settings.limit_bytes is not None and (dropped := await self._over_bytes(settings.limit_bytes, count)):
            self._context.metrics.dropped_bytes += len(dropped.entries)
            return dropped
        if settings.limit_age is not None and (dropped := await self._over_age(settings.limit_age, count)):
            self._context.metrics.dropped_age += len(dropped.entries)
            return dropped
        return None

    async def trim(self, choose: Callable[[list[bytes]], int], count: int) -> Dropped | None:
        """Drop some of the queue's oldest entries, letting the caller decide how many.

        `choose` receives up to `count` of the oldest entries of one Redis stream, and returns how many of them to drop.
        """
        context = self._context
        for _ in range(MAX_RELOADS):
            heads, _ = await self._heads()
            for head in heads:
                if chosen := choose([entry.data for entry in await self._first_entries(head, count)]):
                    break
            else:
                # A compaction that has not been noticed yet makes the streams that it replaced look empty.
                if not await context.refresh():
                    return None
                continue
            if dropped := await self._drop("limit-bytes", head, chosen):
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
        return await self._drop("limit-bytes", heads[0], max_entries, min_bytes=excess) if heads else None

    async def _over_age(self, limit: float, count: int) -> Dropped | None:
        if not self._context.metadata.segments():
            return None
        heads, now = await self._heads()
        before = now - round(limit * 1000)
        if not heads or heads[0].since >= before:
            return None
        return await self._drop("limit-age", heads[0], count, before=before)

    async def _heads(self) -> tuple[list[OldestEntry], int]:
        """Locate the entries that a limit would drop next, and return them with Redis' time in milliseconds.

        There is at most one each from the backlog, the deferred entries and the stream being delivered. The oldest
        comes first.
        """
        context = self._context
        queues = [context.metadata.oldest(Kind.BACKLOG), context.metadata.oldest(Kind.DEFERRED)]
        candidates = [
            OldestEntry(0, segment.kind, segment, context.stream(segment), None) for segment in queues if segment
        ]
        if resend := context.metadata.resend:
            candidates.append(OldestEntry(0, Kind.RESEND, resend, context.keys.resend, context.window.cursor))
        plain = [head for head in candidates if not head.segment.packing]
        ranges = [("XRANGE", head.stream, start_after(head.after), "+", "COUNT", 1) for head in plain]
        clock, *replies = await context.run(("TIME",), *ranges)
        firsts = list(zip(plain, map(parse_entries, replies), strict=True))
        firsts += [(head, await self._first_entries(head, 1)) for head in candidates if head.segment.packing]
        found = [head._replace(since=_append_time(entries[0])) for head, entries in firsts if entries]
        found.sort(key=lambda head: (head.since, head.kind))
        return found, int(clock[0]) * 1000 + int(clock[1]) // 1000

    async def _first_entries(self, oldest: OldestEntry, count: int) -> list[Entry]:
        """Read up to `count` entries from a Redis stream, starting at the entry that `oldest` locates.

        If the stream is compressed, reading stops at the end of the first block.
        """
        context, segment = self._context, oldest.segment
        if not segment.packing:
            return await context.entries(oldest.stream, oldest.after, count)
        _, entries = await context.blocks.next_block(oldest.stream, segment.id, segment.packing.removed, oldest.after)
        return entries[:count]

    async def _drop(
        self, reason: Reason, oldest: OldestEntry, max_entries: int, *, min_bytes: int = 0, before: int = 0
    ) -> Dropped | None:
        """Drop up to `max_entries` of a stream's oldest entries, and return them, or None if none was dropped.

        If `min_bytes` is set, stop once that many bytes have been dropped. If `before` is set, drop only entries that
        were appended before that time.
        """
        if packing := oldest.segment.packing:
            chosen = await self._first_entries(oldest, max_entries)
            entries = await self._drop_packed(oldest, packing, _within(chosen, min_bytes, before))
        else:
            entries = await self._drop_plain(oldest, max_entries, min_bytes, before)
        return Dropped(reason, entries, oldest.kind) if entries else None

    async def _drop_plain(self, oldest: OldestEntry, max_entries: int, min_bytes: int, before: int) -> list[bytes]:
        end = before - 1 if before else "+"
        reply = await self._run(scripts.LIMIT, oldest, [start_after(oldest.after), end, max_entries, min_bytes or ""])
        if reply is None:
            return []
        gone, size = reply[1:3]
        entries: list[bytes] = reply[3:]
        self._context.metadata.removed(oldest.kind, len(entries), size, gone=bool(gone))
        return entries

    async def _drop_packed(self, oldest: OldestEntry, packing: Packing, chosen: list[Entry]) -> list[bytes]:
        context, segment = self._context, oldest.segment
        block, _ = await context.blocks.next_block(oldest.stream, segment.id, packing.removed, oldest.after)
        if block is None or not chosen:
            return []
        size = sum(len(entry.data) for entry in chosen)
        removal = context.removal(segment, packing, [entry.id for entry in chosen], size)
        used_up = b"" if removal.packing.removed.remaining(block.entries, block.first) else block.entries[-1].id
        reply = await self._run(scripts.LIMIT_PACKED, oldest, [removal.argument, used_up])
        if reply is None:
            return []
        _, gone, blocks, stored = reply
        context.metadata.repacked(oldest.kind, replace(removal.packing, blocks=blocks, stored=stored))
        context.metadata.removed(oldest.kind, len(chosen), size, gone=bool(gone))
        return [entry.data for entry in chosen]

    async def _run(self, script: scripts.Script, oldest: OldestEntry, arguments: list[Argument]) -> Reply:
        """Run a Lua script on the Redis stream that contains `oldest`, and return the script's reply.

        If the script finds the cached metadata outdated, reload the metadata and return None.
        """
        context = self._context
        args = [context.lease_holder.token, context.metadata.generation, oldest.kind, oldest.segment.id, *arguments]
        (reply,) = await context.run(script.call([context.keys.meta, oldest.stream], args))
        if reply[0] == b"STALE":
            await context.reload()
            return None
        return reply


def _within(entries: list[Entry], min_bytes: int, before: int) -> list[Entry]:
    """Return the entries at the start of the list that a limit should drop.

    If `before` is set, select the entries that were appended before that time. Otherwise, if `min_bytes` is set, select
    just enough entries to total that many bytes. If both are 0, select all entries.
    """
    if before:
        return list(takewhile(lambda entry: _append_time(entry) < before, entries))
    if min_bytes:
        totals = list(accumulate(len(entry.data) for entry in entries))
        return entries[: bisect_left(totals, min_bytes) + 1]
    return entries


def _append_time(entry: Entry) -> int:
    """Return the append time of an entry, which is the first part of its ID."""
    return int(entry.id.partition(b"-")[0])
