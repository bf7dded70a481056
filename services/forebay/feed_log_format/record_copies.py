"""The format of the redundant copies of new feed log records, which protect against a power loss.

The feed log has one record for each accepted article. A copy of each commit's records is written to the message store
together with the articles' bodies, so that the commit needs only one sync. After a power loss, the copies restore the
records that the log lost. Numbers in parentheses are sizes in bytes:

    copy   = a record of the message store
             ID:   "FBFLCOPY" | tag (6) | slot of its first log record (2)
             body: offset in the segment (4) | the record frames of one commit
    marker = <GUARD>/<segment number>-<tag in hex>.marker, made of frames; body = number of a message file (8)

The tag is a random ID, and a copy is valid only while a marker file with the same tag exists. The last entry of the
marker file names a message file. Every record that the log segment may lack has a copy in that file or in a later one.
"""

import os
import re
from collections.abc import Callable, Container, Iterable, Sequence
from struct import Struct
from typing import NamedTuple, Self

from forebay.feed_log_format.frames import BODY_OFFSET, frame, scan
from forebay.feed_log_format.log_segment import DIRECTORY, SEGMENT_ENTRIES, entries
from forebay.feed_log_format.message_key import message_key

GUARD = f"{DIRECTORY}/start-and-stop-a-release-after-0.8-first.new"
"""Directory that holds the marker file, which says which redundant copies of log records are valid.

Recovery needs the marker after a power loss, and so the name is part of the stored format. Backups omit `*.new`.
"""
ID_PREFIX = b"FBFLCOPY"

_NUMBER = Struct(">Q")
_OFFSET = Struct(">I")
_SLOT = Struct(">H")
_TAG_BYTES = 6
_MARKER_NAME = re.compile(r"(\d{10})-([0-9a-f]{12})\.marker")

FindStored = Callable[[Sequence[bytes]], Container[bytes]]
"""A function that returns which of the given message keys have a stored body."""


class Marker(NamedTuple):
    """A file whose random tag identifies which redundant copies of a log segment's records are valid.

    The copies are kept in the message store, for recovery after a power loss.
    """

    segment: int
    tag: bytes
    """Random ID that distinguishes valid record copies from stale ones on disk.

    Sequence numbers cannot do this, because they are reused after a refusal or the loss of a segment.
    """

    @classmethod
    def new(cls, segment: int) -> Self:
        """Create a marker with a new random tag for a log segment.

        The message store keeps redundant copies of the segment's log records under this tag. Copies with an earlier tag
        are no longer valid.
        """
        return cls(segment, os.urandom(_TAG_BYTES))

    @property
    def name(self) -> str:
        """Relative path of the marker file."""
        return f"{GUARD}/{self.segment:010d}-{self.tag.hex()}.marker"

    def copy_id(self, first_slot: int) -> bytes:
        """Return the message store ID for a redundant copy of log records that begins at segment index `first_slot`."""
        return ID_PREFIX + self.tag + _SLOT.pack(first_slot)

    def copy_ids(self) -> list[bytes]:
        """Return all possible message store IDs for the redundant copies of this segment's log records.

        There is one ID for each index in the segment, and each ID depends on this marker's tag.
        """
        return list(map(self.copy_id, range(SEGMENT_ENTRIES)))


def find_marker(names: Iterable[str]) -> Marker | None:
    """Find the marker file among the file names of the `GUARD` directory, and return it or None.

    The marker says which redundant copies of log records are valid. There is at most one.
    """
    for name in names:
        if match := _MARKER_NAME.fullmatch(name):
            return Marker(int(match[1]), bytes.fromhex(match[2]))
    return None


def marker_frame(message_file: int) -> bytes:
    """Encode a marker file entry that tells recovery where to look for redundant copies of log records.

    Copies in message files with a number below `message_file` are no longer needed.
    """
    return frame(_NUMBER.pack(message_file))


def first_message_file(marker: bytes) -> int:
    """Return the number of the first message store file that may contain log record copies needed for recovery."""
    numbers: list[int] = [_NUMBER.unpack_from(marker, begin + BODY_OFFSET)[0] for begin, _ in scan(marker, [], 0)]
    return max(numbers, default=0)


def encode_copy(offset: int, frames: bytes) -> bytes:
    """Encode a redundant copy of one commit's log records: their offset in the segment, followed by their frames."""
    return _OFFSET.pack(offset) + frames


def completed(segment: bytes, copies: Iterable[bytes], find_stored: FindStored) -> bytes:
    """Restore the records that a log segment lost in a power failure, and return the repaired content.

    The records come from their redundant `copies`. Repeating the repair changes nothing.
    """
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
    """Return a redundant copy of log records, without the records whose articles never reached the disk.

    An interrupted sync can store the copy (`frames`) but not the articles. A record is kept if its article's body is
    stored, or if the log itself (`logged`) has the record.
    """
    known = {entry.seq for _, _, entry in entries(logged, [], 0)}
    records = [
        (frames[begin:end], entry.seq, message_key(entry.message_id)) for begin, end, entry in entries(frames, [], 0)
    ]
    stored = find_stored([key for _, seq, key in records if seq not in known])
    return b"".join(record for record, seq, key in records if seq in known or key in stored)
