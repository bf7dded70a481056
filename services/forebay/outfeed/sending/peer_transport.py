"""The channel of a connection: its transport, in clear or secured, plain or compressed."""

import asyncio
import socket
import zlib
from collections.abc import Iterable
from contextlib import suppress

from forebay.msgstore.disk import Buffer
from forebay.outfeed.errors import CompressionError
from forebay.outfeed.sending.peertls import TlsSettings, ssl_context

HIGH_WATER = 1 << 17
"""Octets that may wait to be written before the connection is told to pause."""
COMPRESSION_LEVEL = 3
"""Of zlib: most of what is to be saved on text, at a third of the time of its default."""
MAX_DECOMPRESSED_BYTES = 1 << 22
"""Octets that one read may unpack to. Replies need few; more is an attempt to drown us."""


class DeflateCodec:
    """The state of both directions, which lasts as long as the connection."""

    def __init__(self) -> None:
        self._compressor = zlib.compressobj(COMPRESSION_LEVEL, zlib.DEFLATED, -zlib.MAX_WBITS)
        self._decompressor = zlib.decompressobj(-zlib.MAX_WBITS)

    def pack(self, batch: Iterable[Buffer]) -> bytes:
        """What is to be written, so that the peer can read all of it at once."""
        packed = [self._compressor.compress(part) for part in batch]
        packed.append(self._compressor.flush(zlib.Z_SYNC_FLUSH))
        return b"".join(packed)

    def unpack(self, data: bytes) -> bytes:
        """What was read. Raises `CompressionError`."""
        try:
            plain = self._decompressor.decompress(data, MAX_DECOMPRESSED_BYTES)
        except zlib.error as error:
            raise CompressionError(f"the peer sent invalid compressed data: {error}") from error
        if len(plain) >= MAX_DECOMPRESSED_BYTES:
            raise CompressionError("the peer's reply exceeds the decompression limit")
        return plain


class PeerTransport:
    """Octets out and in. `open` gives it the transport."""

    def __init__(self) -> None:
        self.wrote = False
        """Something was written since it was last cleared."""
        self._transport: asyncio.Transport | None = None
        self._deflate: DeflateCodec | None = None

    def open(self, transport: asyncio.Transport) -> None:
        """The transport is there."""
        transport.set_write_buffer_limits(high=HIGH_WATER)
        self._transport = transport

    async def secure(self, protocol: asyncio.Protocol, tls: TlsSettings, host: str, handshake_timeout: float) -> None:
        """Go on under TLS. Raises `OSError`, of which `ssl.SSLError` is one, after `handshake_timeout` seconds at the latest."""
        if self._transport is None:
            return
        secured = await asyncio.get_running_loop().start_tls(
            self._transport,
            protocol,
            ssl_context(tls),
            server_hostname=tls.server_name or host,
            ssl_handshake_timeout=handshake_timeout,
        )
        if secured is None:
            raise ConnectionError("the connection was lost")
        self.open(secured)

    def compress(self) -> None:
        """All that is written and read from now on is compressed."""
        self._deflate = DeflateCodec()

    def write(self, batch: list[Buffer]) -> None:
        """Send a batch, unless the connection was lost: uvloop would raise, and `connection_lost` follows anyway."""
        if self._transport and not self._transport.is_closing():
            self.wrote = True
            self._transport.writelines([self._deflate.pack(batch)] if self._deflate else batch)

    def unpacked(self, data: bytes) -> bytes:
        """What the peer said. Raises `CompressionError`."""
        return self._deflate.unpack(data) if self._deflate else data

    def acknowledge(self) -> None:
        """Let the kernel acknowledge at once: a peer under Nagle's algorithm, as INN is, else waits 40 ms for it.

        What is written carries the acknowledgement with it.
        """
        if self._transport and (connection := self._transport.get_extra_info("socket")):
            # Only an optimisation, which not every Python build or kernel has.
            with suppress(AttributeError, OSError):
                connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 1)

    def abort(self) -> None:
        """End it at once."""
        if self._transport:
            self._transport.abort()
