"""Helpers for building objects in the canonical form that the API server returns."""

from forebay.api.pods.fields import non_empty as non_empty
from forebay.api.quantities import format_size
from forebay_operator.body import Body


def with_memory(wanted: Body, requested: int, limit: int) -> Body:
    """Return resource requirements with the memory request and limit replaced."""
    memory = {"requests": requested, "limits": limit}
    sections = {part: {**wanted.get(part, {}), "memory": quantity(size)} for part, size in memory.items()}
    return {**wanted, **sections}


def quantity(size: int) -> str:
    """Format bytes as a canonical Kubernetes quantity, so that it reads back unchanged."""
    text = format_size(size).removesuffix("B")
    return text if text.endswith("i") else text.replace("K", "k")
