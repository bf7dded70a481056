"""In-memory expiry times of a queue segment, so that expired messages are found without reading the disk."""

from array import array
from collections.abc import Iterator

BLOCK = 1024
"""Number of slots that share one cached minimum."""

HELD = 1
"""State of a slot whose message is published and not acknowledged."""


class Expiries:
    """The expiry time of each slot in a segment, in milliseconds since the epoch. 0 means never."""

    __slots__ = ("_all", "_block_minimums")

    def __init__(self, slots: int) -> None:
        self._all = array("Q", bytes(8 * slots))
        self._block_minimums = [0] * (slots // BLOCK + 1)

    def set(self, slot: int, expiries: "array[int]") -> None:
        """Set the expiry times of consecutive slots."""
        stop = slot + len(expiries)
        self._all[slot:stop] = expiries
        for block in range(slot // BLOCK, (stop - 1) // BLOCK + 1):
            known = self._block_minimums[block]
            updated = self._all[max(slot, block * BLOCK) : min(stop, (block + 1) * BLOCK)]
            first = min(filter(None, updated), default=0)
            self._block_minimums[block] = min(known, first) if known and first else known or first

    def next_expiry(self, state: bytearray, start: int, stop: int) -> int:
        """Return a lower bound on the earliest expiry of the held slots in a range, or 0 if none expires."""
        found = 0
        for block, first, last in _blocks(start, stop):
            next_expiry = self._block_minimums[block]
            if next_expiry and last - first < BLOCK:
                next_expiry = min(self._held(state, first, last), default=0)
            if next_expiry and (not found or next_expiry < found):
                found = next_expiry
        return found

    def take(self, state: bytearray, start: int, stop: int, now: int) -> list[int]:
        """Return the held slots in a range that have expired, and clear their times so that each is returned once."""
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
    """Yield (block number, start, stop) for each block's share of a range."""
    for block in range(start // BLOCK, (stop - 1) // BLOCK + 1):
        yield block, max(start, block * BLOCK), min(stop, (block + 1) * BLOCK)
