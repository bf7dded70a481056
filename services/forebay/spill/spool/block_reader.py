"""Reads the packed streams of a Redis queue (spool), a block at a time."""

from collections.abc import Callable
from typing import NamedTuple

from forebay.spill import blocks
from forebay.spill.errors import RELOAD_REMEDY, LeaseLostError
from forebay.spill.keys import start_after
from forebay.spill.lease import LeaseHolder
from forebay.spill.redis.replies import Entry, make_entries
from forebay.spill.redis.slot_router import check_replies
from forebay.spill.spool.removed_positions import RemovedPositions

CACHED_BLOCKS = 3
"""The heads of the resend stream, the backlog and the deferred queue, which the limits examine repeatedly."""


class EntryLayout(NamedTuple):
    """Describes entries that begin with a binary header, from which their owner can rebuild the rest."""

    header_bytes: int
    restore: Callable[[list[bytes]], list[bytes]]
    """Rebuilds the entries that have only zeros after the header, without changing their lengths."""


class DecodedBlock(NamedTuple):
    """A block, with all of the entries that it was written with."""

    first: int
    """Position of the first entry."""
    entries: list[Entry]


class _CachedBlock(NamedTuple):
    block: DecodedBlock
    after: int
    """No entry between this position and the block is left."""


class BlockReader:
    """Decodes blocks, and keeps the current one of each stream until it is used up."""

    def __init__(self, lease_holder: LeaseHolder) -> None:
        self.layout: EntryLayout | None = None
        self._lease_holder = lease_holder
        self._cache: dict[int, _CachedBlock] = {}
        """By segment ID, least recently used first."""

    def clear(self) -> None:
        """Forget all blocks, because the streams may have changed."""
        self._cache.clear()

    async def read(
        self, stream: str, segment: int, removed: RemovedPositions, after: bytes | None, count: int
    ) -> list[Entry]:
        """Return the next `count` entries after an ID, or fewer at the end of the stream."""
        found: list[Entry] = []
        while len(found) < count:
            block, entries = await self.next_block(stream, segment, removed, after)
            if block is None:
                break
            found += entries[: count - len(found)]
            after = found[-1].id
            if after == block.entries[-1].id:
                self._cache.pop(segment, None)
        return found

    async def next_block(
        self, stream: str, segment: int, removed: RemovedPositions, after: bytes | None
    ) -> tuple[DecodedBlock | None, list[Entry]]:
        """Return the first block that has entries left after an ID, and those entries."""
        passed = blocks.position(after) if after else 0
        cached = self._cache.pop(segment, None)
        block = cached.block if cached and cached.after <= passed else await self.fetch(stream, after)
        while block:
            if entries := removed.remaining(block.entries, block.first, passed):
                self._keep(segment, _CachedBlock(block, min(passed, block.first - 1)))
                return block, entries
            last = block.entries[-1].id
            block = await self.fetch(stream, last if blocks.position(last) > passed else after)
        return None, []

    async def fetch(self, stream: str, after: bytes | None, *, inclusive: bool = False) -> DecodedBlock | None:
        """Return the block of the entry that follows an ID, if any; with `inclusive`, that of the ID itself.

        A damaged block counts as data that Redis has lost: it is deleted, and this raises `LeaseLostError`, so that the
        next `load` reports the loss.
        """
        start = after if inclusive and after else start_after(after)
        (reply,) = check_replies(await self._lease_holder.run([("XRANGE", stream, start, "+", "COUNT", 1)]))
        if not reply:
            return None
        block_id, (_, data) = reply[0]
        try:
            block = blocks.decode(block_id, data)
        except blocks.DamagedBlockError as error:
            check_replies(await self._lease_holder.run([("XDEL", stream, block_id)]))
            self._lease_holder.invalidate()
            raise LeaseLostError(f"{stream}: {error}; {RELOAD_REMEDY}") from error
        entries = self.layout.restore(block.entries) if self.layout else block.entries
        return DecodedBlock(block.first, make_entries(block.entry_ids(), entries))

    def _keep(self, segment: int, cached: _CachedBlock) -> None:
        self._cache[segment] = cached
        if len(self._cache) > CACHED_BLOCKS:
            del self._cache[next(iter(self._cache))]
