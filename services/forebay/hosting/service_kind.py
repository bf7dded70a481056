"""Registry of the service kinds, with the factory and gRPC limits of each.

Each factory imports its service when called, so that a process loads only the services that it runs.
"""

from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from forebay.api import Manifests
from forebay.api.v1alpha1 import Announcer, ConduitNode, Outfeed, Router, Shovel, Store
from forebay.api.v1alpha1 import Service as ServiceResource
from forebay.common.grpc.limits import LARGE_MESSAGE_LIMIT, MESSAGE_LIMIT
from forebay.hosting.addresses import grpc_address, nntp_host
from forebay.runtime.host_environment import HostEnvironment
from forebay.runtime.service import ResourceService
lazy from forebay.announcer.service import AnnouncerService
lazy from forebay.conduit.configuration import ConduitEnvironment
lazy from forebay.conduit.service import ConduitNodeService
lazy from forebay.outfeed import OutfeedEnvironment, OutfeedService
lazy from forebay.router.configuration import RouterEnvironment
lazy from forebay.router.service import RouterService
lazy from forebay.shovel.configuration import ShovelEnvironment
lazy from forebay.shovel.service import ShovelService
lazy from forebay.store.service import StoreService


@dataclass(frozen=True)
class ServiceKind:
    """The factory and gRPC limits of one kind of service."""

    title: str
    """Resource kind, such as `Outfeed`."""
    model: type[ServiceResource]
    make: Callable[[tuple[str, str], Path, HostEnvironment], ResourceService]
    """The factory function for a service of this kind.

    Its arguments are the service's namespace and name, its data directory, and its environment.
    """
    message_limit: int
    """Maximum size of a gRPC message, in bytes."""
    concurrent_calls: int = 1000
    """Maximum number of concurrent gRPC streams. The same limit applies separately to unary calls."""

    @property
    def lower_name(self) -> str:
        """The kind in lower case, as used in `forebay serve`, directory names and Service names."""
        return self.title.lower()


def make_outfeed(identity: tuple[str, str], directory: Path, environment: HostEnvironment) -> ResourceService:
    """Create an Outfeed service whose targets run on this host."""
    return OutfeedService(identity, directory, OutfeedEnvironment(**vars(environment), target_host=nntp_host))


def make_store(identity: tuple[str, str], directory: Path, _: HostEnvironment) -> ResourceService:
    """Create an unreplicated Store service."""
    return StoreService(identity, directory)


def make_router(identity: tuple[str, str], directory: Path, environment: HostEnvironment) -> ResourceService:
    """Create a Router service without replicas."""
    return RouterService(identity, directory, RouterEnvironment(**vars(environment)))


def make_announcer(identity: tuple[str, str], directory: Path, environment: HostEnvironment) -> ResourceService:
    """Create an Announcer service."""
    return AnnouncerService(identity, directory, environment)


def make_conduitnode(identity: tuple[str, str], directory: Path, environment: HostEnvironment) -> ResourceService:
    """Create a ConduitNode service without replicas."""
    return ConduitNodeService(identity, directory, ConduitEnvironment(**vars(environment)))


def make_shovel(identity: tuple[str, str], directory: Path, environment: HostEnvironment) -> ResourceService:
    """Create a Shovel service whose endpoints run on this host."""

    def address_of(service: ServiceResource, _: object) -> str:
        address = grpc_address(service)
        return environment.aliases.get(address, address)

    return ShovelService(identity, directory, ShovelEnvironment(**vars(environment), address=address_of))


OUTFEED = ServiceKind("Outfeed", Outfeed, make_outfeed, MESSAGE_LIMIT)
STORE = ServiceKind("Store", Store, make_store, LARGE_MESSAGE_LIMIT, concurrent_calls=200_000)
ANNOUNCER = ServiceKind("Announcer", Announcer, make_announcer, MESSAGE_LIMIT)
ROUTER = ServiceKind("Router", Router, make_router, LARGE_MESSAGE_LIMIT, concurrent_calls=200_000)
CONDUITNODE = ServiceKind("ConduitNode", ConduitNode, make_conduitnode, LARGE_MESSAGE_LIMIT, concurrent_calls=50_000)
SHOVEL = ServiceKind("Shovel", Shovel, make_shovel, MESSAGE_LIMIT)
KINDS = {kind.title: kind for kind in (OUTFEED, STORE, ANNOUNCER, ROUTER, CONDUITNODE, SHOVEL)}
"""Service kinds by resource kind, in the order in which they start."""


def service_kind(resource: ServiceResource) -> ServiceKind:
    """Return the service kind of a resource."""
    return KINDS[resource.kind]


def service_resources(manifests: Manifests) -> tuple[ServiceResource, ...]:
    """Return the resources that run services."""
    return tuple(resource for kind in KINDS.values() for resource in manifests.of(kind.model))
