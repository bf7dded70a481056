"""Encodes the bencoded bodies of HTTP tracker responses, with sorted keys (BEP 3, 7, 21, 23, 24, 31, 48)."""

import math
from collections.abc import Iterable
from socket import AF_INET, AF_INET6, inet_ntop

from forebay.announcer.swarms.swarm_stats import PeerInfo, SwarmStats
from forebay.announcer.wire.bencode import Encodable, encode

type Sizes = tuple[int, int, int]
"""A swarm's numbers of seeders, completed downloads and leechers, in that order."""


class AnnounceEncoder:
    """Encodes announce responses that share the same intervals and tracker id."""

    def __init__(self, interval: int, min_interval: int, tracker_id: bytes) -> None:
        """Prepare the templates. Intervals are in seconds, and an empty tracker id is omitted."""
        self._begin = b"d8:completei%de10:downloadedi%de11:external ip%d:%b10:incompletei%de" + (
            b"8:intervali%de12:min intervali%de5:peers" % (interval, min_interval)
        )
        """A format string for the start of a bencoded announce response, up to its list of peers."""
        self._compact = self._begin + b"%d:%b%b"
        self._end = b"10:tracker id%be" % encode(tracker_id) if tracker_id else b"e"

    def compact(self, sizes: Sizes, address: bytes, peers: bytes, peers6: bytes) -> bytes:
        """Encode an announce response with peers in the compact format (BEP 23).

        `address` is the client's external IP address.
        """
        complete, downloaded, incomplete = sizes
        end = b"6:peers6%d:%b%b" % (len(peers6), peers6, self._end) if peers6 else self._end
        return self._compact % (complete, downloaded, len(address), address, incomplete, len(peers), peers, end)

    def dictionaries(self, sizes: Sizes, address: bytes, peer_infos: Iterable[PeerInfo], *, peer_ids: bool) -> bytes:
        """Encode a response in the original format: one list of peer dictionaries for both families."""
        peers = encode([_dictionary(peer_info, peer_ids) for peer_info in peer_infos])
        complete, downloaded, incomplete = sizes
        return self._begin % (complete, downloaded, len(address), address, incomplete) + peers + self._end


def _dictionary(peer_info: PeerInfo, peer_ids: bool) -> dict[bytes, Encodable]:
    endpoint, peer_id = peer_info
    address, port = endpoint[:-2], endpoint[-2:]
    ip = inet_ntop(AF_INET if len(address) == 4 else AF_INET6, address)
    peer: dict[bytes, Encodable] = {b"ip": ip.encode(), b"port": int.from_bytes(port)}
    if peer_ids and peer_id:
        peer[b"peer id"] = peer_id
    return peer


def scrape_response(stats: dict[bytes, SwarmStats]) -> bytes:
    """Encode swarm statistics by info hash."""
    files = {
        info_hash: {
            b"complete": swarm.complete,
            b"downloaded": swarm.downloaded,
            b"downloaders": swarm.downloaders,
            b"incomplete": swarm.incomplete,
        }
        for info_hash, swarm in stats.items()
    }
    return encode({b"files": files})


def failure_response(reason: str, retry_after: float | None = None) -> bytes:
    """Encode a failure, with an optional retry delay in seconds.

    The delay is sent as `retry in` (minutes), and also as `interval` for clients that do not support BEP 31.
    """
    fields: dict[bytes, Encodable] = {b"failure reason": reason.encode()}
    if retry_after is not None:
        fields |= {b"interval": math.ceil(retry_after), b"retry in": minutes(retry_after)}
    return encode(fields)


def minutes(seconds: float) -> int:
    """Round seconds up to whole minutes, at least 1."""
    return max(1, math.ceil(seconds / 60))
