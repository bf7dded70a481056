"""Tests on a resource's spec, such as "this field is set", from which the warning rules are built.

Each test can be evaluated in Python, and can be written as a CEL expression for Kubernetes' admission policy. Fields
are named as in manifests, relative to the spec; `a.b` refers to a nested field.
"""

import json
from dataclasses import dataclass
from typing import Any, Protocol

from forebay.api.rules import get_field
from forebay.api.v1alpha1 import Resource

SPEC = "variables.spec"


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


@dataclass(frozen=True)
class Not:
    """A condition that is true if another one is false."""

    part: Condition

    def holds(self, resource: Resource) -> bool:
        """Return whether the condition is true for a resource."""
        return not self.part.holds(resource)

    @property
    def cel(self) -> str:
        """The condition as a CEL expression."""
        return f"!({self.part.cel})"


def _value(resource: Resource, field: str) -> Any:
    return get_field(get_field(resource, "spec"), field)
