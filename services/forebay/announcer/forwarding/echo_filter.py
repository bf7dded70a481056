"""Removes the false peers that forwarding creates from an upstream tracker's responses.

The upstream tracker takes a forwarded announce for a peer at the announcer's IP address and the client's port. No peer
listens there, so such entries are useless to clients.
"""

from collections.abc import Callable, Collection

from forebay.announcer.announce import STOPPED, Announce
from forebay.announcer.forwarding.outcome import UpstreamResponse

_PORT = 2
_WIDTHS = (4 + _PORT, 16 + _PORT)


def sole_echo(announce: Announce, response: UpstreamResponse) -> bytes:
    """Return this announcer's packed IP address as an upstream tracker sees it, or b"" if unknown.

    The tracker lists a forwarded announce as a peer with the announcer's address. If that entry is the only peer in the
    response, the address can be read from it. Behind a NAT, there is no other way to learn the address.
    """
    entry = response.peers + response.peers6
    counts = (1, 0) if announce.left == 0 else (0, 1)
    is_alone = len(entry) in _WIDTHS and not (response.peers and response.peers6)
    is_counted = (response.complete, response.incomplete) == counts and announce.event is not STOPPED
    return entry[:-_PORT] if is_alone and is_counted and entry.endswith(announce.port.to_bytes(_PORT)) else b""


def without_echoes(peers: bytes, width: int, addresses: Collection[bytes], is_ours: Callable[[int], bool]) -> bytes:
    """Return a compact peer list without the false peers that this announcer's forwarding has created.

    An upstream tracker lists each forwarded announce as a peer with the announcer's IP address and the client's port.
    An entry is therefore removed if its address is in `addresses` and `is_ours` returns True for its port. `width` is
    the size of an entry in bytes.
    """
    if not any(len(address) + _PORT == width and address in peers for address in addresses):
        return peers
    entries = (peers[at : at + width] for at in range(0, len(peers), width))
    return b"".join(
        peer for peer in entries if not (peer[:-_PORT] in addresses and is_ours(int.from_bytes(peer[-_PORT:])))
    )
