"""Lists which messages a replica holds, so that a mirror can catch up or be checked against the primary.

It reads nothing from disk.
"""

import struct
from collections.abc import Iterable, Mapping, Sized
from hashlib import blake2b

from forebay.msgstore.wal.logged_index import LoggedIndex
from forebay.pb.store.v1 import mirror_pb2 as pb
from forebay.store.backing.ranges import Ranges
from forebay.store.replication.primary.changes import all_marks

ALL = range((1 << 63) - 1)
"""A range that includes every sequence number."""


def of_level(index: LoggedIndex) -> pb.LevelInventory:
    """Summarize one priority level of a queue, so that replicas can compare their data.

    The summary has the sequence numbers of the persistent messages, and a hash of the queue's named counters.
    """
    return _describe(index.persistent_ranges(ALL), marks_digest(index.marks()))


def of_window(index: LoggedIndex | None, window: pb.LevelWindow) -> pb.LevelInventory:
    """List the persistent messages that one priority level of a queue has in a range of sequence numbers.

    `window` gives the range. If `index` is None, the level does not exist and is reported as empty.
    """
    if index is None:
        return _describe((), values_digest({}))
    held = index.persistent_ranges(range(window.start, window.stop))
    return _describe(held, values_digest(marks_of(index, window)))


def marks_of(index: LoggedIndex, window: pb.LevelWindow) -> dict[bytes, int]:
    """Return the named counters of a queue that must be compared between replicas along with `window`.

    A queue is compared in slices (windows). Its counters belong to the first slice, so the result is empty for the
    others.
    """
    return {} if window.level or window.start else index.marks()


def _describe(held: Iterable[range], digest: bytes) -> pb.LevelInventory:
    bounds = [bound for seqs in held for bound in (seqs.start, seqs.stop)]
    return pb.LevelInventory(bounds=bounds, marks_digest=digest)


def held_in(level: pb.LevelInventory) -> Ranges:
    """Return the sequence numbers listed in a replica's description of one priority level."""
    return list(map(range, level.bounds[::2], level.bounds[1::2], strict=False))


def marks_digest(marks: Mapping[bytes, int]) -> bytes:
    """Return a hash of a queue's named counters (marks), for comparing replicas.

    The hash includes their order, because the order decides which counters are evicted first.
    """
    return _digest(all_marks("", 0, marks).SerializeToString())


def values_digest(marks: Mapping[bytes, int]) -> bytes:
    """Return a hash of a queue's named counters that does not depend on their order.

    The order can differ between equal replicas, because a mirror that catches up receives the latest counter updates
    twice.
    """
    names = sorted(marks)
    return _digest(struct.pack(f"<{len(names)}Q", *map(marks.__getitem__, names)) + b"\0".join(names))


def outline(queues: Mapping[str, Sized], catalog: bytes) -> pb.ReplicaOutline:
    """Return digests of a replica's list of queues and of its data catalog, for comparing replicas.

    `queues` has the priority levels of each queue, by UID.
    """
    listed = "".join(f"{uid}/{len(queues[uid])}/" for uid in sorted(queues))
    return pb.ReplicaOutline(queues_digest=_digest(listed.encode()), catalog_digest=_digest(catalog))


def _digest(data: bytes) -> bytes:
    return blake2b(data, digest_size=16).digest()
