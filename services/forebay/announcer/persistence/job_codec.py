"""The binary format of a job in Redis, used for both table rows and overflow stream entries.

Format version 1. Sizes are in bytes, and integers are big-endian:

    version 1 | flags 1 | event 1 | attempt 2 | port 2 | uploaded 8 | downloaded 8 | left 8 | numwant 4
    | created 8 | scheduled 8 | digest of the forwarder's spec 8 | info hash 20 | peer id 20
    | address 1 + n | key 1 + n | forwarder, the rest, in UTF-8

Times are microseconds since the epoch. An absent value is stored as 0 with its flag cleared.
"""

from struct import Struct, error
from typing import NamedTuple

from forebay.announcer.announce import Announce, Event
from forebay.announcer.forwarding.job import Job, PendingKey

VERSION = 1
COMPACT, NO_PEER_ID, LEFT, NUMWANT, SCHEDULED = (1 << bit for bit in range(5))
_HEAD = Struct(">BBBHHQQQIqq8s20s20s")
_EVENTS = (Event.NONE, Event.STARTED, Event.STOPPED, Event.COMPLETED, Event.PAUSED)
_NUMBERS = {event: number for number, event in enumerate(_EVENTS)}
_MICRO = 1_000_000


class ClockReading(NamedTuple):
    """Simultaneous readings of the monotonic and wall clocks, for converting between them."""

    monotonic: float
    """The monotonic clock's time in seconds."""
    wall: float
    """The wall clock's time in seconds since the epoch."""

    def to_stored(self, at: float) -> int:
        """Convert a monotonic time to microseconds since the epoch."""
        return round((at - self.monotonic + self.wall) * _MICRO)

    def to_monotonic(self, at: int) -> float:
        """Convert microseconds since the epoch to a monotonic time."""
        return at / _MICRO - self.wall + self.monotonic


class StoredJob(NamedTuple):
    """A decoded job."""

    job: Job
    digest: bytes
    """Hash of the settings that the job's upstream tracker had when the job was stored."""


def row_key(key: PendingKey) -> bytes:
    """Return the key under which a job is stored in the Redis table of pending jobs."""
    info_hash, forwarder, peer_id = key
    return info_hash + peer_id + forwarder.encode()


def due(job: Job, times: ClockReading) -> int:
    """Return a job's scheduled time, or else its creation time, in microseconds since the epoch."""
    return times.to_stored(job.created if job.scheduled is None else job.scheduled)


def encode(job: Job, digest: bytes, times: ClockReading) -> bytes:
    """Serialize a job."""
    announce = job.announce
    flags = (
        COMPACT * announce.compact
        | NO_PEER_ID * announce.no_peer_id
        | LEFT * (announce.left is not None)
        | NUMWANT * (announce.numwant is not None)
        | SCHEDULED * (job.scheduled is not None)
    )
    head = _HEAD.pack(
        VERSION,
        flags,
        _NUMBERS[announce.event],
        min(job.attempt, 0xFFFF),
        announce.port,
        _bounded(announce.uploaded, 8),
        _bounded(announce.downloaded, 8),
        _bounded(announce.left or 0, 8),
        _bounded(announce.numwant or 0, 4),
        times.to_stored(job.created),
        times.to_stored(job.scheduled) if job.scheduled is not None else 0,
        digest,
        announce.info_hash,
        announce.peer_id,
    )
    return b"".join([head, _sized(announce.address), _sized(announce.key), job.forwarder.encode()])


def decode(data: bytes, times: ClockReading) -> StoredJob:
    """Deserialize a job. Raises `ValueError`."""
    try:
        version, flags, event, attempt, port, *numbers, created, scheduled, digest, info_hash, peer_id = (
            _HEAD.unpack_from(data)
        )
        uploaded, downloaded, left, numwant = numbers
        address, at = _sized_at(data, _HEAD.size)
        key, at = _sized_at(data, at)
        decoded_event = _EVENTS[event]
    except (error, IndexError) as problem:
        raise ValueError(f"invalid job record of {len(data)} bytes: {problem}") from problem
    if version != VERSION or len(address) not in (4, 16):
        raise ValueError(f"unsupported job record with format version {version}; this release reads {VERSION}")
    announce = Announce(
        info_hash=info_hash,
        peer_id=peer_id,
        port=port,
        uploaded=uploaded,
        downloaded=downloaded,
        left=left if flags & LEFT else None,
        event=decoded_event,
        numwant=numwant if flags & NUMWANT else None,
        key=key,
        address=address,
        compact=bool(flags & COMPACT),
        no_peer_id=bool(flags & NO_PEER_ID),
    )
    at_time = times.to_monotonic(scheduled) if flags & SCHEDULED else None
    return StoredJob(Job(announce, data[at:].decode(), times.to_monotonic(created), at_time, attempt), digest)


def _bounded(number: int, size: int) -> int:
    return min(number, (1 << 8 * size) - 1)


def _sized(data: bytes) -> bytes:
    return bytes([len(data)]) + data


def _sized_at(data: bytes, at: int) -> tuple[bytes, int]:
    """Read a length-prefixed value, and return it with the offset that follows it."""
    end = at + 1 + data[at]
    if end > len(data):
        raise IndexError("the record is truncated")
    return data[at + 1 : end], end
