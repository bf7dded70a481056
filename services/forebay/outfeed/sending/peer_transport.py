"""The transport of an outgoing connection, with optional TLS and DEFLATE compression (RFC 8054)."""

import asyncio
import zlib
from collections.abc import Iterable
from struct import Struct

from forebay.msgstore.disk import Buffer
from forebay.outfeed.errors import CompressionError
from forebay.outfeed.sending.peer_tls import TlsSettings, ssl_context
from forebay.outfeed.tcp_ack import acknowledge_now

HIGH_WATER = 1 << 18
"""Size of the write buffer, in bytes, at which the connection pauses."""
COMPRESSION_LEVEL = 3
"""The DEFLATE level, which gives most of the savings on text in a third of the time of zlib's default."""
MAX_DECOMPRESSED_BYTES = 1 << 22
"""Maximum decompressed size of one read. Replies are short, so more indicates a decompression bomb."""
MIN_STORED_BYTES = 4096
"""Size in bytes below which outgoing data is compressed without first testing whether that would help."""
STORED_BLOCK_BYTES = 0xFFFF
"""Maximum bytes in one uncompressed ("stored") block of a DEFLATE stream (RFC 1951, section 3.2.4)."""
SAMPLE_BYTES = 512
MAX_TEXT_VALUES = 180
"""Outgoing data counts as compressible if a sample of it has at most this many distinct byte values.

Text and base64 have about 60 distinct values. Compressed files in yEnc encoding have 220.
"""
_STORED_HEADER = Struct("<xHH")


class DeflateCodec:
    """Raw DEFLATE state for both directions of one connection."""

    def __init__(self) -> None:
        self._compressor = zlib.compressobj(COMPRESSION_LEVEL, zlib.DEFLATED, -zlib.MAX_WBITS)
        self._decompressor = zlib.decompressobj(-zlib.MAX_WBITS)

    def pack(self, batch: Iterable[Buffer]) -> bytes:
        """Compress outgoing buffers, and flush the compressor so that the peer can decode them at once.

        Data that looks incompressible is sent in uncompressed DEFLATE blocks.
        """
        packed: list[Buffer] = []
        for part in batch:
            for start in range(0, len(part), STORED_BLOCK_BYTES):
                block = memoryview(part)[start : start + STORED_BLOCK_BYTES]
                if _is_compressible(block):
                    packed.append(self._compressor.compress(block))
                else:
                    # After a full flush, the compressor refers to nothing before the block, which it does not see.
                    packed.append(self._compressor.flush(zlib.Z_FULL_FLUSH))
                    packed += _STORED_HEADER.pack(len(block), len(block) ^ 0xFFFF), block
        packed.append(self._compressor.flush(zlib.Z_SYNC_FLUSH))
        return b"".join(packed)

    def unpack(self, data: bytes) -> bytes:
        """Decompress received data. Raises `CompressionError`."""
        try:
            plain = self._decompressor.decompress(data, MAX_DECOMPRESSED_BYTES)
        except zlib.error as error:
            raise CompressionError(f"the peer sent invalid compressed data: {error}") from error
        if len(plain) >= MAX_DECOMPRESSED_BYTES:
            raise CompressionError("the peer's reply exceeds the decompression limit")
        return plain


def _is_compressible(block: memoryview) -> bool:
    if len(block) < MIN_STORED_BYTES:
        return True
    middle = len(block) // 2
    return len(set(block[middle : middle + SAMPLE_BYTES])) <= MAX_TEXT_VALUES


class PeerTransport:
    """Wraps an asyncio transport, which is supplied by `open`."""

    def __init__(self) -> None:
        self.wrote = False
        """Whether data has been written to the socket since the connection last reset this flag to False.

        The connection uses it to tell whether received data still needs an explicit TCP ACK.
        """
        self._transport: asyncio.Transport | None = None
        self._deflate: DeflateCodec | None = None

    def open(self, transport: asyncio.Transport) -> None:
        """Attach the transport."""
        transport.set_write_buffer_limits(high=HIGH_WATER)
        self._transport = transport

    async def secure(self, protocol: asyncio.Protocol, tls: TlsSettings, host: str, handshake_timeout: float) -> None:
        """Upgrade to TLS. Raises `OSError` (including `ssl.SSLError`) on failure or timeout."""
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
        """Enable compression in both directions."""
        self._deflate = DeflateCodec()

    def write(self, batch: list[Buffer]) -> None:
        """Write buffers to the peer, compressing them if compression is on.

        Do nothing if the transport is closing, because uvloop would raise an error; the closure is reported through
        `connection_lost` anyway.
        """
        if self._transport and not self._transport.is_closing():
            self.wrote = True
            self._transport.writelines([self._deflate.pack(batch)] if self._deflate else batch)

    def unpacked(self, data: bytes) -> bytes:
        """Return received data, decompressed if necessary. Raises `CompressionError`."""
        return self._deflate.unpack(data) if self._deflate else data

    def acknowledge(self) -> None:
        """Send a TCP ACK now."""
        if self._transport:
            acknowledge_now(self._transport)

    def abort(self) -> None:
        """Close the transport immediately."""
        if self._transport:
            self._transport.abort()
