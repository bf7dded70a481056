"""Builds mutual TLS credentials for gRPC servers and clients."""

import grpc

from forebay.runtime.certificates import CertificateDirectory, Certificates


def server_credentials(directory: CertificateDirectory) -> grpc.ServerCredentials:
    """Return credentials that require client certificates and pick up renewed files without a restart.

    gRPC checks for new files at every handshake, from its own threads.
    """

    def renewed() -> grpc.ServerCertificateConfiguration | None:
        return server_configuration(directory.current) if directory.refresh() else None

    return grpc.dynamic_ssl_server_credentials(
        server_configuration(directory.current),
        renewed,  # type: ignore[arg-type]  # None means no change, which the stubs do not know
        require_client_authentication=True,
    )


def server_configuration(certificates: Certificates) -> grpc.ServerCertificateConfiguration:
    """Convert certificates to a gRPC server configuration."""
    return grpc.ssl_server_certificate_configuration([(certificates.key, certificates.chain)], certificates.authorities)


def channel_credentials(certificates: Certificates) -> grpc.ChannelCredentials:
    """Convert certificates to gRPC client credentials."""
    return grpc.ssl_channel_credentials(certificates.authorities, certificates.key, certificates.chain)
