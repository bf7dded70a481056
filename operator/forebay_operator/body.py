"""The JSON form of Kubernetes objects, and accessors for their common fields."""

from collections.abc import Mapping
from typing import Any, TypeAlias

Body: TypeAlias = dict[str, Any]
"""A Kubernetes object, or part of one, as JSON."""
Identity: TypeAlias = tuple[str, str, str]
"""Kind, namespace and name."""


def identity_of(body: Mapping[str, Any]) -> Identity:
    """Return an object's kind, namespace and name."""
    return body["kind"], body["metadata"]["namespace"], body["metadata"]["name"]


def name_of(resource: Mapping[str, Any]) -> str:
    """Return an object's name."""
    return str(resource["metadata"]["name"])


def referenced_name(resource: Mapping[str, Any], field: str) -> str:
    """Return the name in the reference `spec.<field>`, or an empty string if there is none."""
    reference = (resource.get("spec") or {}).get(field) or {}
    return str(reference.get("name", ""))


def is_terminating(resource: Body) -> bool:
    """Return whether an object is being deleted."""
    return "deletionTimestamp" in resource["metadata"]
