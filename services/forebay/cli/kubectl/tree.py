"""Arranges resources as trees: each service with its pods and children."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Self

from forebay.api.kinds import RESOURCE_KINDS
from forebay.cli.errors import InputError
from forebay.cli.kubectl.cluster import Inventory, not_found, parse_kind
from forebay.cli.kubectl.objects import Pod, Resource

CHILDREN = [name for name, kind in RESOURCE_KINDS.items() if kind.parent_field]
"""The resource kinds that belong to a parent resource, and appear below it in `kubectl forebay status`."""


@dataclass(frozen=True)
class Branch:
    """A resource with its pods and children."""

    resource: Resource
    pods: Sequence[Pod] = ()
    children: Sequence[Branch] = ()

    def walk(self) -> Iterator[Branch]:
        """Yield this branch and all its descendants."""
        yield self
        for child in self.children:
            yield from child.walk()

    @classmethod
    def of(cls, resource: Resource, inventory: Inventory) -> Self:
        """Build the tree of one resource for `kubectl forebay status`, with its pods and child resources."""
        key = resource.namespace, resource.kind, resource.name
        pods = inventory.pods_by_owner.get(key, ())
        found = inventory.children_by_parent.get(key, ())
        children = sorted(found, key=lambda child: (CHILDREN.index(child.kind), child.name))
        return cls(resource, _by_name(pods), [cls.of(child, inventory) for child in children])


def trees(inventory: Inventory) -> list[Branch]:
    """Arrange all resources as trees for `kubectl forebay status`, ordered by namespace.

    The roots are the Spills, the services, and any child resources whose parent does not exist.
    """
    keys = {(resource.namespace, resource.kind, resource.name) for resource in inventory.resources}
    roots = [
        resource
        for kind in RESOURCE_KINDS
        for resource in _by_name(inventory.of(kind))
        if kind not in CHILDREN or resource.parent_key not in keys
    ]
    return [Branch.of(root, inventory) for root in sorted(roots, key=lambda root: root.namespace)]


def find_trees(inventory: Inventory, text: str) -> list[Branch]:
    """Return the trees rooted at `KIND/NAME`. Raises `InputError` if there is no such resource."""
    word, slash, name = text.partition("/")
    if not slash or not name:
        raise InputError(f"{text} is not a resource reference", "Specify KIND/NAME, e.g. outfeed/hub.")
    kind = parse_kind(word)
    found = [resource for resource in inventory.of(kind) if resource.name == name]
    if not found:
        raise not_found(kind, name, [resource.name for resource in inventory.of(kind)])
    return [Branch.of(resource, inventory) for resource in found]


def _by_name[T: (Pod, Resource)](objects: Sequence[T]) -> list[T]:
    return sorted(objects, key=lambda resource: resource.name)
