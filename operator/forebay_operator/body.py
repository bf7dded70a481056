"""The JSON form of Kubernetes objects, and accessors for their common fields."""

from collections.abc import Mapping
from typing import Any

from forebay.api.pods.fields import Body as Body

type Identity = tuple[str, str, str]
"""The identity of a Kubernetes object: its kind, namespace and name."""


def identity_of(body: Mapping[str, Any]) -> Identity:
    """Return an object's kind, namespace and name."""
    return body["kind"], body["metadata"]["namespace"], body["metadata"]["name"]


def name_of(resource: Mapping[str, Any]) -> str:
    """Return an object's name."""
    return str(resource["metadata"]["name"])


def referenced_name(resource: Mapping[str, Any], field: str) -> str:
    """Return the name in `spec.<field>`, as `NAMESPACE/NAME` if it is in another namespace, or empty if unset."""
    reference = (resource.get("spec") or {}).get(field) or {}
    name, namespace = str(reference.get("name", "")), reference.get("namespace")
    return f"{namespace}/{name}" if namespace and namespace != resource["metadata"]["namespace"] else name


def referenced_namespace(resource: Mapping[str, Any], field: str) -> str:
    """Return the namespace of the resource that `spec.<field>` refers to."""
    return referenced_name(resource, field).rpartition("/")[0] or str(resource["metadata"]["namespace"])


def is_terminating(resource: Body) -> bool:
    """Return whether an object is being deleted."""
    return "deletionTimestamp" in resource["metadata"]
