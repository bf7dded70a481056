"""Selects an announcer's resources from a configuration document: the Announcer, its Spill and its Forwarders."""

from dataclasses import dataclass, field

from forebay.announcer.forwarding.forwarder_spec import ForwarderSpec
from forebay.announcer.settings import forwarder_spec
from forebay.api import read_objects
from forebay.api.v1alpha1 import Announcer, Durability, Forwarder, Spill
from forebay.runtime.base_service import BaseSelection, NamespacedName
from forebay.runtime.config.document import ConfigDocument
from forebay.runtime.config.revisions import ResourceResult
from forebay.runtime.host_environment import ManagedUrl
from forebay.spill.resource import is_used, spill_url


@dataclass
class Selection(BaseSelection[Announcer]):
    """The resources that configure one announcer: the Announcer, its Spill and its Forwarders."""

    durability: Durability | None = None
    """The Spill's `durability`; None if it is omitted, or without a valid Spill."""
    url: str = field(default="", repr=False)
    """Redis URL; empty if there is no Spill or its URL cannot be resolved."""
    forwarders: list[ForwarderSpec] = field(default_factory=list)
    paused: list[ForwarderSpec] = field(default_factory=list)

    def is_child(self, result: ResourceResult) -> bool:
        """Return whether `result` reports on one of this announcer's Forwarder resources, including a paused one."""
        return result.kind == "Forwarder" and any(spec.name == result.name for spec in (*self.forwarders, *self.paused))


def select(document: ConfigDocument, identity: NamespacedName, managed_url: ManagedUrl | None) -> Selection:
    """Select an announcer's resources. Each validation error is recorded in the result of its resource."""
    selection = Selection(document)

    def accept(resource: object) -> None:
        if isinstance(resource, Spill) and is_used(resource, selection.resource):
            selection.durability = resource.spec.durability
            selection.url = spill_url(resource, document, managed_url)
        if isinstance(resource, Forwarder) and _parent(resource) == identity:
            (selection.paused if resource.spec.pause else selection.forwarders).append(forwarder_spec(resource))

    selection.read(read_objects(document.manifests), Announcer, identity, accept)
    return selection


def _parent(forwarder: Forwarder) -> NamespacedName:
    return forwarder.metadata.namespace, forwarder.spec.announcer_ref.name
