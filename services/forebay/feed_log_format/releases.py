"""The format of the ownership journal, which records the articles that each peer no longer needs.

A release frame lists ranges of articles that a peer no longer needs, by their index (slot) in one log segment. A
checkpoint frame stores an article sequence number for a peer. Numbers in parentheses are sizes in bytes:

    ownership/<number>.journal = header | frames
    release    = "R" | segment (8) | peer (2) | runs: first slot (2), last slot (2) each
    checkpoint = "C" | peer (2) | seq (8)

A release only clears bits in the bitmaps of the peers that need each article. Replaying it twice, or for a deleted
segment, therefore has no effect. If several journals exist, the one with the highest number is current.
"""

from collections.abc import Iterable, Iterator, Sequence
from struct import Struct, pack, unpack

from forebay.feed_log_format.frames import BODY_OFFSET, frame
from forebay.feed_log_format.segment_bits import SegmentBits

KIND = b"FBOJ"
DIRECTORY = "ownership"

_RELEASE = Struct(">cQH")
_CHECKPOINT = Struct(">cHQ")
_MAX_RUNS = 1 << 12
Run = tuple[int, int]


def journal_name(number: int) -> str:
    """Return the relative path of a journal file."""
    return f"{DIRECTORY}/{number:010d}.journal"


def journal_number(name: str) -> int | None:
    """Parse a journal's base file name. Return None for any other file."""
    stem, dot, suffix = name.partition(".")
    return int(stem) if dot and suffix == "journal" and stem.isdigit() else None


def runs(slots: Iterable[int]) -> list[Run]:
    """Group article indexes within a log segment into (start, stop) ranges of consecutive values."""
    found: list[Run] = []
    start = stop = -1
    for slot in sorted(slots):
        if slot != stop:
            found.append((start, stop))
            start = slot
        stop = slot + 1
    found.append((start, stop))
    return found[1:]


def releases(number: int, peer: int, cleared: Sequence[Run]) -> Iterator[bytes]:
    """Encode journal frames which record that a peer no longer needs some articles of log segment `number`.

    `cleared` has the ranges of their indexes in the segment.
    """
    for first in range(0, len(cleared), _MAX_RUNS):
        ends = [slot for start, stop in cleared[first : first + _MAX_RUNS] for slot in (start, stop - 1)]
        yield frame(_RELEASE.pack(b"R", number, peer) + pack(f">{len(ends)}H", *ends))


def checkpoints(seqs: dict[int, int]) -> Iterator[bytes]:
    """Encode a journal frame for each peer's checkpoint.

    `seqs` maps peer numbers to article sequence numbers, and negative ones are skipped.
    """
    return (frame(_CHECKPOINT.pack(b"C", peer, seq)) for peer, seq in seqs.items() if seq >= 0)


def state(segments: Sequence[SegmentBits], seqs: dict[int, int]) -> list[bytes]:
    """Encode the frames with which a new journal file starts.

    They record each peer's checkpoint, and all articles that each peer no longer needs.
    """
    frames = list(checkpoints(seqs))
    for segment in segments:
        for peer in segment.peers:
            frames += releases(segment.number, peer, segment.clear_runs(peer))
    return frames


def replay(data: bytes, at: int, end: int, segments: dict[int, SegmentBits], seqs: dict[int, int]) -> None:
    """Apply the journal frame at `data[at:end]` to the segments' bitmaps or to the checkpoints in `seqs`."""
    body = data[at + BODY_OFFSET : end]
    if body[:1] == b"R":
        _, number, peer = _RELEASE.unpack_from(body)
        if segment := segments.get(number):
            ends = unpack(f">{(len(body) - _RELEASE.size) // 2}H", body[_RELEASE.size :])
            for first, last in zip(ends[::2], ends[1::2], strict=True):
                segment.clear_run(peer, first, last + 1)
    elif body[:1] == b"C":
        _, peer, seq = _CHECKPOINT.unpack(body)
        seqs[peer] = seq
