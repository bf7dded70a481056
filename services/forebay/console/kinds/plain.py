"""The page of a resource kind that has no module of its own: its spec, conditions and problems."""

import re
from collections.abc import Mapping

from forebay.api.kinds import RESOURCE_KINDS, ResourceKind
from forebay.console.kind import Kind
from forebay.console.model import Item
from forebay.console.source import Ref, Resource
from forebay.runtime.monitoring.status_page import Health


def derive(resource: Resource, items: Mapping[Ref, Item]) -> Item:
    """Return a resource's item. It is ready if the operator says so or, without one, if its service responds."""
    if resource.status:
        conditions = resource.status.get("conditions", ())
        is_ready = any(each["type"] == "Ready" and each["status"] == "True" for each in conditions)
    else:
        service = items.get(resource.parent)
        is_ready = service is not None and service.data is not None
    if is_ready:
        return Item(resource.ref, Health.OK, "ready")
    return Item(resource.ref, Health.UNKNOWN, "unknown")


def plain_kind(kind: ResourceKind) -> Kind:
    """Describe a kind by its entry in the registry."""
    plural = kind.name[:-1] + kind.plural[len(kind.name) - 1 :]
    words = " ".join(re.findall("[A-Z][a-z]*", plural))
    owners = [kind.parent] if kind.parent else []
    return Kind(kind.name, words.capitalize(), owners=owners, derive=derive, in_topology=False)


def with_plain_kinds(*described: Kind) -> dict[str, Kind]:
    """Return the kinds by name, with a plain one for every other resource kind. A child follows its siblings."""
    kinds = list(described)
    names = {kind.name for kind in described}
    for kind in RESOURCE_KINDS.values():
        if kind.name not in names:
            family = [at for at, each in enumerate(kinds) if [kind.parent] in ([each.name], [*each.owners])]
            kinds.insert(max(family, default=len(kinds)) + 1, plain_kind(kind))
    return {kind.name: kind for kind in kinds}
