"""Sends a TCP acknowledgement immediately, instead of letting the kernel delay it by about 40 ms.

The INN news server uses Nagle's algorithm, so it holds back a short reply until its earlier data is acknowledged.
"""

import asyncio
import socket
from contextlib import suppress


def acknowledge_now(transport: asyncio.BaseTransport) -> None:
    """Ask the kernel to send a TCP ACK immediately.

    This is not needed after writing to the socket, because the outgoing data carries the ACK.
    """
    if connection := transport.get_extra_info("socket"):
        # Only an optimization, which not every Python build or kernel has.
        with suppress(AttributeError, OSError):
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 1)
