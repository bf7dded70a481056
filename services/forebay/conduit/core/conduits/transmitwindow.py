"""The transmit window: a ring buffer of the samples that are sent but not yet acknowledged."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Sequence


class TransmitWindow:
    """Encoded samples, addressed by sequence number.

    The ring stores no lengths. An index holds the start of each sample, including the next one to be written, so a
    sample ends where its successor starts. Numbers and positions are unwrapped. Only the sender advances `next` and
    `end`, and only acknowledgements advance `base` and `start`. Each side may read the other's fields without a lock,
    because a concurrent acknowledgement can only add free space.
    """

    __slots__ = ("_index", "_nbytes", "_resume_below", "_ring", "_samples", "base", "draining", "end", "next", "start")

    def __init__(self, nbytes: int, samples: int, first: int, drain_to: float = 0.0) -> None:
        """`first` is the sequence number of the first sample."""
        self.base = first
        """First unacknowledged sequence number."""
        self.next = first
        """Sequence number of the next sample to be written."""
        self.start = 0
        self.end = 0
        self.draining = False
        """Whether the window filled up and accepts nothing until it has drained."""
        self._nbytes = nbytes
        self._samples = samples
        self._resume_below = int(nbytes * drain_to)
        self._index = [0] * (samples + 1)
        # Allocated on first use: most peers never get a sample on their unicast conduit.
        self._ring = bytearray()

    @property
    def unacknowledged(self) -> int:
        """Number of unacknowledged samples."""
        return self.next - self.base

    @property
    def used(self) -> int:
        """Number of unacknowledged bytes."""
        return self.end - self.start

    @property
    def free_samples(self) -> int:
        """Number of samples that may be added; 0 while draining."""
        return 0 if self._drains() else self._samples - self.unacknowledged

    @property
    def free_bytes(self) -> int:
        """Number of bytes that may be added; 0 while draining."""
        return 0 if self._drains() else self._nbytes - self.used

    def append(self, samples: Sequence[bytes]) -> None:
        """Add samples. The caller must have checked that they fit."""
        if not self._ring:
            self._ring = bytearray(self._nbytes)
        index, slots, number, end = self._index, self._samples + 1, self.next, self.end
        index[number % slots] = end
        for sample in samples:
            number += 1
            end += len(sample)
            index[number % slots] = end
        self._copy(b"".join(samples))
        self.end, self.next = end, number

    def release(self, number: int) -> None:
        """Discard the samples before `number`, which must be between `base` and `next`."""
        start = self._index[number % (self._samples + 1)]
        # In this order, a concurrent sender sees too little free space rather than too much.
        self.start = start
        self.base = number

    def samples(self, first: int, stop: int) -> bytes:
        """Return the encoded samples from `first` up to but excluding `stop`, both within the window."""
        slots = self._samples + 1
        return self._slice(self._index[first % slots], self._index[stop % slots])

    def _drains(self) -> bool:
        if self.draining and self.used <= self._resume_below:
            self.draining = False
        return self.draining

    def _copy(self, data: bytes) -> None:
        at = self.end % self._nbytes
        space = self._nbytes - at
        self._ring[at : at + len(data[:space])] = data[:space]
        if len(data) > space:
            self._ring[: len(data) - space] = data[space:]

    def _slice(self, first: int, stop: int) -> bytes:
        at, length = first % self._nbytes, stop - first
        chunk = bytes(self._ring[at : at + length])
        return chunk if len(chunk) == length else chunk + bytes(self._ring[: length - len(chunk)])
