"""The format of the copies of new log records, which share the write and the sync of their articles' bodies.

    copy   = a record of the message store
             ID:   "FBFLCOPY" | tag (6) | slot of its first log record (2)
             body: offset in the segment (4) | the record frames of one commit
    marker = <GUARD>/<segment number>-<tag in hex>.marker, made of frames; body = number of a message file (8)

A copy is valid only while the marker with its tag exists. All that the segment may lack is then in the last message
file that the marker names, or in later ones.
"""

import os
import re
from collections.abc import Callable, Container, Iterable, Sequence
from struct import Struct
from typing import NamedTuple, Self

from forebay.feed_log.frames import BODY_OFFSET, frame, scan
from forebay.feed_log.log_segment import DIRECTORY, SEGMENT_ENTRIES, entries
from forebay.feed_log.message_key import message_key

GUARD = f"{DIRECTORY}/start-and-stop-a-release-after-0.8-first.new"
"""The directory of the marker. Releases up to 0.8 know no copies, and begin their recovery by unlinking `log/*.new`.
That fails for a directory, so they stop with its name before they change any data. Backups omit `*.new`."""
ID_PREFIX = b"FBFLCOPY"

_NUMBER = Struct(">Q")
_OFFSET = Struct(">I")
_SLOT = Struct(">H")
_TAG_BYTES = 6
_MARKER_NAME = re.compile(r"(\d{10})-([0-9a-f]{12})\.marker")

FindStored = Callable[[Sequence[bytes]], Container[bytes]]
"""Returns those of the keys that have a body."""


class Marker(NamedTuple):
    """Identifies the valid copies of a segment."""

    segment: int
    tag: bytes
    """Random, because old copies stay on disk, and sequence numbers recur after a refusal or the loss of a segment."""

    @classmethod
    def new(cls, segment: int) -> Self:
        """Return a marker to which no stored copy belongs."""
        return cls(segment, os.urandom(_TAG_BYTES))

    @property
    def name(self) -> str:
        """The relative path of its file."""
        return f"{GUARD}/{self.segment:010d}-{self.tag.hex()}.marker"

    def copy_id(self, first_slot: int) -> bytes:
        """Return the ID of the copy of the commit that begins at a slot."""
        return ID_PREFIX + self.tag + _SLOT.pack(first_slot)

    def copy_ids(self) -> list[bytes]:
        """Return all IDs that its copies can have."""
        return list(map(self.copy_id, range(SEGMENT_ENTRIES)))


def find_marker(names: Iterable[str]) -> Marker | None:
    """Return the marker among the base names in the guard, which has at most one."""
    for name in names:
        if match := _MARKER_NAME.fullmatch(name):
            return Marker(int(match[1]), bytes.fromhex(match[2]))
    return None


def marker_frame(message_file: int) -> bytes:
    """Encode that the copies in earlier message files are no longer needed."""
    return frame(_NUMBER.pack(message_file))


def first_message_file(marker: bytes) -> int:
    """Return the number of the first message file that can have a needed copy."""
    numbers: list[int] = [_NUMBER.unpack_from(marker, begin + BODY_OFFSET)[0] for begin, _ in scan(marker, [], 0)]
    return max(numbers, default=0)


def encode_copy(offset: int, frames: bytes) -> bytes:
    """Encode the body of a copy."""
    return _OFFSET.pack(offset) + frames


def completed(segment: bytes, copies: Iterable[bytes], find_stored: FindStored) -> bytes:
    """Return the content of a segment with the records that a power loss took from it. Idempotent."""
    commits = sorted((_OFFSET.unpack_from(copy)[0], copy[_OFFSET.size :]) for copy in copies)
    if not commits:
        return segment
    last_offset, last_frames = commits[-1]
    end = last_offset + len(last_frames)
    data = bytearray(segment.ljust(end, b"\0"))
    for offset, frames in commits:
        data[offset : offset + len(frames)] = frames
    if len(data) == end:
        data[last_offset:] = _without_torn(last_frames, segment[last_offset:], find_stored)
    return bytes(data)


def _without_torn(frames: bytes, logged: bytes, find_stored: FindStored) -> bytes:
    """Omit the records that have no body and never reached the log: an interrupted sync can keep just the copy."""
    known = {entry.seq for _, _, entry in entries(logged, [], 0)}
    records = [
        (frames[begin:end], each.seq, message_key(each.message_id)) for begin, end, each in entries(frames, [], 0)
    ]
    stored = find_stored([key for _, seq, key in records if seq not in known])
    return b"".join(record for record, seq, key in records if seq in known or key in stored)
