"""Selects a router's resources from a configuration document: the Router, its Spill, its key and its RouterLinks."""

from collections.abc import Callable
from dataclasses import dataclass, field

from forebay.api import read_objects
from forebay.api.v1alpha1 import Durability, Router, RouterLink, Spill
from forebay.common.errors import FieldError
from forebay.router.links.settings import LinkSettings
from forebay.router.specs import link_settings
from forebay.runtime.base_service import BaseSelection, NamespacedName
from forebay.runtime.config.document import ConfigDocument
from forebay.runtime.config.revisions import ResourceResult
from forebay.runtime.host_environment import HostEnvironment
from forebay.spill.resource import is_used, spill_url


def _no_replicas(_: Router) -> list[str]:
    return []


@dataclass(frozen=True, kw_only=True)
class RouterEnvironment(HostEnvironment):
    """A Router's settings that come from the hosting process."""

    name: str = ""
    """Name of this replica; defaults to the name of the Router."""
    replica_addresses: Callable[[Router], list[str]] = _no_replicas
    """Returns `host:port` of the Router's replicas, possibly including this one."""
    server_name: str = ""
    """Name expected in the certificates of the other replicas; defaults to their host names."""


@dataclass
class Selection(BaseSelection[Router]):
    """The parts of a configuration that apply to one router: its Router resource, Spill, UDP key and links."""

    key: bytes = field(default=b"", repr=False)
    """Key that authenticates UDP links; empty if there is no UDP listener or the key is unusable."""
    durability: Durability | None = None
    """The `durability` of the router's Spill (Redis storage); None if it is omitted, or without a valid Spill."""
    url: str = field(default="", repr=False)
    """Redis URL; empty if there is no Spill or its URL cannot be resolved."""
    links: list[LinkSettings] = field(default_factory=list)

    def is_child(self, result: ResourceResult) -> bool:
        """Return whether a resource's validation result is for one of this router's RouterLinks."""
        return result.kind == "RouterLink" and any(link.name == result.name for link in self.links)


def select(document: ConfigDocument, identity: NamespacedName, environment: RouterEnvironment) -> Selection:
    """Find and validate the resources in a configuration document that apply to the Router `identity`.

    Each validation error is recorded in the result for the resource that it concerns.
    """
    selection = Selection(document)

    def accept(resource: object) -> None:
        router = selection.resource
        if isinstance(resource, Spill) and is_used(resource, router):
            selection.durability = resource.spec.durability
            selection.url = spill_url(resource, document, environment.managed_url)
        if resource is router and router is not None:
            selection.key = _udp_key(router, document)
        if isinstance(resource, RouterLink) and _parent(resource) == identity:
            settings = link_settings(resource, environment.aliases)
            _check_link(settings, router)
            selection.links.append(settings)

    selection.read(read_objects(document.manifests), Router, identity, accept)
    return selection


def _check_link(settings: LinkSettings, router: Router | None) -> None:
    if router and settings.domain == router.spec.domain:
        raise FieldError(
            "spec.domain", f"{settings.domain} is the Router's own domain: list its routers in the Router's spec.peers"
        )
    if router and settings.udp and router.spec.listeners.udp is None:
        raise FieldError("spec.transport", "the Router has no listeners.udp: add it with a key, or use grpc")


def _udp_key(router: Router, document: ConfigDocument) -> bytes:
    if (udp := router.spec.listeners.udp) is None:
        return b""
    reference, name = udp.key_from.secret_ref, "spec.listeners.udp.keyFrom.secretRef"
    return document.referenced_key(router.metadata.namespace, reference.name, reference.key, name)


def _parent(link: RouterLink) -> NamespacedName:
    return link.metadata.namespace, link.spec.router_ref.name
