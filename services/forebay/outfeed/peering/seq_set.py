"""A compact set of feed log sequence numbers."""

from collections.abc import Iterator

BLOCK_BITS = 10
OFFSET_MASK = (1 << BLOCK_BITS) - 1


class SeqSet:
    """A set of sequence numbers, stored as a bitmap that is small enough for millions of them."""

    def __init__(self) -> None:
        self._blocks: dict[int, int] = {}
        """The bitmap of each block of sequence numbers that has a member, by block number."""
        self._count = 0

    def __len__(self) -> int:
        return self._count

    def __contains__(self, seq: int) -> bool:
        return bool(self._blocks.get(seq >> BLOCK_BITS, 0) >> (seq & OFFSET_MASK) & 1)

    def __iter__(self) -> Iterator[int]:
        """Yield the sequence numbers in ascending order."""
        for block, bits in sorted(self._blocks.items()):
            rest = bits
            while rest:
                lowest = rest & -rest
                yield (block << BLOCK_BITS) + lowest.bit_length() - 1
                rest ^= lowest

    def add(self, seq: int) -> bool:
        """Add a sequence number. Return False if it was already present."""
        block, bit = seq >> BLOCK_BITS, 1 << (seq & OFFSET_MASK)
        bits = self._blocks.get(block, 0)
        if bits & bit:
            return False
        self._blocks[block] = bits | bit
        self._count += 1
        return True

    def discard(self, seq: int) -> bool:
        """Remove a sequence number. Return False if it was not present."""
        if seq not in self:
            return False
        block = seq >> BLOCK_BITS
        self._blocks[block] ^= 1 << (seq & OFFSET_MASK)
        if not self._blocks[block]:
            del self._blocks[block]
        self._count -= 1
        return True
