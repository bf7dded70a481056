"""Opens an `Attach` stream over a socket that a router has offered, with the interface of a gRPC call.

A process that has dialed another port than the router's own stays on gRPC, so that it does not bypass a proxy or a
tunnel. One that dials loopback, or uses no TLS, accepts only the router that made the offer.
"""

import asyncio
import socket
from typing import Any

import grpc
from google.protobuf.message import DecodeError
from google.rpc import status_pb2  # type: ignore[import-untyped]
from grpc.aio import AioRpcError, Metadata

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.endpoint.frames import FrameConnection, FrameError, unix_address
from forebay.runtime import Address, ClientChannel, parse_address
from forebay.runtime.grpc.cancellation import failed
from forebay.runtime.grpc.limits import MESSAGE_LIMIT
from forebay.runtime.grpc.status import DETAILS_KEY

_CODES = {code.value[0]: code for code in grpc.StatusCode}


class SocketCall(FrameConnection[pb.AttachResponse]):
    """The client's side of the stream."""

    def __init__(self) -> None:
        super().__init__(pb.AttachResponse.FromString, MESSAGE_LIMIT)

    async def read(self) -> Any:
        """Return the next response, or gRPC's EOF after a clean end. Raises `AioRpcError` after any other."""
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
        """Send a request, without flow control."""
        self.send(request)

    def cancel(self) -> None:
        """Close the connection."""
        self.abort()


async def connect(offer: pb.SocketOffer, channel: ClientChannel) -> SocketCall | None:
    """Connect to the Unix socket if the router is on this machine, or else to its TCP port.

    Returns None if the offer has nothing for this process. Raises `OSError` if a connection fails.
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
    """Return the ID that the router on the socket must have, or b"" if any with the verified name will do.

    Replicas share their name. But every service's certificate names localhost, so that identifies nothing.
    """
    return b"" if channel.secure and not _dialed(channel).is_loopback else offer.id


def _dialed(channel: ClientChannel) -> Address:
    return parse_address(channel.target.removeprefix("dns:///"))


def _connect_unix(socket_id: bytes) -> socket.socket | None:
    """Return a connected socket, or None if the router is elsewhere. This never has to wait."""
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
