"""Limits, measures and closes the TCP connections of a gRPC server. gRPC's Python API has no way to do either."""

import errno
import os
import resource
import socket
import stat
import struct
import sys
from collections.abc import Callable, Collection, Container
from contextlib import suppress
from urllib.parse import unquote

from forebay.runtime.os_features import open_descriptors

MAX_OPEN_FILES = 1 << 20
MACOS_OPEN_FILES = 10_240
"""The open-file limit to request if a higher one is refused.

macOS reports no hard limit, yet it can refuse high values. It always allows this one.
"""
RESERVED_FILES = 512
"""Number of file descriptors that connections may not use, so that a service can still open its files.

Fewer are reserved if the open-file limit is very low.
"""
CONNECTION_BYTES, TLS_CONNECTION_BYTES = 16 << 10, 66 << 10
"""Approximate bytes of memory that gRPC uses for one idle connection, without and with TLS."""
PAUSED_LOW_WATER_BYTES = 2 << 20
"""The bytes that must arrive before a paused connection counts as readable. It exceeds a request's HTTP/2 window."""
_BYTES_RECEIVED = struct.Struct("=128xQ")
"""The start of Linux's `struct tcp_info`, up to the field `tcpi_bytes_received`."""


def raise_open_file_limit() -> None:
    """Raise the soft limit of open files, often only 1,024, to the hard limit."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    for wanted in (min(hard, MAX_OPEN_FILES), min(hard, MACOS_OPEN_FILES)):
        with suppress(ValueError, OSError):
            resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, wanted), hard))
            return


def connection_limit() -> int:
    """Return the number of connections that a server may accept."""
    files = min(resource.getrlimit(resource.RLIMIT_NOFILE)[0], MAX_OPEN_FILES)
    return max(files - RESERVED_FILES, files // 4)


def descriptor_limit() -> int:
    """Return how many files the process may have open before its listeners must refuse new connections.

    The number is below the system's limit by up to half of `RESERVED_FILES`, so that the service can still open its own
    files.
    """
    files = resource.getrlimit(resource.RLIMIT_NOFILE)[0]
    return max(files - RESERVED_FILES // 2, files * 3 // 4)


def close_connections(port: int, peers: Collection[str]) -> None:
    """Shut down the connections from the given `peers` to the local `port`.

    Peers are written in gRPC's notation, such as `ipv4:10.0.0.1:4711`. This blocks for a time that grows with the
    number of open files.
    """
    wanted = set(map(peer_address, peers))
    disconnect_sockets(lambda connection: _address_of(connection) in wanted and connection.getsockname()[1] == port)


def peer_address(peer: str) -> str:
    """Return the host and port of a peer that is written in gRPC's notation, such as `ipv4:10.0.0.1:4711`."""
    return unquote(peer).partition(":")[2]


def received_bytes() -> dict[str, int]:
    """Return how many bytes each TCP connection of this process has received, by the address of its peer.

    The result is empty on systems other than Linux.
    """
    found: dict[str, int] = {}

    def record(connection: socket.socket) -> None:
        if address := _address_of(connection):
            info = connection.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, _BYTES_RECEIVED.size)
            (found[address],) = _BYTES_RECEIVED.unpack(info.ljust(_BYTES_RECEIVED.size, b"\0"))

    if sys.platform == "linux":
        _visit_sockets(record)
    return found


def pause_receiving(addresses: Container[str], *, is_paused: bool) -> bool:
    """Make the TCP connections from `addresses` stop waking gRPC for the data that arrives, or undo that.

    A client then stops when it has used its HTTP/2 window, and the data waits in the kernel. Returns False if the
    process had no free descriptor, so that some connections may be unchanged.
    """

    def set_low_water_mark(connection: socket.socket) -> None:
        if (_address_of(connection) or "") in addresses:
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVLOWAT, PAUSED_LOW_WATER_BYTES if is_paused else 1)

    return _visit_sockets(set_low_water_mark)


def _address_of(connection: socket.socket) -> str | None:
    if connection.family not in (socket.AF_INET, socket.AF_INET6):
        return None
    host, port, *_ = connection.getpeername()
    host = host.removeprefix("::ffff:")
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def disconnect_sockets(is_wanted: Callable[[socket.socket], bool] = lambda _: True) -> None:
    """Shut down each open socket of this process for which `is_wanted` returns True, by default all of them.

    This includes sockets that belong to a library such as gRPC.
    """

    def disconnect(connection: socket.socket) -> None:
        if is_wanted(connection):
            connection.shutdown(socket.SHUT_RDWR)

    _visit_sockets(disconnect)


def _visit_sockets(visit: Callable[[socket.socket], None]) -> bool:
    """Call `visit` with each open socket of this process, and ignore any `OSError` from it.

    Returns False if sockets were left out for lack of a free descriptor. The next attempt may have one.
    """
    try:
        descriptors = open_descriptors()
    except OSError:
        return False
    is_complete = True
    for descriptor in descriptors:
        try:
            # Closing any descriptor of a file would release the process's locks on it, so only sockets are duplicated.
            if stat.S_ISSOCK(os.fstat(descriptor).st_mode):
                with _duplicate(descriptor) as connection:
                    visit(connection)
        except OSError as error:
            is_complete &= error.errno != errno.EMFILE
    return is_complete


def _duplicate(descriptor: int) -> socket.socket:
    # The duplicate keeps referring to the same socket, even if gRPC closes its own and the number is reused.
    duplicate = os.dup(descriptor)
    try:
        return socket.socket(fileno=duplicate)
    except OSError:
        os.close(duplicate)
        raise
