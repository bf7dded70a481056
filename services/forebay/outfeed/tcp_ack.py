"""Acknowledges TCP input at once. INN uses Nagle's algorithm, so it sends no more until then, which can take 40 ms."""

import asyncio
import socket
from contextlib import suppress


def acknowledge_now(transport: asyncio.BaseTransport) -> None:
    """Send a TCP ACK. Not needed after a write, which carries one."""
    if connection := transport.get_extra_info("socket"):
        # Only an optimization, which not every Python build or kernel has.
        with suppress(AttributeError, OSError):
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 1)
