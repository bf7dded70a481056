"""A network namespace with only loopback, in which no connection can leave the machine."""

import ctypes
import fcntl
import os
import socket
import struct
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from support.common.processes import LIBC

CLONE_NEWUSER = 0x10000000
CLONE_NEWNET = 0x40000000
SIOCSIFFLAGS = 0x8914
IFF_UP = 1
CAPABILITY_VERSION_3 = 0x20080522


def isolate_network() -> None:
    """Move this thread, and the threads and processes that it starts, into a new namespace. This needs root."""
    _unshare(CLONE_NEWNET)
    _start_loopback()


@contextmanager
def isolated_network() -> Iterator[None]:
    """Do the same for a block. Threads that it starts stay in the new namespace, so none may outlast it."""
    with Path("/proc/thread-self/ns/net").open() as former:
        isolate_network()
        try:
            yield
        finally:
            os.setns(former, CLONE_NEWNET)


def isolate_network_as_user() -> None:
    """Isolate the network without root, through a user namespace. The process must have only one thread."""
    # Some systems allow the namespace, but nothing inside it. There is no way back, so a child tries first.
    child = os.fork()
    if child == 0:
        try:
            _enter_user_namespace()
            os._exit(0)
        finally:
            os._exit(1)
    if os.waitpid(child, 0)[1] != 0:
        raise PermissionError("this system allows no user namespace")
    _enter_user_namespace()


def has_default_route() -> bool:
    """Whether this thread can send IPv4 packets to any address."""
    routes = Path("/proc/thread-self/net/route").read_text().splitlines()
    return any(route.split()[1] == "00000000" for route in routes)


def _enter_user_namespace() -> None:
    user, group = os.geteuid(), os.getegid()
    _unshare(CLONE_NEWUSER | CLONE_NEWNET)
    Path("/proc/self/setgroups").write_text("deny")
    Path("/proc/self/uid_map").write_text(f"{user} {user} 1")
    Path("/proc/self/gid_map").write_text(f"{group} {group} 1")
    _start_loopback()
    # With the capabilities of the new namespace, the process could ignore the permissions of its own files.
    LIBC.capset((ctypes.c_uint32 * 2)(CAPABILITY_VERSION_3), (ctypes.c_uint32 * 6)())


def _unshare(flags: int) -> None:
    if LIBC.unshare(flags):
        raise OSError(ctypes.get_errno(), f"cannot create a network namespace: {os.strerror(ctypes.get_errno())}")


def _start_loopback() -> None:
    # The program `ip` is not among the prerequisites of `make test`.
    with socket.socket() as any_socket:
        fcntl.ioctl(any_socket, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))
