"""The binary format of swarm snapshots: checksummed blocks, so that reading can resume after a damaged one.

Format version 1. Sizes are in bytes, integers are little-endian, and the checksum is CRC-32C:

    block    magic 4 | version 2 | zero 2 | length of swarms 4 | checksum of the rest 4 | clock 8 | swarms
    swarm    info hash 20 | downloaded 4 | IPv4 count 4 | IPv6 count 4 | IPv4 peers | IPv6 peers
    peers    empty if the count is 0, else: seeders 4 | paused 4 | endpoints 6 or 18 each | seen 8 each
             | client length 1 each | clients | endpoints of paused peers

`clock` is wall time minus monotonic time in seconds, and `seen` is monotonic. An empty block ends the file.
"""

import sys
from array import array
from collections.abc import Iterator
from struct import Struct, error
from typing import NamedTuple

from google_crc32c import extend, value

from forebay.announcer.swarms.record import EMPTY, PeerRecords, SwarmRecord

VERSION = 1
MAGIC = b"FBsw"
HEAD = Struct("<4sHHII")
_CLOCK = Struct("<d")
_SWARM = Struct("<20sIII")
_PEERS = Struct("<II")
_WIDTHS = (6, 18)
_MAX_COUNT = 0xFFFF_FFFF


class BlockHeader(NamedTuple):
    """The header of a block."""

    size: int
    """Bytes that follow the header."""
    checksum: int


class _ClockShift(NamedTuple):
    """Converts another process's monotonic times to this one's."""

    now: float
    seconds: float

    def apply(self, times: array[float]) -> array[float]:
        """Convert an earlier process's monotonic times to this process's clock.

        A time that would lie in the future, because the wall clock was set back, becomes `now`.
        """
        now, seconds = self
        return array("d", [min(time + seconds, now) for time in times])


def pack_swarm(info_hash: bytes, record: SwarmRecord) -> bytes:
    """Serialize a swarm."""
    v4, v6 = record.families
    head = _SWARM.pack(info_hash, min(record.downloaded, _MAX_COUNT), len(v4.seen), len(v6.seen))
    return b"".join([head, *_pack_peers(v4), *_pack_peers(v6)])


def pack_block(swarms: bytes, clock: float) -> bytes:
    """Wrap serialized swarms in a block. `clock` is wall time minus monotonic time."""
    body = _CLOCK.pack(clock) + swarms
    head = HEAD.pack(MAGIC, VERSION, 0, len(swarms), 0)
    return HEAD.pack(MAGIC, VERSION, 0, len(swarms), extend(value(head), body)) + body


def read_head(packed: bytes) -> BlockHeader | None:
    """Parse a block header. Returns None if it is invalid or has an unsupported version."""
    if len(packed) < HEAD.size:
        return None
    magic, version, _, size, checksum = HEAD.unpack_from(packed)
    return BlockHeader(_CLOCK.size + size, checksum) if magic == MAGIC and version == VERSION else None


def unpack_block(
    block: BlockHeader, body: bytes, now: float, wall: float
) -> Iterator[tuple[bytes, SwarmRecord]] | None:
    """Return a block's info hashes and swarms, with times on this process's clock; None if it is damaged.

    The iterator raises `ValueError` if the checksum is correct but the content is invalid.
    """
    head = HEAD.pack(MAGIC, VERSION, 0, block.size - _CLOCK.size, 0)
    if len(body) != block.size or extend(value(head), body) != block.checksum:
        return None
    return _swarms(body, now, wall)


def _swarms(body: bytes, now: float, wall: float) -> Iterator[tuple[bytes, SwarmRecord]]:
    (clock,) = _CLOCK.unpack_from(body)
    at = _CLOCK.size
    try:
        while at < len(body):
            info_hash, downloaded, *counts = _SWARM.unpack_from(body, at)
            at += _SWARM.size
            families = []
            for width, count in zip(_WIDTHS, counts, strict=True):
                peer_records, at = _read_peers(body, at, width, count, _ClockShift(now, clock + now - wall))
                families.append(peer_records)
            if at > len(body):
                raise ValueError("truncated swarm")
            yield info_hash, SwarmRecord(downloaded, (families[0], families[1]))
    except error as problem:
        raise ValueError(f"truncated swarm: {problem}") from problem


def _pack_peers(peer_records: PeerRecords) -> list[bytes]:
    if not peer_records.clients:
        return []
    return [
        _PEERS.pack(peer_records.seeders, len(peer_records.paused)),
        peer_records.packed,
        _little(peer_records.seen).tobytes(),
        bytes(map(len, peer_records.clients)),
        *peer_records.clients,
        *peer_records.paused,
    ]


def _read_peers(body: bytes, at: int, width: int, count: int, shift: _ClockShift) -> tuple[PeerRecords, int]:
    """Parse one family's peers, and return them with the offset that follows them."""
    if not count:
        return EMPTY, at
    seeders, paused = _PEERS.unpack_from(body, at)
    at += _PEERS.size
    if at + count * (width + 8 + 1) + paused * width > len(body):
        # Check the counts first, so that absurd values cost no time or memory.
        raise ValueError(f"truncated swarm of {count} peers, {paused} of them paused")
    packed, at = body[at : at + width * count], at + width * count
    seen = array("d")
    seen.frombytes(body[at : at + 8 * count])
    at += 8 * count
    sizes, at = body[at : at + count], at + count
    clients = []
    for size in sizes:
        clients.append(body[at : at + size])
        at += size
    rest = [body[index : index + width] for index in range(at, at + width * paused, width)]
    return PeerRecords(packed, clients, shift.apply(_little(seen)), seeders, frozenset(rest)), at + width * paused


def _little(times: array[float]) -> array[float]:
    if sys.byteorder == "little":
        return times
    swapped = times[:]
    swapped.byteswap()
    return swapped
