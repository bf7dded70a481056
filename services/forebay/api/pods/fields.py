"""Helps to build Kubernetes objects without empty fields, which is the form that the API server returns."""

from typing import Any

type Body = dict[str, Any]
"""A Kubernetes object, or part of one, as JSON."""


def non_empty(**fields: Any) -> Body:
    """Return the keyword arguments as a dict, without those that are empty, None, zero or false.

    Kubernetes then applies its own defaults to the omitted fields.
    """
    return {name: value for name, value in fields.items() if value}
