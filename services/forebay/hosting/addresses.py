"""Computes the addresses at which services reach each other."""

from collections.abc import Iterable
from pathlib import Path

lazy from cryptography import x509

from forebay.api.v1alpha1 import ConduitNode, Outfeed, Router
from forebay.api.v1alpha1 import Service as ServiceResource

LOOPBACK = {"0.0.0.0": "127.0.0.1", "::": "::1"}  # noqa: S104 nothing is bound here
"""Loopback address for each wildcard address."""


def nntp_host(outfeed: Outfeed) -> str:
    """Return the host of a local Outfeed's NNTP listener."""
    listener = outfeed.spec.listeners.nntp
    return connect_address(listener.address or "" if listener else "")


def grpc_address(resource: ServiceResource) -> str:
    """Return `host:port` of a local service's gRPC listener."""
    listener = resource.spec.listeners.grpc
    return join_host_port(connect_address(listener.address or ""), listener.port)


def certificate_name(directory: Path) -> str:
    """Return a DNS name for which the certificate `tls.crt` in `directory` is valid.

    The result is empty if the certificate has no DNS name, or the file is unreadable.
    """
    try:
        names = principals(x509.load_pem_x509_certificate((directory / "tls.crt").read_bytes()))
    except OSError, ValueError:
        return ""  # the client reports that when it loads the certificate
    return next((name.replace("*", "console") for name in names if ":" not in name), "")


def names_by_address(resources: Iterable[ServiceResource]) -> dict[str, str]:
    """Return the kind and name of local services, by gRPC address."""
    return {grpc_address(resource): f"{resource.kind} {resource.metadata.name}" for resource in resources}


def cluster_address(resource: ServiceResource, replica: int | None) -> str:
    """Return the in-cluster gRPC address of a service or, if `replica` is given, of one of its pods.

    A pod's address starts with the Service's name and `@`. Clients verify the TLS certificate against that name.
    """
    main, namespace = f"{resource.metadata.name}-{resource.kind.lower()}", resource.metadata.namespace
    service, port = f"{main}.{namespace}.svc", resource.spec.listeners.grpc.port
    if replica is None:
        return f"{service}:{port}"
    return f"{service}@{main}-{replica}.{main}-pods.{namespace}.svc:{port}"


def service_aliases(resources: Iterable[ServiceResource], namespace: str) -> dict[str, str]:
    """Map the Kubernetes Service names of a namespace's Routers and ConduitNodes to their local addresses.

    Manifests that refer to these services by their names in a cluster then also work under `forebay up`.
    """
    aliases = {}
    for service in (resource for resource in resources if resource.metadata.namespace == namespace):
        if isinstance(service, Router):
            aliases[f"{service.metadata.name}-router"] = connect_address(service.spec.listeners.grpc.address or "")
        elif isinstance(service, ConduitNode):
            aliases[f"{service.metadata.name}-conduitnode-pods"] = connect_address(
                service.spec.listeners.udp.address or ""
            )
    return aliases


def connect_address(address: str) -> str:
    """Return the address to connect to for a listen address. An empty one means the default."""
    return LOOPBACK.get(address, address) or "127.0.0.1"


def join_host_port(host: str, port: int) -> str:
    """Return `host:port`, or `[host]:port` for IPv6."""
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def principals(certificate: x509.Certificate) -> tuple[str, ...]:
    """Return the DNS names and URIs in a certificate."""
    try:
        names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    except x509.ExtensionNotFound:
        return ()
    return (*names.get_values_for_type(x509.DNSName), *names.get_values_for_type(x509.UniformResourceIdentifier))
