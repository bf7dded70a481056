"""The applied configuration revision and the result for each of its resources."""

from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from forebay.runtime.errors import FieldViolation


class ResourceResult(NamedTuple):
    """The result of applying one resource."""

    kind: str
    namespace: str
    name: str
    uid: str = ""
    generation: int = 0
    """The `metadata.generation` that this result refers to."""
    violations: tuple[FieldViolation, ...] = ()
    """The reasons that the resource was not applied; empty if it was."""
    warnings: tuple[str, ...] = ()
    """Problems that did not prevent it, such as fields that this version does not know."""

    @property
    def identity(self) -> tuple[str, str, str]:
        """Kind, namespace and name."""
        return self.kind, self.namespace, self.name

    def with_violations(self, *violations: FieldViolation) -> "ResourceResult":
        """Return a copy with additional violations."""
        return self._replace(violations=(*self.violations, *violations))

    def but(self, *violations: FieldViolation) -> "ResourceResult":
        """Call `with_violations`. This former name is kept for compatibility."""
        return self.with_violations(*violations)

    @property
    def applied(self) -> bool:
        """Whether this generation is in effect. If not, the last valid one stays in effect."""
        return not self.violations


class Revisions:
    """The applied revision and its results."""

    def __init__(self) -> None:
        self.current = 0
        """0 until a configuration is applied."""
        self.results: tuple[ResourceResult, ...] = ()

    def is_newer(self, revision: int) -> bool:
        """Return whether a revision should be applied. Older ones come from a delayed sender."""
        return revision > self.current

    def applied(self, revision: int, results: Sequence[ResourceResult]) -> None:
        """Record that a revision was applied."""
        self.current, self.results = revision, tuple(results)


def with_violations(
    results: Iterable[ResourceResult], kind: str, namespace: str, violations: Mapping[str, FieldViolation]
) -> list[ResourceResult]:
    """Add violations, given by name, to the results of one kind and namespace."""
    if not violations:
        return list(results)
    found = {(kind, namespace, name): violation for name, violation in violations.items()}
    return [
        result.with_violations(found[result.identity]) if result.identity in found else result for result in results
    ]
