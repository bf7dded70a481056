"""Looks up Forebay's resources and pods in a cluster."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import get_args

from forebay.api import read_objects
from forebay.api.kinds import RESOURCE_KINDS
from forebay.api.v1alpha1 import Service
from forebay.api.violations import suggestion
from forebay.cli.errors import InputError
from forebay.cli.kubectl.errors import ForbiddenError, KubectlError
from forebay.cli.kubectl.kubectl import Kubectl
from forebay.cli.kubectl.objects import MANAGED, Pod, Resource
from forebay.cli.terminal import echo

PLURALS = {name: kind.qualified_plural for name, kind in RESOURCE_KINDS.items()}
SERVICES: dict[str, type[Service]] = {model.__name__: model for model in get_args(Service)}
"""Models of the kinds that run services."""
ALL_KINDS = sorted(SERVICES, key=lambda kind: kind != "Outfeed")
"""The kinds of service that are searched by default when the user gives a name without a kind.

The first kind takes precedence over the others. That is Outfeed, because such a name has always meant an Outfeed.
"""
type Key = tuple[str, str, str]
"""The namespace, kind and name of a resource."""


class ServiceNotFoundError(InputError):
    """The namespace has no service with this name among the kinds that were searched."""

    def __init__(self, kinds: Sequence[str], name: str, known: Sequence[str]) -> None:
        error = not_found(kinds[0] if len(kinds) == 1 else "service", name, known)
        super().__init__(error.message, error.remedy)
        self.kinds = kinds
        self.name = name


@dataclass(frozen=True)
class Inventory:
    """All Forebay resources, and the pods that the operator created for them."""

    resources: Sequence[Resource]
    pods: Sequence[Pod] = ()

    def of(self, kind: str) -> list[Resource]:
        """Return the resources of one kind."""
        return [resource for resource in self.resources if resource.kind == kind]

    @cached_property
    def pods_by_owner(self) -> Mapping[Key, Sequence[Pod]]:
        """The pods of each resource that has any."""
        return _grouped(self.pods, lambda pod: (pod.namespace, *pod.owner))

    @cached_property
    def children_by_parent(self) -> Mapping[Key, Sequence[Resource]]:
        """The child resources of each resource that has any."""
        children = (resource for resource in self.resources if RESOURCE_KINDS[resource.kind].parent_field)
        return _grouped(children, lambda child: child.parent_key)


def _grouped[T](items: Iterable[T], key: Callable[[T], Key]) -> dict[Key, list[T]]:
    groups: dict[Key, list[T]] = {}
    for item in items:
        groups.setdefault(key(item), []).append(item)
    return groups


def inventory(kubectl: Kubectl) -> Inventory:
    """List all resources and pods. Raises `KubectlError`."""
    with_owners = "--show-managed-fields"  # Managed fields show whether a user or the API server set a default.
    try:
        bodies = kubectl.items(",".join(PLURALS.values()), with_owners)
    except ForbiddenError:
        # The role `view` may not list Forwarders.
        visible = (plural for kind, plural in PLURALS.items() if kind != "Forwarder")
        bodies = kubectl.items(",".join(visible), with_owners)
        echo("Warning: Forwarders are not shown, because you may not list them", err=True)
    resources = [Resource(body) for body in bodies]
    pods = [Pod(body) for body in kubectl.items("pods", f"--selector={MANAGED}")]
    return Inventory(resources, pods)


def resolve_service(kubectl: Kubectl, text: str, kinds: Sequence[str] = ()) -> Service:
    """Return the service that a command-line argument `KIND/NAME` or `NAME` refers to.

    If `kinds` is given, the service must be of one of them. For a bare `NAME`, the first of these kinds (by default
    Outfeed) is preferred. If that kind has no such service, the name must be unique among the other kinds.

    Raises `KubectlError`, or `InputError` if the service does not exist.
    """
    word, _, name = text.rpartition("/")
    if not word:
        return _find_by_name(kubectl, name, kinds or ALL_KINDS)
    kind = parse_kind(word)
    if kinds and kind not in kinds:
        forms = " or ".join(f"{allowed.lower()}/NAME" for allowed in kinds)
        raise InputError(f"{text}: this command does not apply to the kind {kind}", f"Specify {forms}.")
    if kind not in SERVICES:
        raise InputError(f"{text}: {kind} is not a service kind", f"Use one of {', '.join(SERVICES)}, e.g. store/main.")
    return get_service(kubectl, SERVICES[kind], name)


def _find_by_name(kubectl: Kubectl, name: str, kinds: Sequence[str]) -> Service:
    found: list[Resource] = []
    refusals: list[ForbiddenError] = []
    for kind in kinds:
        try:
            found += map(Resource, kubectl.items(PLURALS[kind]))
        except ForbiddenError as error:
            refusals.append(error)
        if kind == kinds[0] and any(resource.name == name for resource in found):
            break
    named = [resource for resource in found if resource.name == name]
    if len(named) > 1:
        forms = " or ".join(resource.title.lower() for resource in named)
        raise InputError(f"several services are named {name}", f"Specify {forms}.")
    if named:
        return as_model(SERVICES[named[0].kind], named[0])
    if refusals:
        raise refusals[0]
    raise ServiceNotFoundError(kinds, name, [resource.name for resource in found])


def get_service[S: Service](kubectl: Kubectl, model: type[S], name: str) -> S:
    """Return a service by kind and name. Raises `KubectlError`, or `InputError` if it does not exist."""
    kind = model.__name__
    found = [Resource(body) for body in kubectl.items(PLURALS[kind])]
    for resource in found:
        if resource.name == name:
            return as_model(model, resource)
    raise ServiceNotFoundError([kind], name, [resource.name for resource in found])


def as_model[S: Service](model: type[S], found: Resource) -> S:
    """Parse a resource, filling in defaults. Raises `KubectlError` if this version cannot parse it."""
    reading = read_objects([found.body])[0]
    if not isinstance(reading.resource, model):
        problem = reading.violations[0] if reading.violations else "it cannot be read"
        raise KubectlError(f"{found.title}: {problem}", "Upgrade the plugin to the operator's version.")
    return reading.resource


def parse_kind(word: str) -> str:
    """Return the kind for a singular, plural or short name. Raises `InputError`."""
    words = {
        form: name for name, kind in RESOURCE_KINDS.items() for form in (kind.singular, kind.plural, kind.short_name)
    }
    plain = word.lower().partition(".")[0]
    if plain not in words:
        raise InputError(f"{word} is not a Forebay resource kind", suggest(plain, [*words]))
    return words[plain]


def not_found(kind: str, name: str, known: Sequence[str]) -> InputError:
    """Return the error for an unknown name, with a suggestion from the known ones."""
    if not known:
        return InputError(f"{kind} {name} not found: the namespace has none", "Select another namespace with -n.")
    return InputError(f"{kind} {name} not found", suggest(name, sorted(known)))


def suggest(word: str, known: Sequence[str]) -> str:
    """Return a sentence that suggests a known word in place of an unknown one."""
    remedy = suggestion(word, known)
    return f"{remedy[0].upper()}{remedy[1:]}"
