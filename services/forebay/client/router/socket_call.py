"""Opens an `Attach` stream over a plain socket, which a router offers as an alternative to gRPC.

The stream has the same interface as a gRPC call. A client that connected to a port other than the router's own keeps
using gRPC, so that it does not bypass a proxy or a tunnel. A client that connected over loopback or without TLS checks
that the socket leads to the same router that offered it.
"""

import asyncio
import socket
from typing import Any

import grpc
from google.protobuf.message import DecodeError
from google.rpc import status_pb2  # type: ignore[import-untyped]
from grpc.aio import AioRpcError, Metadata

from forebay.common.grpc.cancellation import failed
from forebay.common.grpc.channel import ClientChannel
from forebay.common.grpc.limits import MESSAGE_LIMIT
from forebay.common.grpc.status import DETAILS_KEY
from forebay.common.network.address import Address, parse_address
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.endpoint.frames import FrameConnection, FrameError, unix_address

_CODES = {code.value[0]: code for code in grpc.StatusCode}


class SocketCall(FrameConnection[pb.AttachResponse]):
    """The client's stream to a router over a plain socket.

    It carries the same messages as the gRPC method `Attach`, and has the same interface as a gRPC call.
    """

    def __init__(self) -> None:
        super().__init__(pb.AttachResponse.FromString, MESSAGE_LIMIT)

    async def read(self) -> Any:
        """Return the router's next response, or `grpc.aio.EOF` if the stream has ended normally.

        Raises `AioRpcError` if the stream has failed.
        """
        try:
            return await self.__anext__()
        except FrameError as error:
            raise failed(f"the router's response is invalid: {error}") from error
        except StopAsyncIteration:
            if (final := self.splitter.status) is None:
                raise failed("the connection to the router was lost") from None
        try:
            status = status_pb2.Status.FromString(final)
        except DecodeError as error:
            raise failed(f"the router's status is invalid: {error}") from error
        if status.code:
            code = _CODES.get(status.code, grpc.StatusCode.UNKNOWN)
            raise AioRpcError(code, Metadata(), Metadata((DETAILS_KEY, final)), status.message)
        return grpc.aio.EOF

    async def write(self, request: pb.AttachRequest) -> None:
        """Write a request to the router's socket, without waiting for the socket's buffer to drain."""
        self.send(request)

    def cancel(self) -> None:
        """Close the connection."""
        self.abort()


async def connect(offer: pb.SocketOffer, channel: ClientChannel) -> SocketCall | None:
    """Connect to a plain socket that the router offers as an alternative to gRPC.

    It uses the Unix socket if the router is on this machine, or else the TCP port. Returns None if this process can use
    neither. Raises `OSError` if a connection fails.
    """
    host, port = dialed = _dialed(channel)
    if port != offer.grpc_port or channel.uses_machine_cas:  # Without a client certificate, a proxy is in between.
        return None
    options: dict[str, Any] = {}
    if channel.socket_tls:
        options = {"ssl": channel.socket_tls.context(), "server_hostname": channel.server_name or host}
    loop = asyncio.get_running_loop()
    if offer.unix and (local := _connect_unix(offer.id)):
        try:
            return (await loop.create_unix_connection(SocketCall, sock=local, **options))[1]
        except BaseException:
            local.close()
            raise
    if offer.unix and dialed.is_loopback:
        return None  # a tunnel, since the router is elsewhere; other local ports may lead anywhere
    if 0 < offer.tcp_port < 1 << 16:
        return (await loop.create_connection(SocketCall, host, offer.tcp_port, **options))[1]
    return None


def required_id(offer: pb.SocketOffer, channel: ClientChannel) -> bytes:
    """Return the ID that the router must present on its plain (non-gRPC) socket, or b"" if none is needed.

    No ID is needed if TLS verifies the router's host name, which all of its replicas share. The ID from the offer is
    required without TLS. It is also required on loopback, because every service's certificate is valid for localhost.
    """
    return b"" if channel.secure and not _dialed(channel).is_loopback else offer.id


def _dialed(channel: ClientChannel) -> Address:
    return parse_address(channel.target.removeprefix("dns:///"))


def _connect_unix(socket_id: bytes) -> socket.socket | None:
    """Connect to the router's Unix socket without blocking.

    Returns None if the connection fails, for example because the router is on another machine.
    """
    if not hasattr(socket, "AF_UNIX"):
        return None
    local = socket.socket(socket.AF_UNIX)
    try:
        local.setblocking(False)
        local.connect(unix_address(socket_id))
    except OSError:
        local.close()
        return None
    return local
