"""Reads the streams of a Redis queue that consist of compressed blocks, one block at a time."""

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
"""Number of decompressed blocks to cache.

That is one each for the stream being delivered, the backlog and the deferred (retry) queue.
"""


class EntryLayout(NamedTuple):
    """Tells how to rebuild a whole queue entry from its fixed-size header.

    If a service supplies this, compactions can save memory by storing only the headers.
    """

    header_bytes: int
    restore: Callable[[list[bytes]], list[bytes]]
    """A function that rebuilds queue entries from their headers.

    It receives entries in which a compaction may have zeroed the bytes after the header, and returns complete entries
    of the same lengths.
    """


class DecodedBlock(NamedTuple):
    """The queue entries of one compressed block from Redis, after decompression.

    A block never changes, so this includes entries that have since been removed from the queue.
    """

    first: int
    """The position of the block's first entry among all entries of its Redis stream, counted from 1."""
    entries: list[Entry]


class _CachedBlock(NamedTuple):
    block: DecodedBlock
    after: int
    """The earliest read position in the Redis stream for which this cached block is the next block to read.

    Any entries between that position and the block have been removed.
    """


class BlockReader:
    """Reads and decompresses the blocks of a Redis queue, and caches each stream's current block."""

    def __init__(self, lease_holder: LeaseHolder) -> None:
        self.layout: EntryLayout | None = None
        self._lease_holder = lease_holder
        self._cache: dict[int, _CachedBlock] = {}
        """The cached block of each segment ID, least recently used first."""

    def clear(self) -> None:
        """Empty the cache of decompressed blocks. Call this when the queue's Redis streams may have changed."""
        self._cache.clear()

    async def read(
        self, stream: str, segment: int, removed: RemovedPositions, after: bytes | None, count: int
    ) -> list[Entry]:
        """Return up to `count` queue entries that follow the ID `after` in a compressed Redis stream.

        Fewer are returned only at the end of the stream. Entries listed in `removed` are skipped.
        """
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
        """Find the first compressed block that still has entries after the stream ID `after`.

        Return it with those entries, or (None, []) at the end of the stream.
        """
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
        """Read and decompress the block that holds the first entry after the stream ID `after`, or return None.

        With `inclusive`, read the block that holds the entry `after` itself.

        A damaged block is deleted from Redis, and `LeaseLostError` is raised. The caller must then load the queue
        again, which reports the block's entries as lost.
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
