"""The format of the Redis rows in which a `RedisTable` stores batches of samples (published messages).

A row holds either one batch, or several batches that are compressed into a block.

| Row     | Key                                        | Time | Value                   |
|---------|--------------------------------------------|------|-------------------------|
| a batch | `LAST:SAMPLES:BYTES`                       | LAST | defined by the service  |
| a block | `LAST:SAMPLES:BYTES:packed:BATCHES:STORED` | LAST | see `blocks`            |

LAST is the position (sequence number) of the row's last sample, and the rows are sorted by it. SAMPLES is the number of
samples, and BYTES is the size of their payloads. BATCHES is the number of batches in a block, and STORED is the block's
compressed size.

Inside a block, each batch is stored as SAMPLES (4 bytes), BYTES (4 bytes) and its value, with LAST as its time.
"""

import struct
from collections.abc import Sequence
from typing import NamedTuple

from forebay.spill import blocks
from forebay.spill.errors import SpillAnswerError
from forebay.spill.redis_table import ROW_OVERHEAD

UNORDERED = 1
"""The fixed sort value for those rows of a Redis `RedisTable` that need no order.

Examples are the rows for state and for retained samples. A `RedisTable` calls a row's sort value its time. Rows of
message batches are sorted by the sequence number of their last message instead.
"""
REMEDY = "run the release that wrote it, or delete it"
BATCH_OVERHEAD = 185
"""Approximate bytes of Redis memory that a stored message batch takes in addition to its messages.

Measurements with a typical URI gave 155 to 225 bytes.
"""
SAMPLE_OVERHEAD = 3
_PACKED = b":packed:"
_HEADER = struct.Struct("<II")


class BlockKey(NamedTuple):
    """The key of a compressed block of message batches. It gives their totals, so the block need not be read."""

    last: int
    samples: int
    nbytes: int
    batches: int
    stored: int

    @property
    def memory(self) -> int:
        """Approximate bytes of Redis memory that this compressed block takes."""
        return ROW_OVERHEAD + blocks.allocated(self.stored)

    @property
    def unpacked_memory(self) -> int:
        """Approximate bytes of Redis memory that the block's message batches took before compression."""
        return batch_memory(self.batches, self.samples, self.nbytes)

    def encode(self) -> bytes:
        """Return the key under which Redis stores this compressed block of message batches."""
        return b"%d:%d:%d:packed:%d:%d" % self


class BatchKey(NamedTuple):
    """The Redis key of a stored batch of messages, in parsed form.

    It has the sequence number of the batch's last message, the number of messages and their size. These are thus known
    without reading the batch.
    """

    last: int
    samples: int
    nbytes: int
    """Total size in bytes of the payloads of the batch's messages."""
    block: BlockKey | None = None
    """The key of the compressed block that contains the batch, or None if the batch is not in a block."""

    @property
    def memory(self) -> int:
        """Approximate bytes of Redis memory that deleting this message batch frees.

        If the batch is part of a compressed block, this is 0 except for the block's last batch, whose deletion frees
        the whole block.
        """
        if self.block is None:
            return batch_memory(1, self.samples, self.nbytes)
        return self.block.memory if self.last == self.block.last else 0

    def encode(self) -> bytes:
        """Return the key under which Redis stores this message batch, or the block that contains it."""
        return self.block.encode() if self.block else b"%d:%d:%d" % self[:3]

    @classmethod
    def decode(cls, key: bytes) -> BatchKey:
        """Parse the key of a Redis row that holds a message batch or a compressed block of batches.

        For a block, the result has the totals of all its batches. Raises `SpillAnswerError`.
        """
        try:
            if _PACKED in key:
                block = BlockKey(*map(int, key.replace(_PACKED, b":").split(b":")))
                return cls(block.last, block.samples, block.nbytes, block)
            last, samples, nbytes = key.split(b":")
            return cls(int(last), int(samples), int(nbytes))
        except ValueError, TypeError:
            raise SpillAnswerError(f"the stored key {key[:64]!r} is damaged: {REMEDY}") from None

    def after(self, position: int) -> int:
        """Return how many of the batch's messages have a sequence number greater than `position`."""
        return max(0, min(self.samples, self.last - position))


def batch_memory(batches: int, samples: int, nbytes: int) -> int:
    """Return the approximate bytes of Redis memory that message batches take before they are compressed into blocks."""
    return batches * BATCH_OVERHEAD + samples * SAMPLE_OVERHEAD + nbytes


def pack(keys: Sequence[BatchKey], values: Sequence[bytes]) -> tuple[BlockKey, bytes]:
    """Compress consecutive message batches into one block, and return the row that replaces them."""
    entries = [_HEADER.pack(key.samples, key.nbytes) + value for key, value in zip(keys, values, strict=True)]
    data = blocks.encode(blocks.Block(1, [key.last for key in keys], entries), _HEADER.size)
    samples = sum(key.samples for key in keys)
    nbytes = sum(key.nbytes for key in keys)
    return BlockKey(keys[-1].last, samples, nbytes, len(keys), len(data)), data


def unpack(key: BlockKey, data: bytes) -> dict[BatchKey, bytes]:
    """Return the message batches of a compressed block in order, with their values. Raises `SpillAnswerError`."""
    block = blocks.decode(b"%d-%d" % (key.last, key.batches), data)
    batches = {}
    for last, entry in zip(block.times, block.entries, strict=True):
        samples, nbytes = _HEADER.unpack_from(entry)
        batches[BatchKey(last, samples, nbytes, key)] = entry[_HEADER.size :]
    return batches
