"""Helpers for building objects in the canonical form that the API server returns."""

from typing import Any

from forebay.api.quantities import format_size
from forebay_operator.body import Body


def non_empty(**fields: Any) -> Body:
    """Return the fields that have a value, leaving the others to the API server's defaults."""
    return {name: value for name, value in fields.items() if value}


def with_memory(wanted: Body, requested: int, limit: int) -> Body:
    """Return resource requirements with the memory request and limit replaced."""
    memory = {"requests": requested, "limits": limit}
    sections = {part: {**wanted.get(part, {}), "memory": quantity(size)} for part, size in memory.items()}
    return {**wanted, **sections}


def quantity(size: int) -> str:
    """Format bytes as a canonical Kubernetes quantity, so that it reads back unchanged."""
    text = format_size(size).removesuffix("B")
    return text if text.endswith("i") else text.replace("K", "k")
