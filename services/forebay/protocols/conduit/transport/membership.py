"""Keeps a node in its multicast group. The kernel ties a membership to one interface, and never moves or renews it.

The node therefore asks to join again at every check, which needs no netlink. `EADDRINUSE` means that nothing has
changed, and success means that the settings now select another interface.
"""

from __future__ import annotations

import asyncio
import errno
import socket
import time
from math import inf
from typing import TYPE_CHECKING

from forebay.protocols.conduit.transport.settings import ANY_INTERFACE
from forebay.protocols.conduit.transport.udp import open_group

if TYPE_CHECKING:
    from collections.abc import Callable

    from forebay.protocols.conduit.transport.endpoints import Endpoint
    from forebay.protocols.conduit.transport.settings import TransportSettings
    from forebay.protocols.conduit.transport.udp import UdpSocket


class Membership:
    """The socket that receives from the group, and the interface through which the node sends to the group."""

    def __init__(
        self, group: Endpoint, settings: TransportSettings, sender: UdpSocket, read: Callable[[UdpSocket], None]
    ) -> None:
        """Join the group if an interface allows it. `read` is called when datagrams arrive. Raises `OSError`."""
        self.group = group.host, group.port
        self.error = ""
        """Why the node is not in the group; empty if it is."""
        self.errno: int | None = None
        """The number of that error."""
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
        """Join on the interfaces that the settings select now, and return whether one of them is new.

        `sent_at` is the time of the node's latest datagram to the group.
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
        """Replace the socket, because its memberships on former interfaces count against a small limit."""
        self.close()
        sock = self._socket = open_group(*self.group, self._settings.socket_bytes)
        asyncio.get_running_loop().add_reader(sock.fileno(), self._receive, sock)
        self._join(sock)
        self._heard_at = time.monotonic()

    def _join(self, sock: UdpSocket) -> bool:
        """Add the memberships that are missing, and return whether there was one."""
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
