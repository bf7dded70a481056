"""The stored samples of one durable subscription: batches in a timetable, ordered by position."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

from forebay.conduit.durable.batch_table import PAGE, BatchTable
from forebay.conduit.durable.block_cache import BlockCache
from forebay.conduit.durable.formats import STATE_KEY, SubscriptionState, decode_delivery, encode_delivery
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.spill import Row
from forebay.spill.batch_rows import UNORDERED, BatchKey
from forebay.spill.redis.scripts import BATCH_ENTRIES

if TYPE_CHECKING:
    from collections.abc import Iterable

    from forebay.protocols.conduit.subscribers import Delivery
    from forebay.spill import Timetable

WRITE_BATCHES = BATCH_ENTRIES - 1
"""Batches that one script stores together with the state: all of them or none."""
READ_BYTES = 1 << 20
"""Approximate maximum payload bytes per read."""
RESERVATION = 1_000_000
"""Positions reserved with each write of the state: one second's worth."""


class SubscriptionLog:
    """One task changes the log, and any may `read` it. All coroutines raise `SpillError` and may then be repeated.

    A position is at least the clock time in microseconds and above the stored reservation. So none is used twice if
    either Redis loses recent writes or the clock is set back.

    No batch is written twice, because a job may have packed it. After a write with an unknown outcome, `load` finds out
    whether it took effect.
    """

    def __init__(self, table: Timetable, state: SubscriptionState | None, cache: BlockCache | None = None) -> None:
        """`state` is None for an existing subscription, whose state `load` reads."""
        self.state = state or SubscriptionState()
        self.known = state is not None
        """Whether `state` is valid."""
        self.samples = 0
        """Stored samples that are not acknowledged."""
        self.nbytes = 0
        """Payload bytes of the batches that contain them."""
        self.stored = 0
        """Samples that this process has stored or found, acknowledged or not."""
        self.end = 0
        """No stored sample has a higher position, and all future ones will."""
        self.batches = table.contents = BatchTable(table, cache or BlockCache())
        table.memory_limit = lambda: self.state.max_stored_bytes
        self._table = table
        self._unwritten: list[tuple[BatchKey, bytes]] = []
        self._saved = b""
        self._has_state_row = False

    @property
    def unwritten(self) -> int:
        """Number of samples that have a position but may not be stored yet."""
        return sum(key.samples for key, _ in self._unwritten)

    async def load(self) -> int:
        """Read the state and count the samples. Return how many Redis has lost, as far as is known."""
        (stored,) = await self._table.values([STATE_KEY])
        if stored is not None and not self.known:
            self.state = SubscriptionState.decode(stored)
        self.known = True
        self._saved = b""
        self._has_state_row = stored is not None
        await self._repair()
        samples, nbytes, stale = await self._count()
        lost = max(self.samples - samples, self.batches.missing)
        await self.batches.allow_packing()
        await self.batches.delete(stale)
        self.stored += max(0, samples - self.samples)
        self.samples, self.nbytes = samples, nbytes
        self.end = max(self.end, 0 if self._unwritten else self.state.reserved)
        self.state.dropped += lost
        return lost

    async def _count(self) -> tuple[int, int, list[BatchKey]]:
        """Return the unacknowledged samples, their bytes and the obsolete rows, and settle an interrupted write."""
        acknowledged, end = self.state.acknowledged, self.end
        samples = nbytes = 0
        stale = []
        found: set[int] = set()
        async for row in self.batches.scan():
            if row.last <= acknowledged:
                stale.append(row)
                continue
            is_in_doubt = bool(self._unwritten) and row.last > self.end
            # Only the first block can be partly acknowledged.
            for key in await self.batches.expand(row) if is_in_doubt or not samples else [row]:
                if key.last > acknowledged:
                    samples += key.after(acknowledged)
                    nbytes += key.nbytes
                if is_in_doubt:
                    found.add(key.last)
            end = max(end, row.last)
        self._record_written([key for key, _ in self._unwritten if key.last in found])
        self._unwritten = _following(end, [batch for batch in self._unwritten if batch[0].last not in found])
        self.end = end
        return samples, nbytes, stale

    def add(self, deliveries: Iterable[Delivery]) -> None:
        """Assign positions to samples. `write` stores them."""
        last = max(self._unwritten[-1][0].last if self._unwritten else self.end, time.time_ns() // 1000)
        for peer_id, rid, uri, payloads in deliveries:
            last += len(payloads)
            value = encode_delivery(pb.Delivery(peer_id=peer_id, rid=rid, uri=uri, samples=payloads))
            self._unwritten.append((BatchKey(last, len(payloads), sum(map(len, payloads))), value))

    async def write(self) -> None:
        """Store the state if it has changed, and the added samples."""
        last = self._unwritten[-1][0].last if self._unwritten else self.end
        if last > self.state.reserved:
            self.state.reserved = last + RESERVATION
        if not self._unwritten:
            await self.save()
        while batches := self._unwritten[:WRITE_BATCHES]:
            state = self._encode_state()
            await self.batches.append(batches, [Row(STATE_KEY, UNORDERED, state)] if state != self._saved else [])
            self._record_written([key for key, _ in batches])
            del self._unwritten[: len(batches)]
            self._saved, self._has_state_row = state, True

    def _record_written(self, keys: list[BatchKey]) -> None:
        for key in keys:
            self.stored += key.samples
            self.samples += key.samples
            self.nbytes += key.nbytes
            self.end = key.last

    def _encode_state(self) -> bytes:
        return self.state.encode(has_blocks=self.batches.has_blocks)

    async def save(self) -> None:
        """Store the state if it has changed, in place of an earlier one also in a full Redis."""
        state = self._encode_state()
        if state != self._saved:
            await self._table.change([Row(STATE_KEY, UNORDERED, state)], (), force=self._has_state_row)
            self._saved, self._has_state_row = state, True

    async def acknowledge(self, position: int) -> None:
        """Delete the samples up to a position."""
        state, done = self.state, []
        if position <= state.acknowledged:
            return
        samples = 0
        async for key in self.batches.keys(state.acknowledged):
            samples += key.after(state.acknowledged) - key.after(position)
            if key.last <= position:
                done.append(key)
            if key.last >= position:
                break
        await self._remove(position, samples, done)

    async def trim(self) -> int:
        """Drop the oldest samples beyond the limits, and return how many. The newest batch stays, however large."""
        state = self.state
        done: list[BatchKey] = []
        position, samples, nbytes = state.acknowledged, self.samples, self.nbytes
        max_samples = state.max_samples or samples
        if samples <= max_samples and not self._is_too_large(nbytes, 0):
            return 0
        freed = 0
        async for key in self.batches.keys(position):
            if state.max_stored_bytes and not done:
                # A job may have made room.
                await self._table.verify()
            present = key.after(position)
            too_large = self._is_too_large(nbytes, freed) and present < samples
            count = present if too_large else min(present, samples - max_samples)
            if count <= 0:
                break
            position, samples = key.last - present + count, samples - count
            if count == present:
                nbytes -= key.nbytes
                freed += key.memory
                done.append(key)
        dropped = self.samples - samples
        state.dropped += dropped
        await self._remove(position, dropped, done)
        return dropped

    def _is_too_large(self, nbytes: int, freed: int) -> bool:
        """Return whether a limit on bytes is exceeded with this much payload, once `freed` bytes have left Redis."""
        return 0 < self.state.max_bytes < nbytes or 0 < self.state.max_stored_bytes < self.batches.memory - freed

    async def read(self, after: int, count: int) -> list[pb.Delivery]:
        """Return up to `count` stored samples that follow a position, with their positions: at least one, if any."""
        missing = None
        while keys := await self._next_keys(after, count):
            if deliveries := await self._read(keys, after, count):
                return deliveries
            # A batch that was packed meanwhile is now listed with its block. One that is listed as before is lost.
            if keys[0] == missing:
                after = keys[0].last
            after = max(after, self.state.acknowledged)
            missing = keys[0]
        return []

    async def _next_keys(self, after: int, count: int) -> list[BatchKey]:
        keys: list[BatchKey] = []
        samples = nbytes = 0
        async for key in self.batches.keys(after, self.end):
            if keys and nbytes + key.nbytes > READ_BYTES:
                break
            keys.append(key)
            samples, nbytes = samples + key.after(after), nbytes + key.nbytes
            if samples >= count or len(keys) == PAGE:
                break
        return keys

    async def _read(self, keys: list[BatchKey], after: int, count: int) -> list[pb.Delivery]:
        deliveries = []
        for key, value in zip(keys, await self.batches.values(keys), strict=True):
            # A batch that was dropped or packed in the meantime has no value.
            if value is None and key.last > self.state.acknowledged:
                break
            if value is not None:
                delivery, wanted = decode_delivery(value), key.after(after)
                del delivery.samples[: key.samples - wanted]
                del delivery.samples[count:]
                delivery.position = key.last - wanted + 1
                count -= len(delivery.samples)
                deliveries.append(delivery)
        return deliveries

    async def _remove(self, position: int, samples: int, batches: list[BatchKey]) -> None:
        # Count first: if the deletion fails, `load` completes it.
        self.state.acknowledged = position
        self.samples -= samples
        self.nbytes -= sum(key.nbytes for key in batches)
        await self.batches.delete(batches)

    async def _repair(self) -> None:
        """Restore the order of rows whose time Redis lost. The timetable gives them the time 0."""
        while keys := await self._table.keys(0, 0, PAGE):
            times = [UNORDERED if key == STATE_KEY else BatchKey.decode(key).last for key in keys]
            values = await self._table.values(keys)
            await self._table.change(map(Row, keys, times, (value or b"" for value in values)), (), force=True)


def _following(position: int, batches: list[tuple[BatchKey, bytes]]) -> list[tuple[BatchKey, bytes]]:
    """Move batches behind a position, which another holder of the lease may have reached meanwhile."""
    if not batches:
        return []
    first, _ = batches[0]
    shift = max(0, position - (first.last - first.samples))
    return [(key._replace(last=key.last + shift), value) for key, value in batches]
