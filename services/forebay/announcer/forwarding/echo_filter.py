"""Removes our own forwarded announces from the peers that an upstream tracker returns.

A tracker lists a forwarded announce under the announcer's address and the client's port, where no peer listens.
"""

from collections.abc import Callable, Collection

from forebay.announcer.announce import STOPPED, Announce
from forebay.announcer.forwarding.outcome import UpstreamResponse

_PORT = 2
_WIDTHS = (4 + _PORT, 16 + _PORT)


def sole_echo(announce: Announce, response: UpstreamResponse) -> bytes:
    """Return our address as the tracker sees it, if it lists and counts nobody but this client; otherwise b"".

    Behind a NAT, this is the only sign of that address.
    """
    entry = response.peers + response.peers6
    counts = (1, 0) if announce.left == 0 else (0, 1)
    is_alone = len(entry) in _WIDTHS and not (response.peers and response.peers6)
    is_counted = (response.complete, response.incomplete) == counts and announce.event is not STOPPED
    return entry[:-_PORT] if is_alone and is_counted and entry.endswith(announce.port.to_bytes(_PORT)) else b""


def without_echoes(peers: bytes, width: int, addresses: Collection[bytes], is_ours: Callable[[int], bool]) -> bytes:
    """Return compact peers without those at one of our packed addresses whose port `is_ours`."""
    if not any(len(address) + _PORT == width and address in peers for address in addresses):
        return peers
    entries = (peers[at : at + width] for at in range(0, len(peers), width))
    return b"".join(
        each for each in entries if not (each[:-_PORT] in addresses and is_ours(int.from_bytes(each[-_PORT:])))
    )
