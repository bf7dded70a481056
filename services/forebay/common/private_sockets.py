"""The private Unix sockets in a data directory, on which a Store's own system user needs no login.

While a Store requires a login, a link named after its TCP address points to its socket, so that commands can find it.
"""

import os
import socket
from contextlib import suppress
from pathlib import Path

DIRECTORY = "sockets"
DEFAULT_DATA = Path(".forebay")


def can_listen(path: Path) -> bool:
    """Return whether gRPC can use a socket at `path`. The path may be too long, or its file system lack sockets."""
    if set("%?#") & set(str(path)):  # A gRPC client reads the path as a URI.
        return False
    with suppress(OSError), socket.socket(socket.AF_UNIX) as probe:
        path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        path.unlink(missing_ok=True)
        probe.bind(str(path))
        path.unlink()
        return True
    return False


def link(data: Path, address: str, path: Path) -> None:
    """Direct the commands for the TCP `address` to the socket at `path`."""
    with suppress(OSError):  # A full disk must not keep the Store from starting.
        (data / DIRECTORY).mkdir(mode=0o700, exist_ok=True)
        (data / DIRECTORY / _link_name(address)).symlink_to(path)


def remove_links(data: Path) -> None:
    """Remove the links from a data directory."""
    for path in (data / DIRECTORY).glob("*:*"):
        path.unlink()


def linked_address(address: str, data: Path) -> str:
    """Return the socket to which a data directory links the TCP `address`, or else `address`."""
    with suppress(OSError, ValueError):
        if "/" not in address:  # A URL may have a login of its own.
            return f"unix:{(data / DIRECTORY / _link_name(address)).readlink()}"
    return address


def private_address(address: str, data: Path | None = None) -> str:
    """Return the private socket of the Store at `address` if it requires a login, and otherwise `address`.

    `data` is the Store's data directory, by default that of `forebay up`. The socket must be open to this user.
    """
    data = data or Path(os.environ.get("FOREBAY_DATA") or DEFAULT_DATA)
    if (linked := linked_address(address, data)) == address:
        return address
    with suppress(OSError), socket.socket(socket.AF_UNIX) as probe:
        # Another user could prepare a shared working directory or /tmp, to collect what the commands send.
        path, owner = Path(linked.removeprefix("unix:")), (data / DIRECTORY).lstat().st_uid
        if path.stat().st_uid == owner and (data != DEFAULT_DATA or owner == os.geteuid()):
            probe.setblocking(False)
            with suppress(BlockingIOError):  # The Store is busy.
                probe.connect(str(path))
            return linked
    return address


def _link_name(address: str) -> str:
    host, _, port = address.rpartition(":")
    return f"{'127.0.0.1' if host in ('localhost', '[::1]') else host}:{port}"
