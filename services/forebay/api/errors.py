"""Errors raised while reading manifests."""

from collections.abc import Sequence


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
    """The UID file is corrupt."""
