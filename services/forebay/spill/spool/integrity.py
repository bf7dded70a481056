"""Verifies the metadata of a Redis queue (spool) against its streams, and repairs it after Redis lost data.

- The generation has advanced: a compaction has replaced streams. That is no loss, and the metadata is reloaded.
- A stream's length differs from its record, or a script has missed entries: the lease is voided. The next `load`
  counts what is left, so that it can be delivered, and reports the difference as lost.
- The turn counter is lower than under the previous lease: Redis has returned to an earlier state. That is reported
  even if the metadata and the streams agree.
- A stream has outlived its record: it is listed again, because its entries may never have been delivered.
"""

import json
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import replace
from functools import partial

from forebay.spill import blocks
from forebay.spill.keys import Kind, start_after
from forebay.spill.redis import scripts
from forebay.spill.redis.replies import Entry, hash_fields
from forebay.spill.spool.context import MAX_RELOADS, SpoolContext, too_many_reloads
from forebay.spill.spool.metadata import Depth, Packing, Segment, SpoolMetadata
from forebay.spill.spool.removed_positions import RemovedPositions

RECOUNT_BATCH = 256
"""Entries read at once to measure a damaged stream."""
MISSING = b"missing"
"""Field of `meta` in which scripts count the entries that a stream lacked when they removed it."""


class SpoolIntegrity:
    """Used under the spool's lock. A check costs one XLEN per stream; only damaged streams are read."""

    def __init__(self, owner: str, context: SpoolContext) -> None:
        self._owner = owner
        self._context = context

    async def verify(self) -> SpoolMetadata:
        """Void the lease if Redis does not hold what the metadata in memory lists. Return the metadata in Redis."""
        context = self._context
        expected = self._lengths(context.metadata)
        lengths, meta = await self._read_lengths(list(expected))
        stored = SpoolMetadata.parse(meta)
        if stored.generation > context.metadata.generation:
            # A compaction has replaced streams; the next verification checks the new ones.
            await context.reload()
        elif not expected == lengths == self._lengths(stored) or MISSING in hash_fields(meta):
            context.lease_holder.invalidate()
        return stored

    async def reconcile(self, stored: SpoolMetadata, previous: SpoolMetadata) -> SpoolMetadata:
        """Make the metadata match the streams, report any loss, and return the result.

        `previous` is the metadata of the previous lease. It lists streams that may have outlived their record in Redis.
        """
        rolled_back = stored.turn < previous.turn and previous.entries > 0
        missing = 0
        for _ in range(MAX_RELOADS):
            expected = dict.fromkeys(self._lengths(previous), 0) | self._lengths(stored)
            lengths, meta = await self._read_lengths(list(expected))
            generation, stored = stored.generation, SpoolMetadata.parse(meta)
            if stored.generation != generation:
                continue
            written_off = hash_fields(meta).get(MISSING)
            if lengths == expected and written_off is None:
                break
            self._context.lease_holder.epoch += 1
            actual = await self._recount(self._with_unlisted(stored, previous, lengths), lengths)
            if await self._replace(stored, actual):
                missing = int(written_off or 0) + max(0, stored.entries - actual.entries)
                stored = replace(actual, generation=generation + 1)
                break
        else:
            raise too_many_reloads(self._context.keys)
        if rolled_back:
            missing = max(missing, previous.entries - stored.entries)
        if rolled_back or missing:
            self._context.host.losses.record(self._owner, missing)
        return stored

    def _stream(self, segment: Segment) -> str:
        return self._context.keys.stream(segment.kind, segment.id)

    def _lengths(self, metadata: SpoolMetadata) -> dict[str, int]:
        """Return the length that each stream should have."""
        keys = self._context.keys
        queued = {self._stream(each): each.length for queue in metadata.queues.values() for each in queue}
        return {
            keys.resend: metadata.resend.length if metadata.resend else 0,
            keys.dead: metadata.dead.entries,
            **queued,
        }

    async def _read_lengths(self, streams: list[str]) -> tuple[dict[str, int], Sequence[bytes]]:
        """Return the stream lengths and `meta`, which is read last so that it reveals a concurrent compaction."""
        context = self._context
        *lengths, meta = await context.run(*[("XLEN", stream) for stream in streams], ("HGETALL", context.keys.meta))
        context.lease_holder.confirm(meta)
        return dict(zip(streams, lengths, strict=True)), meta

    def _with_unlisted(self, stored: SpoolMetadata, previous: SpoolMetadata, lengths: dict[str, int]) -> SpoolMetadata:
        """Add the streams that exist although the metadata does not list them."""
        metadata = replace(stored, queues={}, last=max(stored.last, previous.last))
        listed = {each.id for each in stored.segments()}
        for kind, queue in stored.queues.items():
            unlisted = [each for each in previous.queues[kind] if each.id not in listed]
            metadata.queues[kind] = queue + unlisted
        if stored.resend is None and lengths[self._context.keys.resend]:
            metadata.last += 1
            metadata.resend = Segment(metadata.last, Kind.BACKLOG, opened=0, entries=0, bytes=0, closed=True)
        return metadata

    async def _recount(self, metadata: SpoolMetadata, lengths: dict[str, int]) -> SpoolMetadata:
        """Return metadata with the true counts and without empty segments."""
        keys = self._context.keys

        async def counted(segment: Segment, stream: str, after: bytes | None = None) -> Segment | None:
            if lengths[stream] != segment.length:
                segment = replace(segment, packing=await self._measure_blocks(stream, segment, after))
                depth, oldest = await self._measure(partial(self._context.read, stream, segment), after)
                segment = replace(segment, entries=depth.entries, bytes=depth.bytes, opened=segment.opened or oldest)
            return segment if segment.entries else None

        actual = replace(metadata, queues={})
        for kind, queue in metadata.queues.items():
            kept = [found for each in queue if (found := await counted(each, self._stream(each)))]
            actual.queues[kind] = [replace(each, closed=True) for each in kept[:-1]] + kept[-1:]
        if metadata.resend:
            actual.resend = await counted(metadata.resend, keys.resend, metadata.checkpoint)
            actual.checkpoint = metadata.checkpoint if actual.resend else None
        if lengths[keys.dead] != metadata.dead.entries:
            actual.dead, _ = await self._measure(partial(self._context.entries, keys.dead), None)
        return actual

    async def _measure_blocks(self, stream: str, segment: Segment, after: bytes | None) -> Packing | None:
        """Return the packing of a stream after an id, or None if it has no blocks. Its record may have been lost."""
        count = stored = 0
        while True:
            (reply,) = await self._context.run(("XRANGE", stream, start_after(after), "+", "COUNT", 1))
            if not reply or reply[0][1][0] != blocks.FIELD:
                break
            after, (_, data) = reply[0]
            count, stored = count + 1, stored + len(data)
        removed = segment.packing.removed if segment.packing else RemovedPositions()
        return Packing(count, stored, removed) if count else None

    async def _measure(
        self, read: Callable[[bytes | None, int], Awaitable[list[Entry]]], after: bytes | None
    ) -> tuple[Depth, int]:
        """Return the size of a stream after an id, and the time of its first entry in milliseconds."""
        depth, oldest = Depth(), 0
        while entries := await read(after, RECOUNT_BATCH):
            depth += Depth(len(entries), sum(len(entry.data) for entry in entries))
            oldest = oldest or int(entries[0].id.partition(b"-")[0])
            after = entries[-1].id
        return depth, oldest

    async def _replace(self, stored: SpoolMetadata, actual: SpoolMetadata) -> bool:
        """Write the corrected metadata. Returns False if a compaction came first."""
        context = self._context
        lengths = self._lengths(actual)
        empty = [stream for stream in self._lengths(stored) if not lengths.get(stream)]
        fields = [json.dumps(metadata.segment_fields()) for metadata in (stored, actual)]
        keys = [context.keys.meta, context.keys.resend, *empty]
        (reply,) = await context.run(
            scripts.REPAIR.call(keys, [context.lease_holder.token, stored.generation, *fields])
        )
        return bool(reply[0] == b"OK")
