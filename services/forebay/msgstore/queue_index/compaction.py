"""Segment compaction: copy the unacknowledged entries of a segment file to a new one, which then replaces it."""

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
    """The entries of a segment file that are still held."""

    saved: list[tuple[int, int]]
    """The sequence number and file offset of each."""
    deliveries: list[tuple[range, int]]


class SegmentCopy(NamedTuple):
    """A verified, durable copy that has not replaced its original yet."""

    name: str
    size: int
    seqs: "array[int]"
    offsets: "array[int]"
    """The new offset of each of those survivors."""


def copy_segment(files: IndexDirectory, health: DiskHealth, number: int, survivors: Survivors) -> SegmentCopy | None:
    """Copy a segment's survivors, or return None if one is unreadable. After an error no copy is left."""
    copy = None
    target = files.create(Kind.SEGMENT, number, UNFINISHED)
    try:
        _copy(files, number, survivors, target)
        health.sync(target)
        scanner = Scanner(target, files.codec)
        found = [(each.stamp, each.offset) for block in scanner.blocks() for each in block if each.kind == PUBLISH]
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
