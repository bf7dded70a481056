"""The RouterLink resource: an outgoing link from a Router to the routers of another domain."""

from enum import StrEnum
from typing import Annotated, ClassVar, Literal

from pydantic import Field

from forebay.api.model import Items, Model, default_of
from forebay.api.rules import AllowedWhen, Distinct, Immutable, Rule, Transition
from forebay.api.v1alpha1.metadata import Reference, Resource
from forebay.api.v1alpha1.router import Domain, LinkRetry, RouterAddress
from forebay.api.values import Flag, Integer, Text


class LinkTransport(StrEnum):
    """Transport protocol of a link."""

    GRPC = "grpc"
    """A gRPC stream, with mutual TLS if the Router uses TLS."""
    UDP = "udp"
    """Authenticated but unencrypted datagrams, for lossy or high-latency networks that are private or encrypted."""


class LinkTls(Model):
    """TLS overrides for a link."""

    server_name: Annotated[str, Text(r"^[0-9A-Za-z]([0-9A-Za-z.-]*[0-9A-Za-z])?$", "a host name", max_length=253)]
    """Name expected in the remote router's certificate, if it differs from the host in its address."""


class RouterLinkSpec(Model):
    """Desired state of a RouterLink."""

    rules: ClassVar[tuple[Rule, ...]] = (Distinct("addresses"), AllowedWhen("tls", "transport", ("grpc",)))
    transitions: ClassVar[tuple[Transition, ...]] = (Immutable("routerRef", "its messages are queued in that Router"),)

    router_ref: Reference
    """Router that opens the link. The remote side needs no RouterLink."""
    domain: Domain
    """Remote domain. A router that claims a different domain is refused."""
    addresses: Annotated[Items[RouterAddress], Field(min_length=1, max_length=32)]
    """Addresses of the remote domain's routers, tried in order.

    One is connected at a time. An address can be a Service that fronts several routers.
    """
    transport: LinkTransport = LinkTransport.GRPC
    """Transport protocol.

    `grpc` uses a TCP stream, with mutual TLS if the Router uses TLS. `udp` suits lossy or high-latency networks; its
    datagrams are authenticated with the key in the Router's `listeners.udp` but are not encrypted.
    """
    retry: LinkRetry = default_of(LinkRetry)
    """How long the link may take to recover when it breaks."""
    cost: Annotated[int, Integer(1, 1_000_000, "")] = 1
    """Routing cost. Messages take the available route with the lowest total cost."""
    tls: LinkTls | None = None
    """TLS overrides for this link. The trusted CAs are those in `ca.crt` of the Router's certificate."""
    suspended: Flag = False
    """Whether the link is suspended. A suspended link is closed and not reopened, and messages take another route."""


class RouterLink(Resource):
    """An outgoing link from a Router to the routers of another domain."""

    parents: ClassVar[dict[str, str]] = {"routerRef": "Router"}

    kind: Literal["RouterLink"] = "RouterLink"
    """Kind of the resource."""
    spec: RouterLinkSpec
    """Desired state of the resource."""
