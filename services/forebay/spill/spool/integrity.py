"""Verification of a spool's metadata against its streams, and repair of the metadata after Redis lost data."""

import json
from collections.abc import Sequence
from dataclasses import replace

from forebay.spill.keys import Kind
from forebay.spill.redis import scripts
from forebay.spill.redis.replies import hash_fields
from forebay.spill.spool.context import STALLS, Desk, stalled
from forebay.spill.spool.metadata import Depth, Ledger, Segment

RECOUNT_BATCH = 256
"""Entries read at once to measure a damaged stream."""
MISSING = b"missing"
"""Field of `meta` in which scripts count the entries that a stream lacked when they removed it."""


class SpoolIntegrity:
    """Used under the spool's lock. A check costs one XLEN per stream; only damaged streams are read."""

    def __init__(self, owner: str, desk: Desk) -> None:
        self._owner = owner
        self._desk = desk

    async def verify(self) -> None:
        """Void the lease if Redis does not hold what the ledger in memory lists."""
        desk = self._desk
        expected = self._lengths(desk.ledger)
        lengths, meta = await self._survey(list(expected))
        stored = Ledger.parse(meta)
        if stored.generation > desk.ledger.generation:
            # A compaction has replaced streams; the next verification checks the new ones.
            await desk.reload()
        elif not expected == lengths == self._lengths(stored) or MISSING in hash_fields(meta):
            desk.tenure.invalidate()

    async def reconcile(self, stored: Ledger, remembered: Ledger) -> Ledger:
        """Make the metadata match the streams, report any loss, and return the resulting ledger.

        `remembered` is the ledger of the previous lease. It names streams that outlived their metadata.
        """
        rolled_back = stored.turn < remembered.turn and remembered.entries > 0
        missing = 0
        for _ in range(STALLS):
            expected = dict.fromkeys(self._lengths(remembered), 0) | self._lengths(stored)
            lengths, meta = await self._survey(list(expected))
            generation, stored = stored.generation, Ledger.parse(meta)
            if stored.generation != generation:
                continue
            written_off = hash_fields(meta).get(MISSING)
            if lengths == expected and written_off is None:
                break
            self._desk.tenure.epoch += 1
            actual = await self._recount(self._with_unlisted(stored, remembered, lengths), lengths)
            if await self._replace(stored, actual):
                missing = int(written_off or 0) + max(0, stored.entries - actual.entries)
                stored = replace(actual, generation=generation + 1)
                break
        else:
            raise stalled(self._desk.keys)
        if rolled_back:
            missing = max(missing, remembered.entries - stored.entries)
        if rolled_back or missing:
            self._desk.host.losses.record(self._owner, missing)
        return stored

    def _stream(self, segment: Segment) -> str:
        return self._desk.keys.stream(segment.kind, segment.id)

    def _lengths(self, ledger: Ledger) -> dict[str, int]:
        """Return the length that each stream should have."""
        keys = self._desk.keys
        queued = {self._stream(each): each.entries for queue in ledger.queues.values() for each in queue}
        return {keys.resend: ledger.resend.entries if ledger.resend else 0, keys.dead: ledger.dead.entries, **queued}

    async def _survey(self, streams: list[str]) -> tuple[dict[str, int], Sequence[bytes]]:
        """Return the stream lengths and `meta`, which is read last so that it reveals a concurrent compaction."""
        desk = self._desk
        *lengths, meta = await desk.run(*[("XLEN", stream) for stream in streams], ("HGETALL", desk.keys.meta))
        desk.tenure.confirm(meta)
        return dict(zip(streams, lengths, strict=True)), meta

    def _with_unlisted(self, stored: Ledger, remembered: Ledger, lengths: dict[str, int]) -> Ledger:
        """Add the streams that exist although the metadata does not list them."""
        ledger = replace(stored, queues={}, last=max(stored.last, remembered.last))
        listed = {each.id for each in stored.segments()}
        for kind, queue in stored.queues.items():
            unlisted = [each for each in remembered.queues[kind] if each.id not in listed]
            ledger.queues[kind] = queue + unlisted
        if stored.resend is None and lengths[self._desk.keys.resend]:
            ledger.last += 1
            ledger.resend = Segment(ledger.last, Kind.BACKLOG, opened=0, entries=0, bytes=0, closed=True)
        return ledger

    async def _recount(self, ledger: Ledger, lengths: dict[str, int]) -> Ledger:
        """Return a ledger with the true counts and without empty segments."""
        keys = self._desk.keys

        async def counted(segment: Segment, stream: str, after: bytes | None = None) -> Segment | None:
            if lengths[stream] != segment.entries:
                depth, oldest = await self._measure(stream, after)
                segment = replace(segment, entries=depth.entries, bytes=depth.bytes, opened=segment.opened or oldest)
            return segment if segment.entries else None

        actual = replace(ledger, queues={})
        for kind, queue in ledger.queues.items():
            kept = [found for each in queue if (found := await counted(each, self._stream(each)))]
            actual.queues[kind] = [replace(each, closed=True) for each in kept[:-1]] + kept[-1:]
        if ledger.resend:
            actual.resend = await counted(ledger.resend, keys.resend, ledger.checkpoint)
            actual.checkpoint = ledger.checkpoint if actual.resend else None
        if lengths[keys.dead] != ledger.dead.entries:
            actual.dead, _ = await self._measure(keys.dead, None)
        return actual

    async def _measure(self, stream: str, after: bytes | None) -> tuple[Depth, int]:
        """Return the size of a stream after an id, and the time of its first entry in milliseconds."""
        depth, oldest = Depth(), 0
        while entries := await self._desk.entries(stream, after, RECOUNT_BATCH):
            depth += Depth(len(entries), sum(len(entry.data) for entry in entries))
            oldest = oldest or int(entries[0].id.partition(b"-")[0])
            after = entries[-1].id
        return depth, oldest

    async def _replace(self, stored: Ledger, actual: Ledger) -> bool:
        """Write the corrected metadata. Returns False if a compaction came first."""
        desk = self._desk
        lengths = self._lengths(actual)
        empty = [stream for stream in self._lengths(stored) if not lengths.get(stream)]
        fields = [json.dumps(ledger.segment_fields()) for ledger in (stored, actual)]
        keys = [desk.keys.meta, desk.keys.resend, *empty]
        (reply,) = await desk.run(scripts.REPAIR.call(keys, [desk.tenure.token, stored.generation, *fields]))
        return bool(reply[0] == b"OK")
