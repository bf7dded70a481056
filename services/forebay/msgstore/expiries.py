"""When the messages of a segment expire, all in memory: what expires is found without reading the disk."""

from array import array
from collections.abc import Iterator

BLOCK = 1024
"""Places whose first expiry is remembered together."""

HELD = 1
"""State of a place whose message is still there."""


class Expiries:
    """Expiry of each place of a segment, in milliseconds since the epoch, 0 for never."""

    __slots__ = ("_all", "_block_minimums")

    def __init__(self, slots: int) -> None:
        self._all = array("Q", bytes(8 * slots))
        self._block_minimums = [0] * (slots // BLOCK + 1)

    def set(self, slot: int, expiries: "array[int]") -> None:
        """Messages came in, or are to be told again."""
        stop = slot + len(expiries)
        self._all[slot:stop] = expiries
        for block in range(slot // BLOCK, (stop - 1) // BLOCK + 1):
            known = self._block_minimums[block]
            updated = self._all[max(slot, block * BLOCK) : min(stop, (block + 1) * BLOCK)]
            first = min(filter(None, updated), default=0)
            self._block_minimums[block] = min(known, first) if known and first else known or first

    def next_expiry(self, state: bytearray, start: int, stop: int) -> int:
        """The first expiry of the places in that range that are held, or one before it; 0 for none."""
        found = 0
        for block, first, last in _blocks(start, stop):
            next_expiry = self._block_minimums[block]
            if next_expiry and last - first < BLOCK:
                next_expiry = min(self._held(state, first, last), default=0)
            if next_expiry and (not found or next_expiry < found):
                found = next_expiry
        return found

    def take(self, state: bytearray, start: int, stop: int, now: int) -> list[int]:
        """The held places in that range that have expired by now; each is told once."""
        found: list[int] = []
        for block, first, last in _blocks(start, stop):
            if 0 < self._block_minimums[block] <= now:
                slots = range(first, last)
                expired = [slot for slot in slots if 0 < self._all[slot] <= now and state[slot] == HELD]
                for slot in expired:
                    self._all[slot] = 0
                found += expired
                block_start = block * BLOCK
                self._block_minimums[block] = min(self._held(state, block_start, block_start + BLOCK), default=0)
        return found

    def _held(self, state: bytearray, start: int, stop: int) -> Iterator[int]:
        pairs = zip(self._all[start:stop], state[start:stop], strict=False)
        return (expiry for expiry, held in pairs if expiry and held == HELD)


def _blocks(start: int, stop: int) -> Iterator[tuple[int, int, int]]:
    """Number and bounds of each block's part of the range."""
    for block in range(start // BLOCK, (stop - 1) // BLOCK + 1):
        yield block, max(start, block * BLOCK), min(stop, (block + 1) * BLOCK)
