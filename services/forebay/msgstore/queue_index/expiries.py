"""In-memory expiry times of a queue segment, so that expired messages are found without reading the disk."""

from array import array
from collections.abc import Iterator

from forebay.msgstore.queue_index.column import Column, PackedColumn
from forebay.msgstore.queue_index.records import ranges

BLOCK = 1024
"""Number of consecutive entries that share one cached minimum."""

HELD = 1
"""State of an entry that is published and not acknowledged."""

_NEVER, _NOT_TAKEN = array("Q", [0]), bytearray(1)


class Expiries:
    """The expiry time of each entry in a segment, in milliseconds since the epoch. 0 means never."""

    __slots__ = ("_block_minimums", "_state", "_taken", "_times")

    def __init__(self, state: Column[bytearray]) -> None:
        self._state = state
        self._times = Column(_NEVER)
        self._taken = Column(_NOT_TAKEN)
        """1 for the entries that `take` has returned. They keep their times, to expire again after a restart."""
        self._block_minimums: dict[int, int] = {}

    def set(self, first: int, expiries: "array[int]") -> None:
        """Set the expiry times of consecutive entries."""
        seqs = range(first, first + len(expiries))
        self._times.write(first, expiries)
        self._taken.clear(seqs)
        for block, part in _blocks(seqs):
            known = self._block_minimums.get(block, 0)
            soonest = min(filter(None, expiries[part.start - first : part.stop - first]), default=0)
            self._block_minimums[block] = min(known, soonest) if known and soonest else known or soonest

    def pack(self) -> None:
        """Compress the times until they are next changed."""
        self._times.pack()

    def dump(self) -> tuple[PackedColumn, dict[int, int]]:
        """Return the times and a lower bound for each block, as if no entry had been taken."""
        minimums = self._block_minimums.copy()
        for block in minimums:
            if 1 in self._taken.read(seqs := _block_seqs(block)):
                minimums[block] = min((expiry for _, expiry in self._held(seqs, taken_too=True)), default=0)
        return self._times.dump(), minimums

    def load(self, times: PackedColumn, block_minimums: dict[int, int]) -> None:
        """Take the result of `dump`."""
        self._times.load(times)
        self._block_minimums = block_minimums

    def next_expiry(self, seqs: range) -> int:
        """Return a lower bound on the earliest expiry of the held entries in a range, or 0 if none expires."""
        found = 0
        for block, part in _blocks(seqs):
            next_expiry = self._block_minimums.get(block, 0)
            if next_expiry and len(part) < BLOCK:
                next_expiry = self._soonest(part)
            if next_expiry and (not found or next_expiry < found):
                found = next_expiry
        return found

    def take(self, seqs: range, now: int) -> list[int]:
        """Return the held entries in a range that have expired. Each is returned once, until its time is set again."""
        found: list[int] = []
        for block, part in _blocks(seqs):
            if 0 < self._block_minimums.get(block, 0) <= now:
                self._times.unpack()
                expired = [seq for seq, expiry in self._held(part) if expiry <= now]
                for run in ranges(expired):
                    self._taken.write(run.start, bytearray(b"\x01") * len(run))
                found += expired
                self._block_minimums[block] = self._soonest(_block_seqs(block))
        return found

    def _soonest(self, seqs: range) -> int:
        return min((expiry for _, expiry in self._held(seqs)), default=0)

    def _held(self, seqs: range, *, taken_too: bool = False) -> Iterator[tuple[int, int]]:
        """Yield the sequence number and expiry time of each held entry that has one."""
        times, base, start, stop = self._times.locate(seqs)
        stored = range(base + start, base + min(stop, len(times)))
        taken = bytes(len(stored)) if taken_too else self._taken.read(stored)
        entries = zip(stored, times[start:stop], self._state.read(stored), taken, strict=True)
        return ((seq, expiry) for seq, expiry, state, is_taken in entries if expiry and state == HELD and not is_taken)


def _block_seqs(block: int) -> range:
    return range(block * BLOCK, (block + 1) * BLOCK)


def _blocks(seqs: range) -> Iterator[tuple[int, range]]:
    """Yield each block's number with its share of a range."""
    for block in range(seqs.start // BLOCK, (seqs.stop - 1) // BLOCK + 1):
        yield block, range(max(seqs.start, block * BLOCK), min(seqs.stop, (block + 1) * BLOCK))
