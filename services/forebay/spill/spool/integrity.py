"""Compares a Redis queue's metadata with its streams, and repairs it if Redis has lost data.

These differences can be found:

- The list of streams has a newer version number (generation). A compaction has replaced streams and nothing is lost, so
  the metadata is just read again.
- A stream's length differs from the metadata, or a Lua script found entries missing. The lease is invalidated. The next
  `load` counts the remaining entries so that they can be delivered, and reports the others as lost.
- The queue's append counter is lower than under the previous lease. Redis has returned to an earlier state, which is
  reported even if the metadata and the streams agree.
- A stream exists that the metadata no longer lists. It is added again, because its entries may never have been
  delivered.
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
"""The name of the field in a queue's metadata hash that counts lost entries.

When a Lua script removes a stream that is shorter than the metadata says, it adds the difference to this field.
"""


class SpoolIntegrity:
    """Compares a Redis queue's metadata with its streams, and repairs the metadata if they differ.

    The caller must hold the queue's lock. A check needs only one XLEN command per stream, and a stream's entries are
    read only if it is damaged.
    """

    def __init__(self, owner: str, context: SpoolContext) -> None:
        self._owner = owner
        self._context = context

    async def verify(self) -> SpoolMetadata:
        """Check whether Redis has lost any of the queue's entries, and return the metadata stored in Redis.

        The check compares the stream lengths with the cached metadata. After a loss, the queue's lease is invalidated,
        so that the queue must be loaded again.
        """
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
        """Correct the queue's metadata to match its Redis streams, and return the corrected metadata.

        Any lost entries are reported.

        `stored` is the metadata now in Redis. `previous` is the copy that this process had cached under its previous
        lease. That copy helps to find streams that still exist but are missing from `stored`.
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
        """Return the length that each of the queue's Redis streams should have according to `metadata`."""
        keys = self._context.keys
        queued = {self._stream(segment): segment.length for queue in metadata.queues.values() for segment in queue}
        return {
            keys.resend: metadata.resend.length if metadata.resend else 0,
            keys.dead: metadata.dead.entries,
            **queued,
        }

    async def _read_lengths(self, streams: list[str]) -> tuple[dict[str, int], Sequence[bytes]]:
        """Return the length of each Redis stream, and the queue's metadata hash.

        The metadata is read last, so that it shows whether a compaction replaced streams while the lengths were read.
        """
        context = self._context
        *lengths, meta = await context.run(*[("XLEN", stream) for stream in streams], ("HGETALL", context.keys.meta))
        context.lease_holder.confirm(meta)
        return dict(zip(streams, lengths, strict=True)), meta

    def _with_unlisted(self, stored: SpoolMetadata, previous: SpoolMetadata, lengths: dict[str, int]) -> SpoolMetadata:
        """Return the metadata `stored`, extended by the streams that it has lost track of.

        These are the streams that only the `previous` metadata lists, and a stream being delivered that exists in Redis
        but is not listed.
        """
        metadata = replace(stored, queues={}, last=max(stored.last, previous.last))
        listed = {segment.id for segment in stored.segments()}
        for kind, queue in stored.queues.items():
            unlisted = [segment for segment in previous.queues[kind] if segment.id not in listed]
            metadata.queues[kind] = queue + unlisted
        if stored.resend is None and lengths[self._context.keys.resend]:
            metadata.last += 1
            metadata.resend = Segment(metadata.last, Kind.BACKLOG, opened=0, entries=0, bytes=0, closed=True)
        return metadata

    async def _recount(self, metadata: SpoolMetadata, lengths: dict[str, int]) -> SpoolMetadata:
        """Return a copy of the queue's metadata whose entry counts and sizes match the actual Redis streams.

        Empty streams are left out of it.
        """
        keys = self._context.keys

        async def counted(segment: Segment, stream: str, after: bytes | None = None) -> Segment | None:
            if lengths[stream] != segment.length:
                segment = replace(segment, packing=await self._measure_blocks(stream, segment, after))
                depth, oldest = await self._measure(partial(self._context.read, stream, segment), after)
                segment = replace(segment, entries=depth.entries, bytes=depth.bytes, opened=segment.opened or oldest)
            return segment if segment.entries else None

        actual = replace(metadata, queues={})
        for kind, queue in metadata.queues.items():
            kept = [found for segment in queue if (found := await counted(segment, self._stream(segment)))]
            actual.queues[kind] = [replace(segment, closed=True) for segment in kept[:-1]] + kept[-1:]
        if metadata.resend:
            actual.resend = await counted(metadata.resend, keys.resend, metadata.checkpoint)
            actual.checkpoint = metadata.checkpoint if actual.resend else None
        if lengths[keys.dead] != metadata.dead.entries:
            actual.dead, _ = await self._measure(partial(self._context.entries, keys.dead), None)
        return actual

    async def _measure_blocks(self, stream: str, segment: Segment, after: bytes | None) -> Packing | None:
        """Return the number and total size of the compressed blocks after the ID `after` in a Redis stream.

        Return None if there are none. The blocks are read from the stream itself, because its metadata may have been
        lost.
        """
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
        """Count and measure the entries of a Redis stream that follow the ID `after`.

        Return their number and size, and the append time of the first one in milliseconds.
        """
        depth, oldest = Depth(), 0
        while entries := await read(after, RECOUNT_BATCH):
            depth += Depth(len(entries), sum(len(entry.data) for entry in entries))
            oldest = oldest or int(entries[0].id.partition(b"-")[0])
            after = entries[-1].id
        return depth, oldest

    async def _replace(self, stored: SpoolMetadata, actual: SpoolMetadata) -> bool:
        """Write the corrected queue metadata to Redis. Return False if a compaction has changed the queue meanwhile."""
        context = self._context
        lengths = self._lengths(actual)
        empty = [stream for stream in self._lengths(stored) if not lengths.get(stream)]
        fields = [json.dumps(metadata.segment_fields()) for metadata in (stored, actual)]
        keys = [context.keys.meta, context.keys.resend, *empty]
        (reply,) = await context.run(
            scripts.REPAIR.call(keys, [context.lease_holder.token, stored.generation, *fields])
        )
        return bool(reply[0] == b"OK")
