"""Estimates how much Redis memory a queue takes.

It cannot be measured with MEMORY USAGE, because the documented ACL for the Redis user does not allow that command.
"""

from typing import NamedTuple

from forebay.spill.spool.metadata import SpoolMetadata

ENTRY_OVERHEAD = 14
"""Bytes that a stream adds to each entry, for its ID and its lengths."""
NODE_BYTES = 4096
"""The size in bytes of the nodes in which Redis stores a stream's entries.

The last node takes this much memory even if it is nearly empty.
"""
STREAM_OVERHEAD = 250
MIN_STREAM_MEMORY = NODE_BYTES + STREAM_OVERHEAD


def stream_memory(length: int, nbytes: int) -> int:
    """Return the approximate bytes of Redis memory that a stream takes.

    `length` is its number of entries or compressed blocks, and `nbytes` is their total size.
    """
    if length <= 0:
        return 0
    size = nbytes + length * ENTRY_OVERHEAD
    if size < length * NODE_BYTES:  # Larger entries each get a node of their own size.
        size += -size % NODE_BYTES
    return size + STREAM_OVERHEAD


def spool_memory(metadata: SpoolMetadata) -> int:
    """Return the approximate bytes of Redis memory that a queue's entries and dead letters take.

    Compressed streams count with their compressed size. Entries that a compaction has dropped are not counted.
    """
    segments = sum(stream_memory(segment.length, segment.stored_bytes) for segment in metadata.segments())
    return segments + stream_memory(metadata.dead.entries, metadata.dead.bytes)


class PackingState(NamedTuple):
    """How much of a backlog's memory can still be compressed into blocks, and how much compression has saved."""

    packable: int
    """Bytes of memory taken by the entries that a compaction could compress."""
    saved: int
    """Additional bytes of memory that the compressed entries would take without compression."""


def spool_packing_state(metadata: SpoolMetadata) -> PackingState:
    """Return roughly how much of a Redis queue can still be compressed, and how much compression has saved."""
    unpacked = sum(stream_memory(segment.entries, segment.bytes) for segment in metadata.packable)
    packed = [segment for segment in metadata.segments() if segment.packing]
    saved = sum(
        stream_memory(segment.entries, segment.bytes) - stream_memory(segment.length, segment.stored_bytes)
        for segment in packed
    )
    # The blocks need a stream too.
    return PackingState(max(0, unpacked - MIN_STREAM_MEMORY), max(0, saved))
