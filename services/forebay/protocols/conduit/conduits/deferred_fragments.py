"""Fragments that are encoded only when they are sent: together over TCP, and one by one otherwise.

A message cannot be split once it has a sequence number. So each fragment keeps a number of its own and the size that
suits UDP, to which the session may still move.
"""

from __future__ import annotations

from dataclasses import dataclass

from forebay.protocols.conduit.wire.encoder import encode
from forebay.protocols.conduit.wire.messages import Data, Fragment, FragmentRun, WriteData


@dataclass(slots=True)
class DeferredFragment:
    """Takes the place of any of a sample's fragments in the transmit window. Sequence numbers are unwrapped."""

    sample: Data | WriteData
    numbers: range
    """Those of all fragments of the sample."""
    mask: int
    chunk_size: int
    size: int
    """Upper bound on the encoded size."""

    def __len__(self) -> int:
        return self.size

    def encode(self, first: int, stop: int, *, ask: bool = False) -> bytes:
        """Return one message for the fragments from `first` up to `stop`. `ask` requests an acknowledgement."""
        start, size = self.numbers.start, self.chunk_size
        payload = self.sample.payload[(first - start) * size : (stop - start) * size]
        chunks = self.sample._replace(s=ask or self.sample.s, number=first & self.mask, payload=payload)
        base, total = start & self.mask, len(self.numbers)
        out = bytearray()
        encode(out, FragmentRun(base, total, size, chunks) if stop - first > 1 else Fragment(base, total, chunks))
        return bytes(out)


class DeferredSeries:
    """Hands out the deferred fragments of one sample. `overhead` is the most that their headers add to each."""

    def __init__(self, sample: Data | WriteData, chunk_size: int, overhead: int, first: int, mask: int) -> None:
        if type(sample.payload) is not bytes:  # The caller may change its buffer once the write has returned.
            sample = sample._replace(payload=bytes(sample.payload))
        full, rest = divmod(len(sample.payload) - 1, chunk_size)
        self.count = self.left = full + 1
        numbers = range(first, first + self.count)
        self._full = DeferredFragment(sample, numbers, mask, chunk_size, chunk_size + overhead)
        self._last = DeferredFragment(sample, numbers, mask, chunk_size, rest + 1 + overhead)

    def take(self, count: int, nbytes: int) -> list[DeferredFragment]:
        """Return the next fragments, at most `count` of them and `nbytes` in total."""
        taken = [self._full] * min(count, self.left, nbytes // self._full.size)
        self.left -= len(taken)
        if not self.left:
            taken[-1] = self._last
        return taken
