"""Remembers which local address each peer has sent to, so that replies can come from that address.

A NAT in front of the peer drops replies that come from any other address.
"""

import socket
import sys
from collections.abc import Collection, Hashable

type Ancillary = list[tuple[int, int, bytes]]

ANCILLARY_BYTES = 64
GENERATION_SIZE = 16384
"""Minimum number of peer addresses that the reply address cache remembers before it forgets any.

It holds at most twice as many.
"""
STICKY_SECONDS = 30.0
"""Seconds for which replies to a peer keep their source address after the peer last contacted it.

A peer may contact several addresses of this host. Answering from only one of them makes it open only one session.
"""
MIN_SWITCH_INTERVAL = 2.0
"""Minimum seconds between changes of the source address that is used for replies to a peer.

The value is longer than a handshake, so that one can complete. It is shorter than the interval between discovery
messages.
"""


def request_destinations(sock: socket.socket) -> bool:
    """Enable the socket option that reports to which local address each received datagram was sent.

    Return whether it was enabled. That is done only on Linux, for a socket that is bound to all addresses.
    """
    if sys.platform != "linux" or sock.getsockname()[0] not in {"0.0.0.0", "::"}:  # noqa: S104 compared, not bound
        return False
    if sock.family == socket.AF_INET6:
        sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_RECVPKTINFO, 1)
    else:
        sock.setsockopt(socket.IPPROTO_IP, socket.IP_PKTINFO, 1)
    return True


class _Contact:
    __slots__ = ("at", "other", "received", "reply", "since")

    def __init__(self, received: Ancillary, at: float) -> None:
        self.received = received
        self.at = at
        self.since = at
        self.other: Ancillary | None = None
        """The last local address that the peer has sent to, other than the one that replies are sent from.

        The value is the datagram's `IP_PKTINFO` data. It is None if the peer has sent only to the reply address since
        that address was chosen.
        """
        level, kind, info = received[0]
        # Without the interface index, the routing table still chooses the way.
        source = bytes(4) + info[4:8] + bytes(4) if level == socket.IPPROTO_IP else info[:16] + bytes(4)
        self.reply: Ancillary = [(level, kind, source)]


class ReplyAddresses:
    """Remembers which address of this host each peer has contacted, so that replies come from that address.

    The address is kept as `IP_PKTINFO` ancillary data. Passing that data to `sendmsg` selects a datagram's source
    address.
    """

    def __init__(self) -> None:
        self.dialed: Collection[Hashable] = ()
        """The addresses of the peers that this node is configured to contact first.

        For datagrams to them, the kernel's routing table chooses the source address.
        """
        self._recent: dict[Hashable, _Contact] = {}
        self._older: dict[Hashable, _Contact] = {}

    def record(self, source: Hashable, received: Ancillary, now: float) -> None:
        """Record which address of this host the peer at `source` has sent a datagram to.

        `received` is the datagram's ancillary data from `recvmsg`, which contains that address.
        """
        contact = self._recent.get(source)
        if contact and contact.received == received:
            contact.at = now
        elif received and (contact is None or now - contact.at > STICKY_SECONDS):
            if len(self._recent) >= GENERATION_SIZE:
                self._older, self._recent = self._recent, {}
            self._recent[source] = _Contact(received, now)
        elif contact and received:
            contact.other = received

    def has_other(self, peer: Hashable) -> bool:
        """Return whether a peer has also contacted an address of this host that its replies do not come from."""
        contact = self._recent.get(peer)
        return contact is not None and contact.other is not None

    def switch(self, peer: Hashable, now: float) -> None:
        """Change the source address of replies to a peer to the other local address that it has contacted.

        This does nothing if there is no other address, or if the current one has been in use for less than
        `MIN_SWITCH_INTERVAL`.
        """
        contact = self._recent.get(peer)
        if contact and contact.other and now - contact.since >= MIN_SWITCH_INTERVAL:
            self._recent[peer] = _Contact(contact.other, now)

    def get(self, address: Hashable) -> Ancillary | None:
        """Return the ancillary data for a datagram to a peer, or None to let the kernel choose."""
        contact = self._recent.get(address) or self._older.get(address)
        return contact.reply if contact and address not in self.dialed else None

    def forget(self, address: Hashable) -> None:
        """Forget the source address for replies to the peer at `address`, because this host no longer has it."""
        self._recent.pop(address, None)
        self._older.pop(address, None)
