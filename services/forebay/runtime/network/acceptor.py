"""Accepts the connections of a listener in batches, within the process's limit of open files."""

import asyncio
import errno
import socket
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from typing import Any

from forebay.common.network.address import Address
from forebay.runtime.grpc.connections import descriptor_limit
from forebay.runtime.monitoring.logs import log_debug
from forebay.runtime.network.dual_stack import EVERYWHERE
from forebay.runtime.tasks import finished

BACKLOG = 4096
BATCH = 32
"""Connections accepted before yielding to the event loop."""
PAUSE_SECONDS = 0.1
TOO_MANY_CONNECTIONS = "TOO_MANY_CONNECTIONS"
_EXHAUSTED = (errno.EMFILE, errno.ENFILE, errno.ENOBUFS, errno.ENOMEM)
_REMEDY = "close some connections, or raise the limit of open files"


def bind(address: Address) -> list[socket.socket]:
    """Return a listening TCP socket for each usable IP address of `address.host`, all on the same port.

    The host `::` means all local addresses, whether or not the machine has IPv6. This blocks while it resolves a host
    name. Raises `OSError`.
    """
    host = EVERYWHERE if address.host == "::" else address.host
    port = address.port
    listeners = []
    unavailable = OSError()
    with ExitStack() as opened:
        for family, _, _, _, found in dict.fromkeys(socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)):
            local = (found[0], port, *found[2:])
            try:
                listener = socket.create_server(local, family=family, backlog=BACKLOG, dualstack_ipv6=host == "::")
            except OSError as error:
                # `localhost` also resolves to ::1 where IPv6 is turned off.
                if error.errno not in (errno.EADDRNOTAVAIL, errno.EAFNOSUPPORT):
                    raise
                unavailable = error
                continue
            listeners.append(opened.enter_context(listener))
            listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)  # Accepted sockets inherit this.
            port = listener.getsockname()[1]
        opened.pop_all()
    if not listeners:
        raise unavailable
    return listeners


async def bind_in_thread(address: Address) -> list[socket.socket]:
    """Create the listening sockets for an address in a worker thread, so that the event loop is not blocked.

    If the caller is cancelled, the sockets are closed again.
    """
    listeners: list[socket.socket] = []
    try:
        await finished(asyncio.to_thread(lambda: listeners.extend(bind(address))))
    except asyncio.CancelledError:
        for listener in listeners:
            listener.close()
        raise
    return listeners


class Acceptor:
    """Accepts connections on listening sockets, and passes them to a callback as plain sockets.

    It accepts from its creation until it is closed. It refuses connections when too many files are open.
    """

    def __init__(
        self,
        listeners: Sequence[socket.socket],
        serve: Callable[[socket.socket, Any], None],
        refused: Callable[[str, str, str], None],
        has_room: Callable[[], bool] | None = None,
    ) -> None:
        """Start accepting connections on the listening sockets.

        Args:
            listeners: The listening sockets. Closing the acceptor closes them.
            serve: Called with each accepted socket and the client's address. It then owns the socket.
            refused: Called for each refused connection with a reason code, a description and the client's address.
            has_room: While this returns False, new connections wait in the kernel's backlog.
        """
        self._listeners = listeners
        self._serve = serve
        self._refused = refused
        self._has_room = has_room
        self._loop = asyncio.get_running_loop()
        self._pause_timer: asyncio.TimerHandle | None = None
        for listener in listeners:
            listener.setblocking(False)
        self._watch()

    @property
    def port(self) -> int:
        """The bound TCP port."""
        return int(self._listeners[0].getsockname()[1])

    def resume(self) -> None:
        """End the current pause in accepting connections, if there is one."""
        if self._pause_timer:
            self._pause_timer.cancel()
            self._pause_timer = None
            self._watch()

    def refuse(self, accepted: socket.socket, peer: Any, problem: str) -> None:
        """Close a connection that exceeds a limit, and report it."""
        accepted.close()
        self._refused(TOO_MANY_CONNECTIONS, problem, peer_name(peer))

    def close(self) -> None:
        """Stop listening. Accepted connections stay open."""
        self._unwatch()
        for listener in self._listeners:
            listener.close()
        self._listeners = ()

    def _watch(self) -> None:
        for listener in self._listeners:
            self._loop.add_reader(listener.fileno(), self._accept, listener)

    def _unwatch(self) -> None:
        for listener in self._listeners:
            self._loop.remove_reader(listener.fileno())

    def _pause(self) -> None:
        self._unwatch()
        self._pause_timer = self._loop.call_later(PAUSE_SECONDS, self.resume)

    def _accept(self, listener: socket.socket) -> None:
        limit = descriptor_limit()
        for _ in range(BATCH):
            if self._has_room and not self._has_room():
                self._pause()
                return
            try:
                accepted, peer = listener.accept()
            except OSError as error:  # Normally, no more connections are waiting.
                if error.errno in _EXHAUSTED:
                    self._refused(TOO_MANY_CONNECTIONS, f"cannot accept a connection: {error.strerror}; {_REMEDY}", "")
                    self._pause()
                return
            # The kernel assigns the lowest free number, so at least this many files are open.
            if accepted.fileno() < limit:
                log_debug("connection accepted", peer=peer_name(peer))
                self._serve(accepted, peer)
            else:
                self.refuse(accepted, peer, f"{limit} files and connections are open: {_REMEDY}")


def peer_address(peer: Any) -> Address:
    """Return the address of a TCP peer. A dual-stack socket reports IPv4 addresses in IPv6 form."""
    host, port, *_ = peer
    return Address(host.removeprefix("::ffff:") if "." in host else host, port)


def peer_name(peer: Any) -> str:
    """Return the address of a TCP or Unix peer for a log entry."""
    return str(peer_address(peer)) if isinstance(peer, tuple) else "unix"


async def attach(protocol: asyncio.BaseProtocol, connected: socket.socket, **options: Any) -> None:
    """Wrap a connected socket in an asyncio transport for `protocol`.

    The transport takes over the descriptor, and is responsible for closing it.
    """
    owned = socket.socket(fileno=connected.detach())
    await asyncio.get_running_loop().connect_accepted_socket(lambda: protocol, owned, **options)
