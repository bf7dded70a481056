"""Errors raised while reading manifests, and the violations that they report."""

from collections.abc import Sequence
from typing import NamedTuple

Path = tuple[str | int, ...]
"""The keys and list indexes that lead from a resource to a field."""


class Violation(NamedTuple):
    """A validation error in one field of a resource."""

    path: Path
    """Location of the field."""
    description: str
    """The error and its remedy."""

    @property
    def field(self) -> str:
        """The path as a string, such as `spec.hosts[0]`."""
        return "".join(f"[{part}]" if isinstance(part, int) else f".{part}" for part in self.path).removeprefix(".")

    def __str__(self) -> str:
        return f"{self.field}: {self.description}" if self.path else self.description


class ApiError(Exception):
    """Base of the errors of this package."""


class ManifestError(ApiError):
    """One or more manifests are invalid."""

    def __init__(self, problems: Sequence[str]) -> None:
        super().__init__("\n".join(problems))
        self.problems = tuple(problems)
        """One line per error, with its location, cause and remedy."""


class SecretError(ApiError):
    """A Secret is malformed, or a referenced Secret or key does not exist."""


class UidsError(ApiError):
    """The file that stores the resources' UIDs outside Kubernetes is corrupt."""
