"""Command-line options that determine how a service is hosted: data directory, TLS, listeners and shutdown."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path

from forebay.api.v1alpha1 import Outfeed, Store
from forebay.api.v1alpha1 import Service as ServiceResource
from forebay.common.private_sockets import DIRECTORY
from forebay.hosting.addresses import certificate_name, grpc_address, join_host_port
from forebay.hosting.service_kind import service_kind
from forebay.runtime import DrainSettings, GrpcSettings, HostSettings
from forebay.runtime.network.dual_stack import EVERYWHERE


@dataclass(frozen=True)
class HostOptions:
    """Hosting options shared by `forebay up` and `forebay serve`."""

    data: Path
    tls: Path | None = None
    insecure: bool = False
    operator: str = ""
    """A glob that matches the client certificate names of the callers that may apply a configuration."""
    traces: str = ""
    """OTLP endpoint. Tracing is disabled if empty."""
    drain: DrainSettings = field(default_factory=DrainSettings)
    http: str = ""
    """Address for health checks and metrics. If empty, the manifest's address is used."""
    login_host: str = ""
    """Additional host address on which a service accepts gRPC calls from other machines without TLS.

    Those callers must log in with a password. Empty if there is none.
    """
    require_login: bool | None = None
    """Whether a Store's gRPC callers must log in on loopback too. If None, that depends on the Store's users.

    With TLS, loopback is never trusted anyway.
    """
    sockets: Mapping[tuple[str, str, str], Path] = field(default_factory=dict)
    """The private sockets that a service group has chosen for its Stores, by the Store's identity."""

    def socket_path(self, resource: ServiceResource) -> Path:
        """Return the place of a Store's private socket in the data directory."""
        return self.data.absolute() / DIRECTORY / f"{resource.metadata.namespace}.{resource.metadata.name}"

    def trusted_socket(self, resource: ServiceResource) -> Path | None:
        """Return the path of the Unix socket on which a Store accepts calls without a login, if it has one."""
        return self.sockets.get(resource.identity, self.socket_path(resource) if self._forces_login(resource) else None)

    def _forces_login(self, resource: ServiceResource) -> bool:
        return bool(self.require_login) and not self.tls and isinstance(resource, Store)

    def local_address(self, resource: ServiceResource) -> str:
        """Return the gRPC address at which programs on this machine can call a service without logging in.

        That is the service's Unix socket if it has one, and otherwise its TCP address.
        """
        socket = self.trusted_socket(resource)
        return f"unix:{socket}" if socket else grpc_address(resource)

    def client_address(self, resource: ServiceResource) -> str:
        """Return the address at which a client on this host calls a service.

        With TLS, it includes a name from the certificate.
        """
        name = certificate_name(self.tls) if self.tls else ""
        return f"{name}@{grpc_address(resource)}" if name else self.local_address(resource)

    def directory(self, resource: ServiceResource) -> Path:
        """Return the data directory of a service."""
        return self.data / service_kind(resource).lower_name / f"{resource.metadata.namespace}.{resource.metadata.name}"

    def settings(self, resource: ServiceResource) -> HostSettings:
        """Return a service's host settings. Listeners default to loopback, or to all addresses with TLS."""
        default = EVERYWHERE if self.tls else "127.0.0.1"
        kind = service_kind(resource)
        listeners = resource.spec.listeners
        grpc = join_host_port(listeners.grpc.address or default, listeners.grpc.port)
        return HostSettings(
            grpc=GrpcSettings(
                grpc,
                tls=self.tls,
                insecure=self.insecure,
                reflection=True,
                receive_limit=kind.message_limit,
                send_limit=kind.message_limit,
                concurrent_calls=kind.concurrent_calls,
                memory_limit=_memory_limit(resource),
                limits_each_connection=isinstance(resource, Store),
                requires_login=bool(self.login_host),
                login_listen=self._login_listen(resource),
                trusts_loopback=not self._forces_login(resource),
                trusted_socket=self.trusted_socket(resource),
            ),
            http=self.http or join_host_port(listeners.health.address or default, listeners.health.port),
            drain=self.drain,
            operator=self.operator,
            traces=self.traces,
        )

    def _login_listen(self, resource: ServiceResource) -> str:
        """Return the additional gRPC listen address for callers that log in with a password, or "" if there is none."""
        grpc = resource.spec.listeners.grpc
        if isinstance(resource, Store) and (grpcs := resource.spec.listeners.grpcs):
            return join_host_port(grpcs.address or grpc.address or EVERYWHERE, grpcs.port)
        return join_host_port(self.login_host, grpc.port) if self.login_host not in ("", grpc.address) else ""


def _memory_limit(resource: ServiceResource) -> int:
    """Return the memory limit in a service's manifest, or 0 if it has none.

    It is read here because the gRPC server needs it before the service has applied its configuration.
    """
    if isinstance(resource, Store):
        return resource.spec.memory.limit
    return 0 if isinstance(resource, Outfeed) else resource.spec.memory
