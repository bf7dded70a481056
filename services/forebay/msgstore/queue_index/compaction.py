"""Compacts a segment file of a queue index, to free the space of acknowledged messages.

The unacknowledged messages are copied to a new file, which then replaces the old one.
"""

from array import array
from collections.abc import Iterator
from contextlib import suppress
from typing import NamedTuple

from forebay.msgstore.bodies.garbage_collector import yield_gil
from forebay.msgstore.disk import File
from forebay.msgstore.disk_health import DiskHealth
from forebay.msgstore.queue_index.entry_reader import read_entries
from forebay.msgstore.queue_index.files import UNFINISHED, IndexDirectory, Kind
from forebay.msgstore.queue_index.records import PUBLISH, encode_deliver, encode_heads, interleave_bodies
from forebay.msgstore.record import Codec
from forebay.msgstore.scan import Scanner

WRITE_BYTES = 1 << 20


class Survivors(NamedTuple):
    """The unacknowledged entries of a segment file, which a compaction copies."""

    saved: list[tuple[int, int]]
    """The sequence number of each unacknowledged message, and its offset in the segment file to compact."""
    deliveries: list[tuple[range, int]]


class SegmentCopy(NamedTuple):
    """The compacted copy of a segment file. It has been verified and synced, but has not replaced the original yet."""

    name: str
    size: int
    seqs: array[int]
    offsets: array[int]
    """The offset in the new file of each entry in `seqs`."""


def copy_segment(files: IndexDirectory, health: DiskHealth, number: int, survivors: Survivors) -> SegmentCopy | None:
    """Copy a segment's unacknowledged entries to a new file, or return None if one is unreadable.

    After an error no copy is left.
    """
    copy = None
    target = files.create(Kind.SEGMENT, number, UNFINISHED)
    try:
        _copy(files, number, survivors, target)
        health.sync(target)
        scanner = Scanner(target, files.codec)
        found = [(item.stamp, item.offset) for block in scanner.blocks() for item in block if item.kind == PUBLISH]
        if not scanner.damages and [seq for seq, _ in found] == [seq for seq, _ in survivors.saved]:
            seqs = array("Q", [seq for seq, _ in found])
            offsets = array("I", [offset for _, offset in found])
            copy = SegmentCopy(target.name, target.size(), seqs, offsets)
    finally:
        target.close()
        if copy is None:
            with suppress(OSError):
                files.disk.unlink(target.name)
    return copy


def _copy(files: IndexDirectory, number: int, survivors: Survivors, target: File) -> None:
    try:
        source = files.disk.open(files.name(Kind.SEGMENT, number))
    except FileNotFoundError:
        return
    try:
        pending = bytearray()
        for records in _records(source, files.codec, survivors):
            pending += records
            if len(pending) >= WRITE_BYTES:
                target.append([pending])
                pending = bytearray()
                yield_gil()
        if pending:
            target.append([pending])
    finally:
        source.close()


def _records(source: File, codec: Codec, survivors: Survivors) -> Iterator[bytes]:
    for first, ids, sizes, expiries, bodies, persistent, _ in read_entries(source, codec, survivors.saved):
        heads = encode_heads(codec, first, ids, sizes, expiries, bodies, persistent=persistent)
        yield b"".join(interleave_bodies(heads, bodies))
    for seqs, times in survivors.deliveries:
        yield encode_deliver(codec, seqs, times)
