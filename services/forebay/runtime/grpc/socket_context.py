"""Presents a stream on a plain socket as a gRPC call, so that the same `CallGuard` authorizes and limits it."""

import asyncio
import ssl
from dataclasses import dataclass
from typing import Any, Protocol, runtime_checkable

import grpc

from forebay.common.grpc.status import DETAILS_KEY, RpcStatus
from forebay.common.network.address import Address
from forebay.runtime.grpc.interceptor import CallGuard
from forebay.runtime.grpc.server import GrpcSettings


@dataclass(frozen=True)
class GrpcServerInfo:
    """The settings, port and call checks of a service's gRPC server.

    A service needs them to offer the same methods on additional sockets of its own.
    """

    settings: GrpcSettings
    port: int
    """The bound port."""
    guard: CallGuard
    grace: float = 0.0
    """Seconds for which calls in progress may continue at shutdown before the gRPC server cancels them.

    The time counts from the call of `Service.quiesce`.
    """


@runtime_checkable
class SocketService(Protocol):
    """The interface of a service that also accepts calls on its own sockets, bypassing the gRPC server.

    Such a service receives the gRPC server, so that it can apply the same authorization and limits.
    """

    def listening(self, server: GrpcServerInfo) -> None:
        """Hook that tells the service about its gRPC server: its settings, its port and its `CallGuard`.

        The `Host` that runs the service calls this before `start`.
        """


class SocketContext:
    """Stands in for a gRPC call's context when a client is connected over a non-gRPC socket.

    It implements the methods of `grpc.aio.ServicerContext` that `CallGuard` needs to authorize and limit the client.
    """

    def __init__(self, transport: asyncio.BaseTransport) -> None:
        """Describe the client of a transport, which must have completed its TLS handshake if it uses TLS."""
        self.status = b""
        """The serialized `google.rpc.Status` with which the call has ended; empty for success."""
        self._code = grpc.StatusCode.OK
        self._peer = _peer(transport)
        tls = transport.get_extra_info("ssl_object")
        self._auth = {} if tls is None else _auth_context(tls)

    def invocation_metadata(self) -> tuple[()]:
        """Return an empty tuple, because a client on a non-gRPC socket sends no gRPC metadata."""
        return ()

    def peer(self) -> str:
        """Return the client's address in gRPC's notation, such as `ipv4:10.0.0.1:4711`."""
        return self._peer

    def auth_context(self) -> dict[str, list[bytes]]:
        """Return the client's certificate and names, as gRPC does."""
        return self._auth

    def code(self) -> grpc.StatusCode:
        """Return the status code."""
        return self._code

    async def abort_with_status(self, status: RpcStatus) -> None:
        """Record the error that ends the call."""
        details = dict(status.trailing_metadata)[DETAILS_KEY]
        self._code, self.status = status.code, details if isinstance(details, bytes) else details.encode()


def _peer(transport: asyncio.BaseTransport) -> str:
    address = transport.get_extra_info("peername")
    if isinstance(address, tuple):
        host = address[0].removeprefix("::ffff:")
        return f"{'ipv6' if ':' in host else 'ipv4'}:{Address(host, address[1])}"
    # An address that is unknown because the client has gone must not count as local.
    is_unix = isinstance(transport.get_extra_info("sockname"), str | bytes)
    return f"unix:{id(transport):x}" if is_unix else "unknown"


def _auth_context(tls: Any) -> dict[str, list[bytes]]:
    certificate = tls.getpeercert()
    names = [*certificate.get("subjectAltName", ()), *(pair for part in certificate["subject"] for pair in part)]
    kinds = {"peer_dns": "DNS", "peer_uri": "URI", "x509_common_name": "commonName"}
    context = {key: [name.encode() for kind, name in names if kind == wanted] for key, wanted in kinds.items()}
    del context["x509_common_name"][1:]
    chain = [ssl.DER_cert_to_PEM_cert(der).encode() for der in certificate_chain(tls, verified=False)]
    return context | {"transport_security_type": [b"ssl"], "x509_pem_cert_chain": chain}


def certificate_chain(tls: Any, *, verified: bool) -> list[bytes]:
    """Return the certificate chain of the other side of a TLS connection (an `SSLObject`), in DER format.

    If `verified` is true, this is the chain that verification built. Otherwise it is the chain as the other side sent
    it.
    """
    return list(tls.get_verified_chain() if verified else tls.get_unverified_chain())
