"""Builds mutual TLS credentials for gRPC and for plain sockets."""

import os
import ssl
from codecs import BOM_UTF8
from contextlib import closing, suppress
from pathlib import Path

import grpc

from forebay.common.private_file import PrivateFile
from forebay.common.security.certificates import (
    CHAIN,
    EXTERNAL,
    KEY,
    CertificateDirectory,
    Certificates,
    covers,
    dns_names,
)


def server_credentials(directory: CertificateDirectory, *, verify_clients: bool = True) -> grpc.ServerCredentials:
    """Return gRPC server credentials that use renewed certificate files without a restart.

    gRPC checks for new files at every TLS handshake, from its own threads. Do not share the result between listeners:
    each needs its own credentials object.
    """
    served = directory.current

    def renewed() -> grpc.ServerCertificateConfiguration | None:
        nonlocal served
        directory.refresh()
        if directory.current is served:
            return None
        served = directory.current
        return server_configuration(served, directory.external)

    return grpc.dynamic_ssl_server_credentials(
        server_configuration(served, directory.external),
        renewed,  # type: ignore[arg-type]  # None means no change, which the stubs do not know
        require_client_authentication=verify_clients,
    )


def server_configuration(certificates: Certificates, external: bytes = b"") -> grpc.ServerCertificateConfiguration:
    """Convert a server's certificates to gRPC's TLS configuration.

    `external` is an optional second certificate chain with its key. gRPC presents the first certificate that matches
    the host name which the client asks for (SNI). If none matches, it presents the main certificate.
    """
    pairs = [(certificates.key, certificates.chain)]
    if external:
        pairs.append((external, external))
    return grpc.ssl_server_certificate_configuration(pairs, certificates.authorities)


def select_by_name(context: ssl.SSLContext, chain: bytes, other: ssl.SSLContext, other_chain: bytes) -> None:
    """Make a TLS server choose its certificate by the host name that a client asks for (SNI), as gRPC does.

    The server switches from `context` to `other` if the name matches `other_chain` but not `chain`. Both contexts must
    have the same settings for verifying clients.
    """
    names = dns_names(chain)
    other_names = dns_names(other_chain)

    def select(connection: ssl.SSLSocket | ssl.SSLObject, host: str | None, _: ssl.SSLContext) -> None:
        if host and covers(other_names, host) and not covers(names, host):
            connection.context = other

    context.sni_callback = select


def channel_credentials(certificates: Certificates) -> grpc.ChannelCredentials:
    """Convert certificates to gRPC client credentials."""
    return grpc.ssl_channel_credentials(certificates.authorities, certificates.key or None, certificates.chain or None)


def machine_credentials() -> grpc.ChannelCredentials:
    """Return gRPC client credentials that trust the machine's CAs, as Python's `ssl` module does.

    By default, gRPC trusts a CA list that is bundled with it, which lacks a company's own CAs. That list is still used
    if the machine has no CAs. If `GRPC_DEFAULT_SSL_ROOTS_FILE_PATH` is set, the CAs in that file are used instead.
    """
    if os.environ.get("GRPC_DEFAULT_SSL_ROOTS_FILE_PATH"):
        return grpc.ssl_channel_credentials()
    paths = ssl.get_default_verify_paths()
    files = [Path(paths.cafile)] if paths.cafile else []
    files += Path(paths.capath).glob("????????.[0-9]") if paths.capath else []  # OpenSSL's hashed names
    authorities = []
    for file in files:
        with suppress(OSError):  # OpenSSL also skips a link to a certificate that has been removed.
            authorities.append(file.read_bytes().removeprefix(BOM_UTF8))
    return grpc.ssl_channel_credentials(b"\n".join(authorities) or None)


def listener_context(pem: bytes, authorities: bytes = b"") -> ssl.SSLContext:
    """Return a server context for a certificate chain and its key. Raises `ssl.SSLError`.

    With `authorities`, a client may present a certificate, which is then verified.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    with closing(PrivateFile(pem.replace(BOM_UTF8, b""))) as file:
        context.load_cert_chain(file.path, password="")
    if authorities:
        context.load_verify_locations(cadata=authorities.decode("ascii", "ignore"))
        verify_clients(context, required=False)
    return context


def verify_clients(context: ssl.SSLContext, *, required: bool) -> None:
    """Make a server ask its clients for certificates."""
    context.verify_mode = ssl.CERT_REQUIRED if required else ssl.CERT_OPTIONAL
    # A resumed session would skip the verification.
    context.num_tickets = 0
    context.options |= ssl.OP_NO_TICKET


class SocketTls:
    """Provides the `ssl.SSLContext` for connections that do not use gRPC.

    The context is rebuilt when the certificate files in the directory change.
    """

    def __init__(self, directory: CertificateDirectory, *, server: bool) -> None:
        self._directory = directory
        self._protocol = ssl.PROTOCOL_TLS_SERVER if server else ssl.PROTOCOL_TLS_CLIENT
        self._cached: tuple[Certificates, ssl.SSLContext] | None = None

    def context(self) -> ssl.SSLContext:
        """Return a TLS context with the newest valid certificates, which verifies the other side's certificate.

        Raises `OSError` if the context has to be built and the certificate files have become unusable.
        """
        self._directory.refresh()
        current, directory = self._directory.current, self._directory.path
        if self._cached is None or self._cached[0] is not current:
            context = self._new_context(directory / CHAIN, directory / KEY, current.authorities)
            if self._protocol is ssl.PROTOCOL_TLS_SERVER and (external := self._directory.external):
                other = self._new_context(directory / EXTERNAL, None, current.authorities)
                select_by_name(context, current.chain, other, external)
            self._cached = current, context
        return self._cached[1]

    def _new_context(self, chain: Path, key: Path | None, authorities: bytes) -> ssl.SSLContext:
        context = ssl.SSLContext(self._protocol)
        context.minimum_version, context.verify_mode = ssl.TLSVersion.TLSv1_2, ssl.CERT_REQUIRED
        # A resumed session would skip the verification, and hide the certificate chain.
        context.options |= ssl.OP_NO_TICKET
        if self._protocol is ssl.PROTOCOL_TLS_SERVER:
            context.num_tickets = 0
        context.load_cert_chain(chain, key, password="")
        context.load_verify_locations(cadata=authorities.decode("ascii", "ignore"))
        return context
