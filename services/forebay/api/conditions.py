"""Conditions on a resource's spec, each of which is both evaluated here and written as CEL for an admission policy.

Fields are named as in manifests, relative to the spec; `a.b` refers to a nested field.
"""

import json
import re
from dataclasses import dataclass
from typing import Any, Protocol

from pydantic.alias_generators import to_snake

from forebay.api.rules import get_field
from forebay.api.v1alpha1 import Resource

LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"
SPEC = "variables.spec"
APPLIED = "variables.applied"
OWNED = "variables.owned"
"""The variables of the policy: the spec, the text of `LAST_APPLIED`, and the fields of each server-side apply."""


class Condition(Protocol):
    """A statement about a resource."""

    def holds(self, resource: Resource) -> bool:
        """Return whether it is true."""

    @property
    def cel(self) -> str:
        """The same as an expression."""


@dataclass(frozen=True)
class Has:
    """A field has a value."""

    field: str

    def holds(self, resource: Resource) -> bool:
        """See `Condition`."""
        return _value(resource, self.field) is not None

    @property
    def cel(self) -> str:
        """See `Condition`."""
        parts = self.field.split(".")
        return " && ".join(f"has({'.'.join([SPEC, *parts[: depth + 1]])})" for depth in range(len(parts)))


@dataclass(frozen=True)
class Equals:
    """A field has a certain value."""

    field: str
    value: str | int | bool

    def holds(self, resource: Resource) -> bool:
        """See `Condition`."""
        return bool(_value(resource, self.field) == self.value)

    @property
    def cel(self) -> str:
        """See `Condition`."""
        return f"{Has(self.field).cel} && {SPEC}.{self.field} == {json.dumps(self.value)}"


@dataclass(frozen=True)
class Matches:
    """A text field contains a match of a regular expression."""

    field: str
    pattern: str

    def holds(self, resource: Resource) -> bool:
        """See `Condition`."""
        text = _value(resource, self.field)
        return text is not None and re.search(self.pattern, text) is not None

    @property
    def cel(self) -> str:
        """See `Condition`."""
        return f"{Has(self.field).cel} && {SPEC}.{self.field}.matches({json.dumps(self.pattern)})"


@dataclass(frozen=True)
class Lists:
    """A list has one of `items`, or any item if none is given."""

    field: str
    items: tuple[str, ...] = ()

    def holds(self, resource: Resource) -> bool:
        """See `Condition`."""
        return any(not self.items or each in self.items for each in _value(resource, self.field) or ())

    @property
    def cel(self) -> str:
        """See `Condition`."""
        test = f"item in {json.dumps(self.items)}" if self.items else "true"
        return f"{Has(self.field).cel} && {SPEC}.{self.field}.exists(item, {test})"


@dataclass(frozen=True)
class Unchosen:
    """A field has its default, and the author has not stated that.

    The API server fills in defaults, after which only the record of an apply tells which fields were stated. Helm 3
    and `kubectl create` leave no record. The policy is then silent, because stating the field could not end a warning.
    """

    field: str
    default: str | int | bool

    def holds(self, resource: Resource) -> bool:
        """See `Condition`."""
        if _value(resource, self.field) not in (None, self.default):
            return False
        if resource.metadata.generation:  # It comes from a cluster.
            return self._key not in resource.metadata.annotations.get(LAST_APPLIED, "")
        path, _, name = self.field.rpartition(".")
        parent = _value(resource, path) if path else _spec(resource)
        return parent is None or to_snake(name) not in parent.model_fields_set

    @property
    def cel(self) -> str:
        """See `Condition`."""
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
        """See `Condition`."""
        return all(each.holds(resource) for each in self._parts)

    @property
    def cel(self) -> str:
        """See `Condition`."""
        return " && ".join(each.cel for each in self._parts)


class AnyOf:
    """At least one of several conditions holds."""

    def __init__(self, *parts: Condition) -> None:
        self._parts = parts

    def holds(self, resource: Resource) -> bool:
        """See `Condition`."""
        return any(each.holds(resource) for each in self._parts)

    @property
    def cel(self) -> str:
        """See `Condition`."""
        return f"({' || '.join(each.cel for each in self._parts)})"


class Not:
    """None of several conditions holds."""

    def __init__(self, *parts: Condition) -> None:
        self._any = AnyOf(*parts)

    def holds(self, resource: Resource) -> bool:
        """See `Condition`."""
        return not self._any.holds(resource)

    @property
    def cel(self) -> str:
        """See `Condition`."""
        return f"!{self._any.cel}"


def with_server_side_record(body: dict[str, Any]) -> dict[str, Any]:
    """Return an object of a cluster with the fields of its server-side applies in `LAST_APPLIED`, for `Unchosen`."""
    metadata = body["metadata"]
    applies = (each.get("fieldsV1", {}) for each in metadata.get("managedFields", ()) if each["operation"] == "Apply")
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
