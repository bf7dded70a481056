"""The rows in which a timetable keeps batches of samples, one by one or packed into blocks.

| Row     | Key                                        | Time | Value                   |
|---------|--------------------------------------------|------|-------------------------|
| a batch | `LAST:SAMPLES:BYTES`                       | LAST | defined by the service  |
| a block | `LAST:SAMPLES:BYTES:packed:BATCHES:STORED` | LAST | see `blocks`            |

LAST is the position of the last sample, BYTES the size of the payloads, and STORED that of the block. An entry of a
block is SAMPLES (4) | BYTES (4) | value, and has LAST as its time. Releases before 0.8.0 cannot parse a block's key,
and so refuse the whole table.
"""

import struct
from collections.abc import Sequence
from typing import NamedTuple

from forebay.spill import blocks
from forebay.spill.errors import SpillAnswerError
from forebay.spill.timetable import ROW_OVERHEAD

UNORDERED = 1
"""The time of rows that have no position."""
REMEDY = "run the release that wrote it, or delete it"
BATCH_OVERHEAD = 185
"""Bytes of a batch's row besides its samples, with a peer ID and a typical URI: measured are 155 to 225."""
SAMPLE_OVERHEAD = 3
_PACKED = b":packed:"
_HEADER = struct.Struct("<II")


class BlockKey(NamedTuple):
    """The key of a block, which gives the totals of its batches without reading it."""

    last: int
    samples: int
    nbytes: int
    batches: int
    stored: int

    @property
    def memory(self) -> int:
        """Approximate bytes of Redis' memory that the row takes."""
        return ROW_OVERHEAD + blocks.allocated(self.stored)

    @property
    def unpacked_memory(self) -> int:
        """The memory that its batches took."""
        return batch_memory(self.batches, self.samples, self.nbytes)

    def encode(self) -> bytes:
        """Return the row's key."""
        return b"%d:%d:%d:packed:%d:%d" % self


class BatchKey(NamedTuple):
    """The key of a stored batch, which gives its position and size without reading it."""

    last: int
    samples: int
    nbytes: int
    """Total size of the payloads."""
    block: BlockKey | None = None
    """The block that has the batch, if it is packed."""

    @property
    def memory(self) -> int:
        """Approximate bytes that Redis frees when the batch is deleted. A block is deleted with its last batch."""
        if self.block is None:
            return batch_memory(1, self.samples, self.nbytes)
        return self.block.memory if self.last == self.block.last else 0

    def encode(self) -> bytes:
        """Return the key of its row."""
        return self.block.encode() if self.block else b"%d:%d:%d" % self[:3]

    @classmethod
    def decode(cls, key: bytes) -> "BatchKey":
        """Parse a row's key. A block appears as one large batch. Raises `SpillAnswerError`."""
        try:
            if _PACKED in key:
                block = BlockKey(*map(int, key.replace(_PACKED, b":").split(b":")))
                return cls(block.last, block.samples, block.nbytes, block)
            last, samples, nbytes = key.split(b":")
            return cls(int(last), int(samples), int(nbytes))
        except (ValueError, TypeError):
            raise SpillAnswerError(f"the stored key {key[:64]!r} is damaged: {REMEDY}") from None

    def after(self, position: int) -> int:
        """Return how many of the batch's samples follow a position."""
        return max(0, min(self.samples, self.last - position))


def batch_memory(batches: int, samples: int, nbytes: int) -> int:
    """Return the approximate bytes of Redis' memory that batches take before packing."""
    return batches * BATCH_OVERHEAD + samples * SAMPLE_OVERHEAD + nbytes


def pack(keys: Sequence[BatchKey], values: Sequence[bytes]) -> tuple[BlockKey, bytes]:
    """Return the row that replaces consecutive batches."""
    entries = [_HEADER.pack(key.samples, key.nbytes) + value for key, value in zip(keys, values, strict=True)]
    data = blocks.encode(blocks.Block(1, [key.last for key in keys], entries), _HEADER.size)
    samples = sum(key.samples for key in keys)
    nbytes = sum(key.nbytes for key in keys)
    return BlockKey(keys[-1].last, samples, nbytes, len(keys), len(data)), data


def unpack(key: BlockKey, data: bytes) -> dict[BatchKey, bytes]:
    """Return the batches of a block in order, with their values. Raises `SpillAnswerError`."""
    block = blocks.decode(b"%d-%d" % (key.last, key.batches), data)
    batches = {}
    for last, entry in zip(block.times, block.entries, strict=True):
        samples, nbytes = _HEADER.unpack_from(entry)
        batches[BatchKey(last, samples, nbytes, key)] = entry[_HEADER.size :]
    return batches
