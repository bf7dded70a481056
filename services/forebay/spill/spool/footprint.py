"""Estimates the memory that a spool takes in Redis. The documented ACL does not allow MEMORY USAGE."""

from typing import NamedTuple

from forebay.spill.spool.metadata import SpoolMetadata

ENTRY_OVERHEAD = 14
"""Bytes that a stream adds to each entry, for its ID and its lengths."""


def spool_memory(metadata: SpoolMetadata) -> int:
    """Return the approximate bytes of all streams. Those that are packed count with the size of their blocks."""
    segments = sum(each.stored_bytes + each.length * ENTRY_OVERHEAD for each in metadata.segments())
    return segments + metadata.dead.bytes + metadata.dead.entries * ENTRY_OVERHEAD


class PackingState(NamedTuple):
    """What packing can do, and has done, for the memory of a backlog."""

    packable: int
    """Memory of the entries that a compaction could pack."""
    saved: int
    """Additional memory that the packed entries would take unpacked."""


def spool_packing_state(metadata: SpoolMetadata) -> PackingState:
    """Return the approximate effect of packing on a spool."""
    unpacked = [each for each in metadata.segments() if not each.packing]
    packed = [each for each in metadata.segments() if each.packing]
    packable_share = metadata.packable_bytes / max(1, sum(each.bytes for each in unpacked))
    packable = packable_share * sum(each.bytes + each.entries * ENTRY_OVERHEAD for each in unpacked)
    saved = sum(each.bytes + each.entries * ENTRY_OVERHEAD - each.stored_bytes for each in packed)
    return PackingState(round(packable), max(0, saved))
