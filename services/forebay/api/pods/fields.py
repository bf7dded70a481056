"""Helps to build objects in the canonical form that the API server returns."""

from typing import Any, TypeAlias

Body: TypeAlias = dict[str, Any]
"""A Kubernetes object, or part of one, as JSON."""


def non_empty(**fields: Any) -> Body:
    """Return the fields that have a value, leaving the others to the API server's defaults."""
    return {name: value for name, value in fields.items() if value}
