"""Estimates the memory that a spool takes in Redis. The documented ACL does not allow MEMORY USAGE."""

from typing import NamedTuple

from forebay.spill.spool.metadata import SpoolMetadata

ENTRY_OVERHEAD = 14
"""Bytes that a stream adds to each entry, for its ID and its lengths."""
NODE_BYTES = 4096
"""A stream grows by nodes of this size. Redis allocates the last one in full, however little it holds."""
STREAM_OVERHEAD = 250
MIN_STREAM_MEMORY = NODE_BYTES + STREAM_OVERHEAD


def stream_memory(length: int, nbytes: int) -> int:
    """Return the approximate memory of a stream with `length` entries or blocks that have `nbytes` in all."""
    if length <= 0:
        return 0
    size = nbytes + length * ENTRY_OVERHEAD
    if size < length * NODE_BYTES:  # Larger entries each get a node of their own size.
        size += -size % NODE_BYTES
    return size + STREAM_OVERHEAD


def spool_memory(metadata: SpoolMetadata) -> int:
    """Return the approximate bytes of all streams. Those that are packed count with the size of their blocks."""
    segments = sum(stream_memory(each.length, each.stored_bytes) for each in metadata.segments())
    return segments + stream_memory(metadata.dead.entries, metadata.dead.bytes)


class PackingState(NamedTuple):
    """What packing can do, and has done, for the memory of a backlog."""

    packable: int
    """Memory of the entries that a compaction could pack."""
    saved: int
    """Additional memory that the packed entries would take unpacked."""


def spool_packing_state(metadata: SpoolMetadata) -> PackingState:
    """Return the approximate effect of packing on a spool."""
    unpacked = sum(stream_memory(each.entries, each.bytes) for each in metadata.packable)
    packed = [each for each in metadata.segments() if each.packing]
    saved = sum(
        stream_memory(each.entries, each.bytes) - stream_memory(each.length, each.stored_bytes) for each in packed
    )
    # The blocks need a stream too.
    return PackingState(max(0, unpacked - MIN_STREAM_MEMORY), max(0, saved))
