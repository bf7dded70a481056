"""A cache of the compacted blocks of samples that a node's durable subscriptions have unpacked most recently."""

from collections.abc import Hashable

from forebay.spill.batch_rows import BatchKey, BlockKey

Batches = dict[BatchKey, bytes]

MAX_BYTES = 32 << 20


class BlockCache:
    """An LRU cache of decompressed blocks. A block is a Redis row with several compressed sample batches.

    The cache avoids decompressing a block again for each read and acknowledgement. Several tables share it. Each passes
    its own `owner` object, so that their keys do not collide.
    """

    def __init__(self, max_bytes: int = MAX_BYTES) -> None:
        self._max_bytes = max_bytes
        self._nbytes = 0
        self._blocks: dict[tuple[Hashable, BlockKey], Batches] = {}
        """The cached blocks by owner and key, least recently used first."""

    def get(self, owner: Hashable, key: BlockKey) -> Batches | None:
        """Return the decompressed sample batches of the block `key`, or None if they are not cached.

        `owner` identifies the Redis table that contains the block.
        """
        batches = self._blocks.pop((owner, key), None)
        if batches is not None:
            self._blocks[owner, key] = batches
        return batches

    def put(self, owner: Hashable, key: BlockKey, batches: Batches) -> None:
        """Cache the batches of a block, evicting the least recently used blocks if necessary."""
        self.discard(owner, key)
        while self._blocks and self._nbytes + key.unpacked_memory > self._max_bytes:
            self.discard(*next(iter(self._blocks)))
        self._blocks[owner, key] = batches
        self._nbytes += key.unpacked_memory

    def discard(self, owner: Hashable, key: BlockKey) -> None:
        """Forget a block, if it is cached."""
        if self._blocks.pop((owner, key), None) is not None:
            self._nbytes -= key.unpacked_memory
