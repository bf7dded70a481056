"""In-memory expiry times of a queue segment, so that expired messages are found without reading the disk."""

from array import array
from collections.abc import Iterator

from forebay.msgstore.queue_index.column import Column, PackedColumn
from forebay.msgstore.queue_index.records import ranges

BLOCK = 1024
"""Number of consecutive messages for which one earliest expiry time is cached, to speed up searches."""

HELD = 1
"""The state code of a message that has been published and is not acknowledged yet."""

_NEVER, _NOT_TAKEN = array("Q", [0]), bytearray(1)


class Expiries:
    """The expiry times of the messages in one segment of a queue index.

    Times are in milliseconds since the epoch, and 0 means never.
    """

    __slots__ = ("_block_minimums", "_state", "_taken", "_times")

    def __init__(self, state: Column[bytearray]) -> None:
        self._state = state
        self._times = Column(_NEVER)
        self._taken = Column(_NOT_TAKEN)
        """A flag for each entry: 1 if `take` has already reported the entry as expired.

        A flagged entry keeps its expiry time, so that it expires again after a restart.
        """
        self._block_minimums: dict[int, int] = {}

    def set(self, first: int, expiries: array[int]) -> None:
        """Set the expiry times of consecutive entries."""
        seqs = range(first, first + len(expiries))
        self._times.write(first, expiries)
        self._taken.clear(seqs)
        for block, part in _blocks(seqs):
            known = self._block_minimums.get(block, 0)
            soonest = min(filter(None, expiries[part.start - first : part.stop - first]), default=0)
            self._block_minimums[block] = min(known, soonest) if known and soonest else known or soonest

    def pack(self) -> None:
        """Compress the expiry times to save memory. They are decompressed when one of them changes."""
        self._times.pack()

    def dump(self) -> tuple[PackedColumn, dict[int, int]]:
        """Return the messages' expiry times, and a lower bound on them for each group of `BLOCK` messages.

        The bounds also cover the messages that `take` has already reported as expired.
        """
        minimums = self._block_minimums.copy()
        for block in minimums:
            if 1 in self._taken.read(seqs := _block_seqs(block)):
                minimums[block] = min((expiry for _, expiry in self._held(seqs, taken_too=True)), default=0)
        return self._times.dump(), minimums

    def load(self, times: PackedColumn, block_minimums: dict[int, int]) -> None:
        """Restore the messages' expiry times from the result of `dump`.

        `block_minimums` has a lower bound on the times in each group of `BLOCK` messages.
        """
        self._times.load(times)
        self._block_minimums = block_minimums

    def next_expiry(self, seqs: range) -> int:
        """Return a lower bound on the earliest expiry of the unacknowledged entries in a range, or 0 for none.

        Entries that `take` has already reported as expired do not count.
        """
        found = 0
        for block, part in _blocks(seqs):
            next_expiry = self._block_minimums.get(block, 0)
            if next_expiry and len(part) < BLOCK:
                next_expiry = self._soonest(part)
            if next_expiry and (not found or next_expiry < found):
                found = next_expiry
        return found

    def take(self, seqs: range, now: int) -> list[int]:
        """Return the sequence numbers in `seqs` of the unacknowledged messages that have expired.

        A message is reported only once, unless its expiry time is set again.
        """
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
        """Yield the sequence number and expiry time of each unacknowledged entry in `seqs` that has one.

        Entries that `take` has already reported as expired are left out, unless `taken_too` is true.
        """
        times, base, start, stop = self._times.locate(seqs)
        stored = range(base + start, base + min(stop, len(times)))
        taken = bytes(len(stored)) if taken_too else self._taken.read(stored)
        entries = zip(stored, times[start:stop], self._state.read(stored), taken, strict=True)
        return ((seq, expiry) for seq, expiry, state, is_taken in entries if expiry and state == HELD and not is_taken)


def _block_seqs(block: int) -> range:
    return range(block * BLOCK, (block + 1) * BLOCK)


def _blocks(seqs: range) -> Iterator[tuple[int, range]]:
    """Split a range of sequence numbers into blocks, and yield each block's number with its part of the range."""
    for block in range(seqs.start // BLOCK, (seqs.stop - 1) // BLOCK + 1):
        yield block, range(max(seqs.start, block * BLOCK), min(seqs.stop, (block + 1) * BLOCK))
