"""Presents a stream on a plain socket as a gRPC call, so that the same `CallGuard` authorizes and limits it."""

import asyncio
import ssl
import sys
from dataclasses import dataclass
from typing import Any, Protocol, runtime_checkable

import grpc

from forebay.runtime.grpc.interceptor import CallGuard, RpcStatus
from forebay.runtime.grpc.server import GrpcSettings
from forebay.runtime.grpc.status import DETAILS_KEY
from forebay.runtime.network.address import Address


@dataclass(frozen=True)
class GrpcServerInfo:
    """What a service needs to serve its methods on further listeners."""

    settings: GrpcSettings
    port: int
    """The bound port."""
    guard: CallGuard
    grace: float = 0.0
    """Seconds after `Service.quiesce` at which the server cancels its calls."""


@runtime_checkable
class SocketService(Protocol):
    """A service that has such listeners."""

    def listening(self, server: GrpcServerInfo) -> None:
        """Learn of the gRPC server, before `start`."""


class SocketContext:
    """The part of `grpc.aio.ServicerContext` that `CallGuard` uses."""

    def __init__(self, transport: asyncio.BaseTransport) -> None:
        """The transport has completed its TLS handshake, if it has one."""
        self.status = b""
        """The serialized `google.rpc.Status` with which the call has ended; empty for success."""
        self._code = grpc.StatusCode.OK
        self._peer = _peer(transport)
        tls = transport.get_extra_info("ssl_object")
        self._auth = {} if tls is None else _auth_context(tls)

    def invocation_metadata(self) -> tuple[()]:
        """Return no metadata."""
        return ()

    def peer(self) -> str:
        """Return the client's address, as gRPC writes it."""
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
    names = [*certificate.get("subjectAltName", ()), *(each for part in certificate["subject"] for each in part)]
    kinds = {"peer_dns": "DNS", "peer_uri": "URI", "x509_common_name": "commonName"}
    context = {key: [name.encode() for kind, name in names if kind == wanted] for key, wanted in kinds.items()}
    del context["x509_common_name"][1:]
    chain = [ssl.DER_cert_to_PEM_cert(each).encode() for each in certificate_chain(tls, verified=False)]
    return context | {"transport_security_type": [b"ssl"], "x509_pem_cert_chain": chain}


def certificate_chain(tls: Any, *, verified: bool) -> list[bytes]:
    """Return the peer's certificates of an `SSLObject` in DER: those that it sent, or those that verified it."""
    if sys.version_info >= (3, 13):
        return list(tls.get_verified_chain() if verified else tls.get_unverified_chain())
    # See https://github.com/python/cpython/issues/109109.
    chain = tls._sslobj.get_verified_chain() if verified else tls._sslobj.get_unverified_chain()
    return [ssl.PEM_cert_to_DER_cert(each.public_bytes()) for each in chain]
