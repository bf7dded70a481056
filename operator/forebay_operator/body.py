"""Objects of Kubernetes as all rooms of the operator have them."""

from collections.abc import Mapping
from typing import Any, TypeAlias

Body: TypeAlias = dict[str, Any]
"""An object of Kubernetes, or a part of one, as JSON."""
Identity: TypeAlias = tuple[str, str, str]
"""Kind, namespace and name."""


def identity_of(body: Mapping[str, Any]) -> Identity:
    """Kind, namespace and name of an object."""
    return body["kind"], body["metadata"]["namespace"], body["metadata"]["name"]


def name_of(resource: Mapping[str, Any]) -> str:
    """The name of a resource."""
    return str(resource["metadata"]["name"])


def referenced_name(resource: Mapping[str, Any], field: str) -> str:
    """The name in a reference of a spec; empty where there is none, as in a resource of another version."""
    reference = (resource.get("spec") or {}).get(field) or {}
    return str(reference.get("name", ""))


def is_terminating(resource: Body) -> bool:
    """Whether a resource is being deleted: it is left alone then."""
    return "deletionTimestamp" in resource["metadata"]
