"""UDP transport: non-blocking unicast and multicast sockets."""

import errno
import socket
import sys
import time
from collections.abc import Hashable, Sequence
from itertools import groupby
from typing import Any

from forebay.protocols.conduit.transport.local_network import address_family, bind
from forebay.protocols.conduit.transport.reply_addresses import ANCILLARY_BYTES, ReplyAddresses, request_destinations
from forebay.protocols.conduit.transport.segment_backoff import SegmentBackoff

READ_BATCH = 256
"""Maximum datagrams per read, so that other work on the event loop is not starved."""
MAX_DATAGRAM = 65535
UDP_SEGMENT = 103
"""Linux's option to send several datagrams of one size with one system call. The kernel separates them again."""
MAX_SEGMENTS = 64
MAX_SEGMENTED_BYTES = 65_507
"""Maximum bytes sent in one call with segmentation offload, because they must fit into one IP packet."""


class UdpSocket:
    """A non-blocking UDP socket. A datagram that the kernel does not accept is dropped and counted."""

    def __init__(self, sock: socket.socket) -> None:
        """Take ownership of a bound socket."""
        sock.setblocking(False)
        self._socket = sock
        self._can_segment = _supports_segments(sock)
        self.segment_backoff = SegmentBackoff()
        self.lost = 0
        """Datagrams that could not be sent."""
        self.reply_addresses = ReplyAddresses() if request_destinations(sock) else None
        """Remembers which address of this host each peer has contacted, so that replies come from that address.

        It is None if the socket is bound to a single address, or on systems other than Linux.
        """

    def fileno(self) -> int:
        """Return the file descriptor."""
        return self._socket.fileno()

    @property
    def address(self) -> Any:
        """The bound address."""
        return self._socket.getsockname()

    def read(self) -> list[tuple[bytes, Hashable]]:
        """Return up to `READ_BATCH` available datagrams, each with its source address."""
        found: list[tuple[bytes, Hashable]] = []
        sock, addresses, now = self._socket, self.reply_addresses, time.monotonic()
        try:
            while addresses is None and len(found) < READ_BATCH:
                found.append(sock.recvfrom(MAX_DATAGRAM))
            while addresses is not None and len(found) < READ_BATCH:
                datagram, ancillary, _, source = sock.recvmsg(MAX_DATAGRAM, ANCILLARY_BYTES)
                addresses.record(source, ancillary, now)
                found.append((datagram, source))
        except OSError:
            # No more data, or an ICMP error for an earlier send.
            pass
        return found

    def send(self, datagram: bytes, address: Any) -> None:
        """Send a datagram, or count it as lost."""
        addresses = self.reply_addresses
        ancillary = addresses.get(address) if addresses else None
        try:
            if ancillary:
                self._socket.sendmsg((datagram,), ancillary, 0, address)
            else:
                self._socket.sendto(datagram, address)
        except OSError as error:
            self.lost += 1
            if addresses and error.errno in {errno.EINVAL, errno.ENETUNREACH, errno.EADDRNOTAVAIL}:
                addresses.forget(address)

    def send_all(self, datagrams: Sequence[bytes], address: Any) -> None:
        """Send datagrams in order, or count them as lost."""
        if len(datagrams) == 1:
            self.send(datagrams[0], address)
            return
        for size, group in groupby(datagrams, len):
            alike = list(group)
            step = max(1, min(MAX_SEGMENTS, MAX_SEGMENTED_BYTES // size)) if size else 1
            for first in range(0, len(alike), step):
                some = alike[first : first + step]
                if len(some) == 1 or not self._send_segments(some, address):
                    for datagram in some:
                        self.send(datagram, address)

    def _send_segments(self, datagrams: Sequence[bytes], address: Any) -> bool:
        """Send equally sized datagrams with one system call, using UDP segmentation offload.

        Return True if the kernel has accepted all of them, and False if none was sent.
        """
        if not self._can_segment or not self.segment_backoff.allows(address, time.monotonic()):
            return False
        source = self.reply_addresses.get(address) if self.reply_addresses else None
        size = socket.IPPROTO_UDP, UDP_SEGMENT, len(datagrams[0]).to_bytes(2, sys.byteorder)
        try:
            self._socket.sendmsg(datagrams, [size, *(source or ())], 0, address)
        except OSError:
            # The route decides: its MTU may be below the size, or it may use IPsec. Trying again costs little.
            return False
        self.segment_backoff.record_segments(address, len(datagrams))
        return True

    def set_address_option(self, option: int, *addresses: str) -> None:
        """Set an IP option whose value is a sequence of IPv4 addresses. Raises `OSError`."""
        self._socket.setsockopt(socket.IPPROTO_IP, option, b"".join(map(socket.inet_aton, addresses)))

    def close(self) -> None:
        """Close the socket."""
        self._socket.close()


def _supports_segments(sock: socket.socket) -> bool:
    """Return whether the kernel supports the socket option `UDP_SEGMENT`.

    A kernel without support would ignore the option, and send a whole batch of datagrams as one large datagram.
    """
    if sys.platform != "linux":
        return False
    try:
        sock.getsockopt(socket.IPPROTO_UDP, UDP_SEGMENT)
    except OSError:
        return False
    return True


def open_unicast(host: str, port: int, nbytes: int) -> UdpSocket:
    """Open the socket for unicast traffic and for sending multicast.

    `nbytes` is the receive buffer size. The host `::` includes IPv4. Raises `OSError`.
    """
    sock = socket.socket(address_family(host), socket.SOCK_DGRAM)
    try:
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, nbytes)
        bind(sock, host, port)
    except BaseException:
        sock.close()
        raise
    return UdpSocket(sock)


def open_group(group: str, port: int, nbytes: int) -> UdpSocket:
    """Open a socket for a multicast group, without joining. Other processes may open one too. Raises `OSError`."""
    sock = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    try:
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, nbytes)
        # Binding to the group address filters out other groups on the same port.
        sock.bind((group, port))
    except BaseException:
        sock.close()
        raise
    return UdpSocket(sock)
