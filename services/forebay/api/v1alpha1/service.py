"""Settings common to all service kinds: listeners, certificates and authorization."""

from typing import Annotated

from pydantic import Field

from forebay.api.model import Items, Model
from forebay.api.v1alpha1.metadata import LABEL, MAX_ACCESS_RULES, AccessRule, NamedSecret
from forebay.api.v1alpha1.workload import CaReference
from forebay.api.values import Flag, Integer, Text

Port = Annotated[int, Integer(1, 65535, "")]
BindAddress = Annotated[
    str,
    Text(
        r"^([0-9A-Za-z.-]+|[0-9A-Fa-f]*:[0-9A-Fa-f:.]*:[0-9A-Fa-f.]*)$",
        "an IP address or host name without a port, e.g. 127.0.0.1 or ::",
    ),
]
Access = Annotated[Items[AccessRule], Field(max_length=MAX_ACCESS_RULES)]
"""Authorization rules for gRPC calls over TLS."""
MAX_CLIENT_NAME = 63
ClientName = Annotated[
    str,
    Text(
        f"^{LABEL}$",
        "lower-case letters, digits and '-', starting and ending with a letter or digit",
        max_length=MAX_CLIENT_NAME,
    ),
]
"""A name for which the operator issues a client certificate."""


class GrpcListener(Model):
    """gRPC API listener."""

    address: BindAddress | None = None
    """Address to listen on. Defaults to 127.0.0.1 without TLS, and to all addresses with TLS."""
    port: Port = 7119
    """Port to listen on."""


class HealthListener(Model):
    """Plain HTTP listener for health checks and metrics."""

    address: BindAddress | None = None
    """Address to listen on. Defaults to 127.0.0.1 without TLS, and to all addresses with TLS."""
    port: Port = 9119
    """Port to listen on."""


class ServerTls(Model):
    """A server certificate that you supply, as opposed to one that the operator issues."""

    secret_ref: NamedSecret
    """Secret with the keys `tls.crt`, `tls.key` and, optionally, `ca.crt`. Only used in Kubernetes."""
    ca_secret_ref: CaReference | None = None
    """Secret with the CAs that issued the server's certificate and, with `trustClients`, those of clients.

    Defaults to `ca.crt` of `secretRef`. With a self-signed server certificate, both may be omitted.
    """
    trust_clients: Flag | None = None
    """Whether the CAs of the custom certificate may also issue client certificates, with any name. Default: no.

    If omitted or true, the service presents the custom certificate to all clients. If false, it presents it only to
    those that ask for one of its external DNS names.
    """

    @property
    def replaces_own(self) -> bool:
        """Whether the custom certificate is presented to all clients, instead of one that the operator issues."""
        return self.trust_clients is not False
