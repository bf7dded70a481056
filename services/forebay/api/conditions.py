"""Tests on a resource's spec, such as "this field is set", from which the warning rules are built.

Each test can be evaluated in Python, and can be written as a CEL expression for Kubernetes' admission policy. Fields
are named as in manifests, relative to the spec; `a.b` refers to a nested field.
"""

import json
from dataclasses import dataclass
from typing import Any, Protocol

from pydantic.alias_generators import to_snake

from forebay.api.rules import get_field
from forebay.api.v1alpha1 import Resource

LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"
SPEC = "variables.spec"
APPLIED = "variables.applied"
OWNED = "variables.owned"
"""The admission policy's CEL variable that lists the spec fields which were set by server-side apply."""


class Condition(Protocol):
    """A test on a resource's spec, which can be evaluated in Python or written as a CEL expression."""

    def holds(self, resource: Resource) -> bool:
        """Return whether the condition is true for a resource."""

    @property
    def cel(self) -> str:
        """The condition as a CEL expression."""


@dataclass(frozen=True)
class Has:
    """A condition that holds if the spec field `field` is set."""

    field: str

    def holds(self, resource: Resource) -> bool:
        """Return whether the condition is true for a resource."""
        return _value(resource, self.field) is not None

    @property
    def cel(self) -> str:
        """The condition as a CEL expression."""
        parts = self.field.split(".")
        return " && ".join(f"has({'.'.join([SPEC, *parts[: depth + 1]])})" for depth in range(len(parts)))


@dataclass(frozen=True)
class Equals:
    """A condition that holds if the spec field `field` equals a given value."""

    field: str
    value: str | int | bool

    def holds(self, resource: Resource) -> bool:
        """Return whether the condition is true for a resource."""
        return bool(_value(resource, self.field) == self.value)

    @property
    def cel(self) -> str:
        """The condition as a CEL expression."""
        return f"{Has(self.field).cel} && {SPEC}.{self.field} == {json.dumps(self.value)}"


@dataclass(frozen=True)
class Lists:
    """A condition that holds if a list field of the spec contains one of `items`.

    If `items` is empty, it holds for any non-empty list.
    """

    field: str
    items: tuple[str, ...] = ()

    def holds(self, resource: Resource) -> bool:
        """Return whether the condition is true for a resource."""
        return any(not self.items or item in self.items for item in _value(resource, self.field) or ())

    @property
    def cel(self) -> str:
        """The condition as a CEL expression."""
        test = f"item in {json.dumps(self.items)}" if self.items else "true"
        return f"{Has(self.field).cel} && {SPEC}.{self.field}.exists(item, {test})"


@dataclass(frozen=True)
class Unchosen:
    """A condition that holds if a field has its default value, and the manifest did not set it explicitly.

    The API server fills in defaults. After that, only the last-applied annotation or the managed fields of a
    server-side apply show which fields the author set. Helm 3 and `kubectl create` leave neither. The admission policy
    gives no warning then, because the author could not silence it by setting the field.
    """

    field: str
    default: str | int | bool

    def holds(self, resource: Resource) -> bool:
        """Return whether the condition is true for a resource."""
        if _value(resource, self.field) not in (None, self.default):
            return False
        if resource.metadata.generation:  # It comes from a cluster.
            return self._key not in resource.metadata.annotations.get(LAST_APPLIED, "")
        path, _, name = self.field.rpartition(".")
        parent = _value(resource, path) if path else _spec(resource)
        return parent is None or to_snake(name) not in parent.model_fields_set

    @property
    def cel(self) -> str:
        """The condition as a CEL expression."""
        is_default = AnyOf(Not(Has(self.field)), Equals(self.field, self.default))
        keys = [json.dumps(f"f:{part}") for part in self.field.split(".")]
        steps = (f"{key} in fields{''.join(f'[{outer}]' for outer in keys[:depth])}" for depth, key in enumerate(keys))
        is_recorded = f"({APPLIED} != '' || size({OWNED}) > 0)"
        is_stated = f"{APPLIED}.contains({json.dumps(self._key)}) || {OWNED}.exists(fields, {' && '.join(steps)})"
        return f"{is_default.cel} && {is_recorded} && !({is_stated})"

    @property
    def _key(self) -> str:
        return f'"{self.field.rpartition(".")[2]}":'


class AllOf:
    """All of several conditions hold."""

    def __init__(self, *parts: Condition) -> None:
        self._parts = parts

    def holds(self, resource: Resource) -> bool:
        """Return whether the condition is true for a resource."""
        return all(part.holds(resource) for part in self._parts)

    @property
    def cel(self) -> str:
        """The condition as a CEL expression."""
        return " && ".join(part.cel for part in self._parts)


class AnyOf:
    """At least one of several conditions holds."""

    def __init__(self, *parts: Condition) -> None:
        self._parts = parts

    def holds(self, resource: Resource) -> bool:
        """Return whether the condition is true for a resource."""
        return any(part.holds(resource) for part in self._parts)

    @property
    def cel(self) -> str:
        """The condition as a CEL expression."""
        return f"({' || '.join(part.cel for part in self._parts)})"


class Not:
    """A condition that is true if all of the given conditions are false."""

    def __init__(self, *parts: Condition) -> None:
        self._any = AnyOf(*parts)

    def holds(self, resource: Resource) -> bool:
        """Return whether the condition is true for a resource."""
        return not self._any.holds(resource)

    @property
    def cel(self) -> str:
        """The condition as a CEL expression."""
        return f"!{self._any.cel}"


def with_server_side_record(body: dict[str, Any]) -> dict[str, Any]:
    """Return a Kubernetes object whose last-applied annotation also lists its server-side applied spec fields.

    The condition `Unchosen` reads that annotation to learn which fields the author set explicitly.
    """
    metadata = body["metadata"]
    applies = (
        entry.get("fieldsV1", {}) for entry in metadata.get("managedFields", ()) if entry["operation"] == "Apply"
    )
    owned = [fields["f:spec"] for fields in applies if "f:spec" in fields]
    if not owned:
        return body
    annotations = metadata.get("annotations", {})
    record = annotations.get(LAST_APPLIED, "") + json.dumps(owned).replace('"f:', '"')
    return body | {"metadata": metadata | {"annotations": annotations | {LAST_APPLIED: record}}}


def _spec(resource: Resource) -> Any:
    return get_field(resource, "spec")


def _value(resource: Resource, field: str) -> Any:
    return get_field(_spec(resource), field)
