"""The stored samples of one durable subscription: batches in a timetable, ordered by position."""

from __future__ import annotations

import time
from bisect import bisect_right
from contextlib import suppress
from dataclasses import replace
from itertools import accumulate
from typing import TYPE_CHECKING, NamedTuple

from forebay.conduit.durable.batch_table import PAGE, BatchTable
from forebay.conduit.durable.block_cache import BlockCache
from forebay.conduit.durable.formats import STATE_KEY, Overflow, SubscriptionState, decode_delivery, encode_delivery
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.spill import Row, SpillFullError
from forebay.spill.batch_rows import UNORDERED, BatchKey
from forebay.spill.errors import is_out_of_memory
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


class _Removal(NamedTuple):
    """The oldest samples, up to a position."""

    position: int
    samples: int
    batches: list[BatchKey]
    """The batches of which no sample remains."""
    dropped: int = 0
    """How many of the samples were not acknowledged."""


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
        self._write_size = WRITE_BATCHES
        self._spare = 0
        """Memory that exchanges have freed and not used. Without it, each would shrink the subscription's share."""
        self._in_doubt: _Removal | None = None
        """The removal of an exchange whose outcome is unknown."""

    @property
    def unwritten_batches(self) -> list[BatchKey]:
        """The batches that have positions but may not be stored yet, the oldest first."""
        return [key for key, _ in self._unwritten]

    async def load(self) -> int:
        """Read the state and count the samples. Return how many Redis has lost, as far as is known."""
        (stored,) = await self._table.values([STATE_KEY])
        if stored is not None and not self.known:
            self.state = SubscriptionState.decode(stored)
        removal, self._in_doubt = self._in_doubt, None
        if removal and stored and SubscriptionState.decode(stored).acknowledged >= removal.position:
            self._record_removed(removal)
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
        self._reserve_positions()
        if not self._unwritten:
            await self.save()
        while batches := self._unwritten[: self._write_size]:
            try:
                await self._append(batches)
            except SpillFullError as error:
                if len(batches) == 1 or self.state.overflow is Overflow.BLOCK or not is_out_of_memory(error):
                    raise
                # Nothing may be dropped for lack of room while a smaller write still fits.
                self._write_size = 1
            else:
                self._write_size = min(2 * self._write_size, WRITE_BATCHES)

    def _reserve_positions(self) -> None:
        last = self._unwritten[-1][0].last if self._unwritten else self.end
        if last > self.state.reserved:
            self.state.reserved = last + RESERVATION

    async def _append(self, batches: list[tuple[BatchKey, bytes]]) -> None:
        state = self._encode_state()
        await self.batches.append(batches, [Row(STATE_KEY, UNORDERED, state)] if state != self._saved else [])
        self._record_appended(batches, state)
        self._spare = 0

    def _record_appended(self, batches: list[tuple[BatchKey, bytes]], state: bytes) -> None:
        self._record_written([key for key, _ in batches])
        del self._unwritten[: len(batches)]
        self._saved, self._has_state_row = state, True

    async def displace(self, count: int) -> int:
        """Store up to `count` unwritten batches in place of the oldest ones. Return the number of dropped samples.

        If all stored batches would not make room for the first, they stay, and that batch is dropped.
        """
        sizes = [key.memory for key, _ in self._unwritten[: min(count, WRITE_BATCHES)]]
        oldest = await self._oldest(sum(sizes) - self._spare)
        if self._spare + sum(key.memory for key in oldest) < sizes[0]:
            key, _ = self._unwritten.pop(0)
            self.state.dropped += key.samples
            return key.samples
        acknowledged = self.state.acknowledged
        samples = sum(key.after(acknowledged) for key in oldest)
        position = oldest[-1].last if oldest else acknowledged
        if await self._exchange(_Removal(position, samples, oldest, dropped=samples)):
            return samples
        # A job has packed them, which may have made room. If they were deleted from outside, this voids the lease.
        await self._table.verify()
        with suppress(SpillFullError):
            await self.write()
        return 0

    async def _oldest(self, memory: int) -> list[BatchKey]:
        """Return the fewest oldest batches that take this much memory, or else all."""
        found = []
        async for key in self.batches.keys(self.state.acknowledged):
            if memory <= 0:
                break
            found.append(key)
            memory -= key.memory
        return found

    async def _exchange(self, removal: _Removal) -> bool:
        """Atomically remove samples and store the unwritten batches that fit in their room. See `BatchTable`."""
        room = self._spare + sum(key.memory for key in removal.batches)
        totals = list(accumulate(key.memory for key, _ in self._unwritten))
        batches = self._unwritten[: bisect_right(totals, room)]
        self._reserve_positions()
        after = replace(self.state, acknowledged=removal.position, dropped=self.state.dropped + removal.dropped)
        state = after.encode(has_blocks=self.batches.has_blocks)
        self._in_doubt = removal
        try:
            is_done = await self.batches.exchange(removal.batches, batches, Row(STATE_KEY, UNORDERED, state))
        except SpillFullError:
            self._in_doubt = None
            raise
        self._in_doubt = None
        if is_done:
            self._record_removed(removal)
            self._record_appended(batches, state)
            self._spare = room - sum(key.memory for key, _ in batches) if self._unwritten else 0
        return is_done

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

    async def acknowledge(self, position: int, *, refill: bool = False) -> None:
        """Delete the samples up to a position. With `refill`, unwritten batches take their room in the same step."""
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
        removal = _Removal(position, samples, done)
        if not (refill and self._unwritten and await self._exchange(removal)):
            await self._remove(removal)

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
        await self._remove(_Removal(position, dropped, done, dropped))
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

    async def _remove(self, removal: _Removal) -> None:
        # Count first: if the deletion fails, `load` completes it.
        self._record_removed(removal)
        await self.batches.delete(removal.batches)

    def _record_removed(self, removal: _Removal) -> None:
        self.state.acknowledged = removal.position
        self.state.dropped += removal.dropped
        self.samples -= removal.samples
        self.nbytes -= sum(key.nbytes for key in removal.batches)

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
