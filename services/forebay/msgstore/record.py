"""The on-disk record format, version 1. Integers are big-endian, and checksums are CRC-32C.

    file    head, then records back to back
    head    magic 8 | version 2 | zero 2 | file number 8 | marker 8 | checksum of the preceding fields 4
    record  marker 8 | checksum 4 | version 1 | kind 1 | zero 2 | body length 4 | stamp 8 | ID 16 | body

The marker is chosen at random when a store is created, and starts every record. After damage, scanning resumes at the
next marker. Publishers cannot know it, so a body that imitates records is never mistaken for them. All files of a store
share the marker, which lets garbage collection copy records unchanged.

A record's checksum covers all its other fields, including the marker. In message files, the stamp increases with every
record written and is preserved in copies: of two records with the same ID, the one with the higher stamp is newer.
"""

import os
from collections.abc import Sequence
from struct import Struct
from typing import NamedTuple

from google_crc32c import extend, value

from forebay.msgstore.disk import Buffer
from forebay.msgstore.errors import FormatError

VERSION = 1
MAGIC = b"FOREBAYM"
MARKER_SIZE = 8
ID_SIZE = 16
MAX_BODY = 0xFFFF_FFFF
"""Maximum body size in bytes."""

_FILE = Struct(">8sHHQ8sI")
FILE_HEAD_SIZE = _FILE.size
_TAIL = Struct(">BBxxIQ16s")
RECORD = Struct(">8sIBBxxIQ16s")
"""Binary layout of the header of each record on disk.

Its fields are the random marker that starts every record, the checksum, version, kind, body length, serial number
(stamp) and ID.
"""

MESSAGE = 0
"""Value of the `kind` header field in the records of message files. Queue indexes define their own values."""

HEAD_SIZE = RECORD.size
CHECKSUM_START = MARKER_SIZE + 4
"""Offset within a record of the first byte after the checksum."""

_CRC = Struct(">I")


class FileHead(NamedTuple):
    """The fields of a file header."""

    number: int
    marker: bytes


def new_marker() -> bytes:
    """Return the random bytes that will start every record of a new store."""
    return os.urandom(MARKER_SIZE)


def encode_file_head(head: FileHead, magic: bytes = MAGIC, version: int = VERSION) -> bytes:
    """Encode a file header."""
    start = _FILE.pack(magic, version, 0, head.number, head.marker, 0)[:-4]
    return start + _CRC.pack(value(start))


def decode_file_head(data: bytes, name: str, magic: bytes = MAGIC) -> FileHead | None:
    """Decode a file header, or return None if it is damaged.

    Raises `FormatError` if it is valid but has an unsupported version.
    """
    if len(data) < FILE_HEAD_SIZE:
        return None
    kind, version, _, number, marker, crc = _FILE.unpack_from(data)
    if kind != magic or value(data[: FILE_HEAD_SIZE - 4]) != crc:
        return None
    if version != VERSION:
        raise FormatError(f"{name} has format version {version}, this release reads {VERSION}: upgrade forebay")
    return FileHead(number, marker)


class Codec:
    """Encodes the record headers of one store, which all start with the store's random marker."""

    def __init__(self, marker: bytes) -> None:
        self.marker = marker
        self.start = value(marker)
        """The initial value of every record's checksum.

        It is the CRC of the random bytes (marker) that start each record.
        """

    def head(self, id: bytes, parts: Sequence[Buffer], size: int, stamp: int, kind: int = MESSAGE) -> bytes:
        """Encode the header of a record whose body is the concatenation of `parts`, `size` bytes in total."""
        tail = _TAIL.pack(VERSION, kind, size, stamp, id)
        crc = extend(self.start, tail)
        for part in parts:
            crc = extend(crc, part if type(part) is bytes else bytes(part))
        return self.marker + _CRC.pack(crc) + tail
