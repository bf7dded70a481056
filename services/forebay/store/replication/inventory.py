"""Describes what a replica holds, for a catch-up or a comparison. It uses only what the indexes have in memory."""

import struct
from collections.abc import Iterable, Mapping, Sized
from hashlib import blake2b

from forebay.msgstore.wal.logged_index import LoggedIndex
from forebay.pb.store.v1 import mirror_pb2 as pb
from forebay.store.backing.ranges import Ranges
from forebay.store.replication.primary.changes import all_marks

ALL = range((1 << 63) - 1)
"""Includes every sequence number."""


def of_level(index: LoggedIndex) -> pb.LevelInventory:
    """Describe a priority level."""
    return _describe(index.persistent_ranges(ALL), marks_digest(index.marks()))


def of_window(index: LoggedIndex | None, window: pb.LevelWindow) -> pb.LevelInventory:
    """Describe a part of a priority level. A missing level is like an empty one."""
    if index is None:
        return _describe((), values_digest({}))
    held = index.persistent_ranges(range(window.start, window.stop))
    return _describe(held, values_digest(marks_of(index, window)))


def marks_of(index: LoggedIndex, window: pb.LevelWindow) -> dict[bytes, int]:
    """Return the marks of a queue for its first window, and none for the others."""
    return {} if window.level or window.start else index.marks()


def _describe(held: Iterable[range], digest: bytes) -> pb.LevelInventory:
    bounds = [bound for seqs in held for bound in (seqs.start, seqs.stop)]
    return pb.LevelInventory(bounds=bounds, marks_digest=digest)


def held_in(level: pb.LevelInventory) -> Ranges:
    """Return the sequence numbers in an inventory."""
    return list(map(range, level.bounds[::2], level.bounds[1::2]))


def marks_digest(marks: Mapping[bytes, int]) -> bytes:
    """Return a digest of marks and their order, which decides which of them are evicted first."""
    return _digest(all_marks("", 0, marks).SerializeToString())


def values_digest(marks: Mapping[bytes, int]) -> bytes:
    """Return a digest of marks in any order. A mirror that catches up gets the latest twice, which can reorder them."""
    names = sorted(marks)
    return _digest(struct.pack(f"<{len(names)}Q", *map(marks.__getitem__, names)) + b"\0".join(names))


def outline(queues: Mapping[str, Sized], catalog: bytes) -> pb.ReplicaOutline:
    """Describe a replica apart from the contents of its queues, given their priority levels."""
    listed = "".join(f"{uid}/{len(queues[uid])}/" for uid in sorted(queues))
    return pb.ReplicaOutline(queues_digest=_digest(listed.encode()), catalog_digest=_digest(catalog))


def _digest(data: bytes) -> bytes:
    return blake2b(data, digest_size=16).digest()
