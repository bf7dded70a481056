"""The generic console page for resource kinds that have no specific one. It shows the spec, conditions and problems."""

import re
from collections.abc import Mapping

from forebay.api.kinds import RESOURCE_KINDS, ResourceKind
from forebay.console.kind import Kind
from forebay.console.model import Item
from forebay.console.source import Ref, Resource
from forebay.runtime.monitoring.status_page import Health


def derive(resource: Resource, items: Mapping[Ref, Item]) -> Item:
    """Build the console's view of a resource that has only a generic page.

    The resource is shown as ready if its Ready condition is true. Without an operator, it is shown as ready if the
    service that it belongs to responds.
    """
    if resource.status:
        conditions = resource.status.get("conditions", ())
        is_ready = any(condition["type"] == "Ready" and condition["status"] == "True" for condition in conditions)
    else:
        service = items.get(resource.parent)
        is_ready = service is not None and service.data is not None
    if is_ready:
        return Item(resource.ref, Health.OK, "ready")
    return Item(resource.ref, Health.UNKNOWN, "unknown")


def plain_kind(kind: ResourceKind) -> Kind:
    """Return the description of a generic console page for a resource kind that has no specific page."""
    plural = kind.name[:-1] + kind.plural[len(kind.name) - 1 :]
    words = " ".join(re.findall("[A-Z][a-z]*", plural))
    owners = [kind.parent] if kind.parent else []
    return Kind(kind.name, words.capitalize(), owners=owners, derive=derive, in_topology=False)


def with_plain_kinds(*described: Kind) -> dict[str, Kind]:
    """Return all console kinds by name: the given ones, and a generic one for each remaining resource kind.

    The order is that of the navigation. A generic kind is placed after the other kinds that belong to the same service.
    """
    kinds = list(described)
    names = {kind.name for kind in described}
    for kind in RESOURCE_KINDS.values():
        if kind.name not in names:
            family = [at for at, other in enumerate(kinds) if [kind.parent] in ([other.name], [*other.owners])]
            kinds.insert(max(family, default=len(kinds)) + 1, plain_kind(kind))
    return {kind.name: kind for kind in kinds}
