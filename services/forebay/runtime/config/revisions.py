"""The applied configuration revision and the result for each of its resources."""

from collections.abc import Iterable, Mapping, Sequence
from secrets import token_hex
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
        self.token = ""
        """Identifies `results`, also across restarts."""
        self._previous: tuple[str, tuple[ResourceResult, ...]] = ("", ())

    def is_newer(self, revision: int) -> bool:
        """Return whether a revision should be applied. Older ones come from a delayed sender."""
        return revision > self.current

    def applied(self, revision: int, results: Sequence[ResourceResult]) -> None:
        """Record that a revision was applied."""
        self._previous = self.token, self.results
        self.current = revision
        self.results = tuple(results)
        self.token = token_hex(8)

    def changes_since(self, token: str) -> tuple[list[ResourceResult], list[ResourceResult]] | None:
        """Return the new and the outdated results; None unless the token is the present or the previous one."""
        if not token or token not in (self.token, self._previous[0]):
            return None
        if token == self.token:
            return [], []
        before = set(self._previous[1])
        return [each for each in self.results if each not in before], list(before.difference(self.results))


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
