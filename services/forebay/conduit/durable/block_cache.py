"""The unpacked blocks that the durable subscriptions of one node have read most recently."""

from collections.abc import Hashable

from forebay.spill.batch_rows import BatchKey, BlockKey

Batches = dict[BatchKey, bytes]

MAX_BYTES = 32 << 20


class BlockCache:
    """Saves unpacking a block for each read and each acknowledgement. Equal keys of two owners are different blocks."""

    def __init__(self, max_bytes: int = MAX_BYTES) -> None:
        self._max_bytes = max_bytes
        self._nbytes = 0
        self._blocks: dict[tuple[Hashable, BlockKey], Batches] = {}
        """The least recently used comes first."""

    def get(self, owner: Hashable, key: BlockKey) -> Batches | None:
        """Return the batches of a block, or None if they are not cached."""
        batches = self._blocks.pop((owner, key), None)
        if batches is not None:
            self._blocks[owner, key] = batches
        return batches

    def put(self, owner: Hashable, key: BlockKey, batches: Batches) -> None:
        """Keep the batches of a block, in place of the least recently used ones."""
        self.discard(owner, key)
        while self._blocks and self._nbytes + key.unpacked_memory > self._max_bytes:
            self.discard(*next(iter(self._blocks)))
        self._blocks[owner, key] = batches
        self._nbytes += key.unpacked_memory

    def discard(self, owner: Hashable, key: BlockKey) -> None:
        """Forget a block, if it is cached."""
        if self._blocks.pop((owner, key), None) is not None:
            self._nbytes -= key.unpacked_memory
