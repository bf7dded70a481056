"""Presents the rows of a subscription as batches, whether they are packed or not, and tracks their memory.

A job may replace consecutive batches with a block between any two commands, except during a load:

- A listing may continue with a block whose first batches it has already returned. They are left out.
- A listed batch may have no value any more. The reader lists it again.
- A batch to be deleted may have moved to a block, which is then deleted once all of its batches are obsolete.
"""

from __future__ import annotations

from itertools import groupby
from typing import TYPE_CHECKING

from forebay.spill import Row, SpillAnswerError
from forebay.spill.batch_rows import UNORDERED, BatchKey, unpack
from forebay.spill.spool.footprint import PackingState

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Sequence

    from forebay.conduit.durable.block_cache import BlockCache
    from forebay.spill import Timetable
    from forebay.spill.batch_rows import BlockKey

PAGE = 512
"""Number of keys read at a time."""


class BatchTable:
    """One task changes the table, and any may read it. All coroutines raise `SpillError`."""

    def __init__(self, table: Timetable, cache: BlockCache) -> None:
        self._table = table
        self._cache = cache
        self._cache_owner = object()
        """Replaced by each `scan`, because Redis may have other contents then."""
        self._unpacked = self._packed = self._saved = 0
        """Memory that batches take, that blocks take, and that blocks save, without what `packing` counts."""
        self._examined = 0
        self._incompressible = 0
        """Memory of the batches up to the position `_examined`, which no job will pack."""
        self._folded = 0
        """Number of rows that the blocks had saved at the last `scan`."""

    @property
    def memory(self) -> int:
        """Approximate bytes of Redis' memory that the batches and blocks take."""
        packing = self._table.packing
        return max(0, self._unpacked - packing.replaced + self._packed + packing.added)

    @property
    def packing_state(self) -> PackingState:
        """The memory that a job could pack, and that jobs have saved."""
        packing = self._table.packing
        packable = self._unpacked - packing.replaced - self._incompressible
        saved = self._saved + packing.replaced - packing.added
        return PackingState(max(0, packable), max(0, saved))

    @property
    def has_blocks(self) -> bool:
        """Whether any batch is known to be packed."""
        return self._packed + self._table.packing.added > 0

    @property
    def missing(self) -> int:
        """Number of batches that had been deleted from outside. Valid directly after `scan`."""
        return self._table.missing + max(0, self._table.packing.folded - self._folded)

    async def scan(self) -> AsyncIterator[BatchKey]:
        """Yield all rows, and measure them. Call it after the timetable was loaded, and `allow_packing` afterwards."""
        unpacked = packed = saved = folded = 0
        async for row in self._rows(UNORDERED):
            if row.block:
                packed += row.memory
                saved += row.block.unpacked_memory - row.memory
                folded += row.block.batches - 1
            else:
                unpacked += row.memory
            yield row
        packing = self._table.packing
        self._unpacked = unpacked + packing.replaced
        self._packed = packed - packing.added
        self._saved = saved - packing.replaced + packing.added
        self._folded = folded
        self._examined = self._incompressible = 0
        self._cache_owner = object()

    async def allow_packing(self) -> None:
        """Let jobs pack the table until its lease ends."""
        await self._table.allow_packing(self._folded)

    async def count_incompressible(self) -> None:
        """Stop counting the batches that a job could not shrink as packable."""
        examined = self._table.packing.examined
        if examined > self._examined:
            sizes = [row.memory async for row in self._rows(self._examined, examined) if not row.block]
            self._incompressible += sum(sizes)
            self._examined = examined

    async def keys(self, after: int, last: int | None = None) -> AsyncIterator[BatchKey]:
        """Yield the keys of the batches that end after one position, up to another."""
        # A block that ends after `last` may begin before it.
        async for row in self._rows(after):
            for key in await self.expand(row) if row.block else (row,):
                if last is not None and key.last > last:
                    return
                if key.last > after:
                    after = key.last
                    yield key

    async def expand(self, row: BatchKey) -> list[BatchKey]:
        """Return the batches of a row. An unreadable block is one batch, so that it can still be dropped."""
        try:
            return list(await self._block(row.block) or [row]) if row.block else [row]
        except SpillAnswerError:
            return [row]

    async def values(self, keys: Sequence[BatchKey]) -> list[bytes | None]:
        """Return the values of batches: None for one that was deleted or packed meanwhile."""
        values: list[bytes | None] = []
        for block, group in groupby(keys, lambda key: key.block):
            if block:
                values += map((await self._block(block)).get, group)
            else:
                values += await self._table.values([key.encode() for key in group])
        return values

    async def append(self, batches: Sequence[tuple[BatchKey, bytes]], others: Sequence[Row]) -> None:
        """Store new batches, together with other rows."""
        await self._table.change([*others, *_as_rows(batches)], ())
        self._unpacked += sum(key.memory for key, _ in batches)

    async def delete(self, keys: Sequence[BatchKey]) -> None:
        """Delete the oldest batches. A block stays until its last batch is deleted."""
        rows = _whole_rows(keys)
        has_blocks = False
        while rows:
            names = [row.encode() for row in rows]
            absent = await self._table.delete(names)
            for name, row in zip(names, rows, strict=True):
                if name not in absent:
                    self._forget(row)
            has_blocks = has_blocks or any(row.block for row in rows)
            rows = [row async for row in self._rows(UNORDERED, keys[-1].last)] if absent else []
        if has_blocks:
            # They may be newer than the counts in `packing`.
            await self._table.verify()

    async def exchange(self, oldest: Sequence[BatchKey], batches: Sequence[tuple[BatchKey, bytes]], state: Row) -> bool:
        """Atomically replace the oldest batches with new ones. If a job has packed one of them, only return False."""
        rows = _whole_rows(oldest)
        if not await self._table.exchange([row.encode() for row in rows], [state, *_as_rows(batches)]):
            return False
        for row in rows:
            self._forget(row)
        self._unpacked += sum(key.memory for key, _ in batches)
        if any(row.block for row in rows):
            await self._table.verify()
        return True

    def _forget(self, row: BatchKey) -> None:
        memory = row.memory
        if row.block:
            self._packed -= memory
            self._saved -= row.block.unpacked_memory - memory
            self._cache.discard(self._cache_owner, row.block)
            return
        self._unpacked -= memory
        if row.last <= self._examined:
            self._incompressible -= memory

    async def _block(self, key: BlockKey) -> dict[BatchKey, bytes]:
        batches = self._cache.get(self._cache_owner, key)
        if batches is None:
            (data,) = await self._table.values([key.encode()])
            if data is None:
                return {}
            batches = unpack(key, data)
            self._cache.put(self._cache_owner, key, batches)
        return batches

    async def _rows(self, after: int, last: int | None = None) -> AsyncIterator[BatchKey]:
        """Yield the rows that end after one position, up to another."""
        after = max(after, UNORDERED)
        while True:
            page = await self._table.keys(after + 1, last, PAGE)
            for name in page:
                row = BatchKey.decode(name)
                after = row.last
                yield row
            if len(page) < PAGE:
                return


def _as_rows(batches: Sequence[tuple[BatchKey, bytes]]) -> list[Row]:
    return [Row(key.encode(), key.last, value) for key, value in batches]


def _whole_rows(oldest: Sequence[BatchKey]) -> list[BatchKey]:
    """Return the batches with which a row ends."""
    return [key for key in oldest if key.block is None or key.last == key.block.last]
