"""Keeps a node in its multicast group when network interfaces change.

The kernel ties a group membership to one interface, and never moves or renews it. So the node periodically tries to
join the group again, instead of watching interfaces through netlink. The error `EADDRINUSE` means that it is still a
member. If joining succeeds, the group is now reached through another interface.
"""

import asyncio
import errno
import socket
import time
from collections.abc import Callable
from math import inf

from forebay.protocols.conduit.transport.endpoints import Endpoint
from forebay.protocols.conduit.transport.settings import ANY_INTERFACE, TransportSettings
from forebay.protocols.conduit.transport.udp import UdpSocket, open_group


class Membership:
    """A node's membership in a multicast group.

    It owns the socket that receives the group's datagrams, and selects the network interface for sending to the group.
    """

    def __init__(
        self, group: Endpoint, settings: TransportSettings, sender: UdpSocket, read: Callable[[UdpSocket], None]
    ) -> None:
        """Join the multicast group, if a suitable network interface exists yet. Raises `OSError`.

        `read` is called with the receiving socket when datagrams arrive.
        """
        self.group = group.host, group.port
        self.error = ""
        """The error that keeps this node from joining its multicast group, or empty if it has joined."""
        self.errno: int | None = None
        """The `errno` of the last failure to join the group."""
        self._settings = settings
        self._sender = sender
        self._read = read
        self._socket: UdpSocket | None = None
        self._heard_at = -inf
        self._sent_before = -inf
        self._interfaces = [settings.interface]
        if settings.interface == ANY_INTERFACE and sender.address[0] != ANY_INTERFACE:
            # The kernel sends through the interface that has the source address, whatever the routing table says.
            self._interfaces.append(sender.address[0])
        self._reopen()

    def refresh(self, sent_at: float) -> bool:
        """Join the multicast group again, and return whether the node has joined on a new interface.

        `sent_at` is the time of this node's latest datagram to the group. A member receives its own datagrams, so if
        they stop arriving, the socket is reopened.
        """
        is_new = self._socket is None or self._join(self._socket)
        # A member hears its own datagrams. Only their absence shows that an interface was recreated with its old index.
        is_deaf = not self.error and self._heard_at < self._sent_before
        self._sent_before = sent_at
        if is_new or is_deaf:
            try:
                self._reopen()
            except OSError as error:
                self.error = error.strerror or str(error)
        return is_new and not self.error

    def close(self) -> None:
        """Leave the group."""
        if self._socket:
            asyncio.get_running_loop().remove_reader(self._socket.fileno())
            self._socket.close()
            self._socket = None

    def _reopen(self) -> None:
        """Join the multicast group again with a new socket.

        The old socket may still hold memberships on interfaces that the node no longer uses, and the kernel allows only
        a few per socket.
        """
        self.close()
        sock = self._socket = open_group(*self.group, self._settings.socket_bytes)
        asyncio.get_running_loop().add_reader(sock.fileno(), self._receive, sock)
        self._join(sock)
        self._heard_at = time.monotonic()

    def _join(self, sock: UdpSocket) -> bool:
        """Join the group on each selected interface, and return whether any of those memberships is new."""
        is_member = is_new = False
        for interface in self._interfaces:
            try:
                self._sender.set_address_option(socket.IP_MULTICAST_IF, self._settings.interface)
                sock.set_address_option(socket.IP_ADD_MEMBERSHIP, self.group[0], interface)
            except OSError as error:
                self.error = error.strerror or str(error)
                self.errno = error.errno
                is_member |= error.errno == errno.EADDRINUSE
            else:
                is_member = is_new = True
        if is_member:
            self.error = ""
        return is_new

    def _receive(self, sock: UdpSocket) -> None:
        self._heard_at = time.monotonic()
        self._read(sock)
