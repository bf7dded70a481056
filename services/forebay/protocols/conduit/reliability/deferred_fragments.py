"""Fragments of a large sample that are encoded only when they are sent, to suit the current transport.

Over TCP, several fragments are combined into one message. Over UDP, each fragment is a message of its own.

Simply using larger fragments for TCP would not work. The session may move to UDP before they are acknowledged, and a
fragment cannot be split once it has a sequence number. So every fragment is small enough for UDP and has its own
sequence number.
"""

from dataclasses import dataclass

from forebay.protocols.conduit.wire.encoder import encode
from forebay.protocols.conduit.wire.messages import Data, Fragment, FragmentRun, WriteData


@dataclass(slots=True)
class DeferredFragment:
    """A placeholder that stands for a fragment of a large sample in the transmit window.

    The fragment is encoded only when it is sent. One placeholder object can stand for several fragments of its sample.
    """

    sample: Data | WriteData
    numbers: range
    """The sequence numbers of all fragments of the sample. Unlike those on the wire, they do not wrap around."""
    mask: int
    chunk_size: int
    size: int
    """Upper bound on the encoded size."""

    def __len__(self) -> int:
        return self.size

    def encode(self, first: int, stop: int, *, ask: bool = False) -> bytes:
        """Encode the fragments with the sequence numbers from `first` up to `stop` as one message.

        If `ask` is true, the message requests an acknowledgement.
        """
        start, size = self.numbers.start, self.chunk_size
        payload = self.sample.payload[(first - start) * size : (stop - start) * size]
        chunks = self.sample._replace(s=ask or self.sample.s, number=first & self.mask, payload=payload)
        base, total = start & self.mask, len(self.numbers)
        out = bytearray()
        encode(out, FragmentRun(base, total, size, chunks) if stop - first > 1 else Fragment(base, total, chunks))
        return bytes(out)


class DeferredSeries:
    """Splits one sample into placeholder fragments, which are encoded only when they are sent.

    `overhead` is the maximum size in bytes of a fragment's headers.
    """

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
