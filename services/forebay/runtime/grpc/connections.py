"""Limits and closes the TCP connections of a gRPC server, for which its Python API offers nothing."""

import os
import resource
import socket
import stat
from collections.abc import Callable, Collection
from contextlib import suppress
from urllib.parse import unquote

from forebay.util.os_features import open_descriptors

MAX_OPEN_FILES = 1 << 20
MACOS_OPEN_FILES = 10_240
"""What macOS always allows, although it reports no hard limit."""
RESERVED_FILES = 512
"""Descriptors that connections may not use, so that a service can always open its files."""
CONNECTION_BYTES, TLS_CONNECTION_BYTES = 16 << 10, 66 << 10
"""Memory of an idle connection in gRPC."""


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
    """Return the number of open files at which listeners refuse connections. Half of the reserve is then left."""
    files = resource.getrlimit(resource.RLIMIT_NOFILE)[0]
    return max(files - RESERVED_FILES // 2, files * 3 // 4)


def close_connections(port: int, peers: Collection[str]) -> None:
    """Shut down the connections to a local port from these peers, given as gRPC names them: `ipv4:10.0.0.1:4711`.

    Blocks for a time that grows with the number of open files.
    """
    wanted = {unquote(peer).partition(":")[2] for peer in peers}

    def is_wanted(connection: socket.socket) -> bool:
        if connection.family not in (socket.AF_INET, socket.AF_INET6) or connection.getsockname()[1] != port:
            return False
        host, peer_port, *_ = connection.getpeername()
        host = host.removeprefix("::ffff:")
        return (f"[{host}]:{peer_port}" if ":" in host else f"{host}:{peer_port}") in wanted

    disconnect_sockets(is_wanted)


def disconnect_sockets(is_wanted: Callable[[socket.socket], bool] = lambda _: True) -> None:
    """Shut down sockets of this process, whoever owns them: by default, all."""
    descriptors: list[int] = []
    with suppress(OSError):  # without a free descriptor; the next attempt may have one
        descriptors = open_descriptors()
    for descriptor in descriptors:
        with suppress(OSError):
            # Closing any descriptor of a file would release the process's locks on it, so only sockets are duplicated.
            if stat.S_ISSOCK(os.fstat(descriptor).st_mode):
                _close_if_wanted(descriptor, is_wanted)


def _close_if_wanted(descriptor: int, is_wanted: Callable[[socket.socket], bool]) -> None:
    # The duplicate keeps referring to the same socket, even if gRPC closes its own and the number is reused.
    duplicate = os.dup(descriptor)
    try:
        connection = socket.socket(fileno=duplicate)
    except OSError:
        os.close(duplicate)
        raise
    with connection:
        if is_wanted(connection):
            connection.shutdown(socket.SHUT_RDWR)
