"""The format of feed log segments, which hold one record per accepted article.

    log/<number>.log = header | record frames in order of seq
    record           = seq (8) | arrival, ms (8) | size (4) | lengths of the next three (1 each)
                       | message ID | first group | bitmap of the peers chosen at acceptance, little-endian

Segment N starts at sequence number N * 16,384. Each record stores its own sequence number, so compaction can remove
records without renumbering the rest.
"""

from collections.abc import Iterator, Sequence
from itertools import accumulate
from struct import Struct
from typing import NamedTuple

from forebay.feed_log_format.frames import BODY_OFFSET, Gap, frame_prefix, scan

SEGMENT_BITS = 14
SEGMENT_ENTRIES = 1 << SEGMENT_BITS
SLOT_MASK = SEGMENT_ENTRIES - 1
KIND = b"FBFL"
DIRECTORY = "log"
MAX_GROUP = 255
"""Maximum bytes of a newsgroup name in a record. Longer names are truncated, since they serve only reports."""

_RECORD = Struct(">IQQIBBB")
_BODY = Struct(">QQIBBB")


class LogRecord(NamedTuple):
    """An accepted article to append to the log."""

    message_id: bytes
    """The article's Message-ID with its angle brackets, at most 250 bytes (RFC 3977, section 3.6)."""
    arrival: int
    """Arrival time in milliseconds since the epoch."""
    size: int
    """Size in wire format, in bytes."""
    group: bytes
    """The article's first newsgroup, for reports."""
    peers: int
    """Bitmap in which bit N is set if peer N should receive the article."""


class Entry(NamedTuple):
    """A record read from the log."""

    seq: int
    arrival: int
    size: int
    message_id: bytes
    group: bytes
    peers: bytes
    """Little-endian bitmap of the peers that were chosen when the article was accepted."""


class EncodedRecords(NamedTuple):
    """Article records encoded for appending to the feed log, with the fields that are also kept in memory."""

    data: bytes
    starts: list[int]
    """Offset of each record in `data`."""
    bits: bytes
    """For each record, a bitmap of the peers that should receive its article. Each bitmap has `width` bytes."""
    width: int
    groups: list[bytes]
    sizes: list[int]


def segment_name(number: int) -> str:
    """Return the relative path of a segment file."""
    return f"{DIRECTORY}/{number:010d}.log"


def segment_number(name: str) -> int | None:
    """Parse a segment's base file name. Return None for any other file."""
    stem, dot, suffix = name.partition(".")
    return int(stem) if dot and suffix == "log" and stem.isdigit() else None


def encode(records: Sequence[LogRecord], first_seq: int) -> EncodedRecords:
    """Encode records with consecutive sequence numbers, starting at `first_seq`."""
    width = max(1, (max([record.peers for record in records]).bit_length() + 7) // 8)
    pack, fixed = _RECORD.pack, _BODY.size
    frames: list[bytes] = []
    bits: list[bytes] = []
    for seq, (message_id, arrival, size, group, peers) in enumerate(records, first_seq):
        group = group[:MAX_GROUP]
        bitmap = peers.to_bytes(width, "little")
        rest = message_id + group + bitmap
        checked = pack(fixed + len(rest), seq, arrival, size, len(message_id), len(group), width) + rest
        frames.append(frame_prefix(checked) + checked)
        bits.append(bitmap)
    *starts, _ = accumulate(map(len, frames), initial=0)
    groups, sizes = [record.group for record in records], [record.size for record in records]
    return EncodedRecords(b"".join(frames), starts, b"".join(bits), width, groups, sizes)


def entries(data: bytes, gaps: list[Gap], start: int) -> Iterator[tuple[int, int, Entry]]:
    """Yield (start, end, entry) for each valid record from offset `start`, and append damage to `gaps`."""
    for begin, end in scan(data, gaps, start):
        body = begin + BODY_OFFSET
        seq, arrival, size, id_length, group_length, _ = _BODY.unpack_from(data, body)
        id_at = body + _BODY.size
        group_at = id_at + id_length
        peers_at = group_at + group_length
        yield begin, end, Entry(seq, arrival, size, data[id_at:group_at], data[group_at:peers_at], data[peers_at:end])
