"""A proxy that accepts TLS connections and forwards them to a plaintext server on loopback.

It runs in front of the Valkey (Redis) server that Forebay manages for a Spill, because the Valkey in Forebay's image is
built without TLS. With any other image, the proxy still allows a certificate to be renewed without restarting the
server.
"""

import asyncio
import socket
import ssl

import structlog

from forebay.common.security.certificates import CertificateDirectory
from forebay.common.security.tls import listener_context

CHUNK_BYTES = 64 << 10
"""Maximum bytes that the proxy copies between a client and the server in one read.

It also bounds a connection's buffers, so that many slow readers fit in the container's memory limit.
"""
HANDSHAKE_SECONDS = 10.0

log = structlog.stdlib.get_logger(__name__)


class TlsProxy:
    """A proxy that terminates TLS for a server on the loopback interface.

    Each client connection gets its own connection to the server, and the two close together. Checking passwords is left
    to the server.
    """

    def __init__(self, certificates: CertificateDirectory, server_port: int) -> None:
        self._certificates = certificates
        self._server_port = server_port
        self._context = self._new_context()
        self._is_server_down = False

    async def listen(self, host: str | None, port: int) -> asyncio.Server:
        """Start accepting clients. A `host` of None means all addresses."""
        context = self._new_context()
        context.sni_callback = self._use_newest_certificate
        return await asyncio.start_server(
            self._serve, host, port, limit=CHUNK_BYTES, ssl=context, ssl_handshake_timeout=HANDSHAKE_SECONDS
        )

    def _new_context(self) -> ssl.SSLContext:
        current = self._certificates.current
        return listener_context(current.chain + b"\n" + current.key)

    def _use_newest_certificate(self, connection: ssl.SSLSocket | ssl.SSLObject, *_: object) -> None:
        if self._certificates.refresh():
            self._context = self._new_context()
        connection.context = self._context

    async def _serve(self, from_client: asyncio.StreamReader, to_client: asyncio.StreamWriter) -> None:
        if to_client.is_closing():
            return
        to_client.transport.set_write_buffer_limits(CHUNK_BYTES)
        # The server's own keepalive ends here, and a lost node closes no socket.
        to_client.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        try:
            from_server, to_server = await asyncio.open_connection("127.0.0.1", self._server_port, limit=CHUNK_BYTES)
        except OSError as error:
            if not self._is_server_down:
                log.warning("the server is unreachable", port=self._server_port, problem=str(error))
            self._is_server_down = True
            to_client.close()
            return
        self._is_server_down = False
        await asyncio.gather(_copy(from_client, to_server), _copy(from_server, to_client))


async def _copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    """Copy bytes from `reader` to `writer` until the connection ends, and then close `writer`.

    Closing it also ends the copy in the opposite direction, because that copy reads from the writer's socket.
    """
    try:
        while (data := await reader.read(CHUNK_BYTES)) and not writer.is_closing():
            writer.write(data)
            await writer.drain()
    except OSError as error:
        log.debug("a connection broke", problem=str(error))
    finally:
        writer.close()
