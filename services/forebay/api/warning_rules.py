"""Warnings about risky settings of a single resource.

`forebay validate` shows them, and so does `kubectl apply` through the Helm chart's admission policy.
"""

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from forebay.api.conditions import AllOf, Condition, Equals, Has, Lists, Not
from forebay.api.kinds import SERVICE_KINDS
from forebay.api.v1alpha1 import Resource
from forebay.api.violations import Violation

IGNORE_WARNINGS = "forebay.dev/ignore-warnings"
"""Annotation that turns off warnings. Its value is a comma-separated list of fields, such as `spec.tls`."""


class WarningRule(NamedTuple):
    """A check that warns about a risky value in one spec field of a resource kind."""

    kind: str
    field: str
    condition: Condition
    problem: str
    remedy: str

    @property
    def violation(self) -> Violation:
        """The warning as a `Violation`: the field's path, and a message with the problem and the remedy."""
        return Violation(("spec", *self.field.split(".")), f"{self.problem}; {self.remedy}")


def warnings_of(resource: Resource, rules: Iterable[WarningRule]) -> Iterator[Violation]:
    """Yield the warnings that apply to a resource, except those that its annotation silences."""
    ignored = [field.strip() for field in resource.metadata.annotations.get(IGNORE_WARNINGS, "").split(",")]
    for rule in rules:
        if rule.kind == resource.kind and f"spec.{rule.field}" not in ignored and rule.condition.holds(resource):
            yield rule.violation


def how_to_ignore(field: str) -> str:
    """Return the remedy that silences the warning about a field."""
    return f"add the annotation `{IGNORE_WARNINGS}: spec.{field}`"


def _empty_start(kind: str) -> WarningRule:
    field = "restoreFrom.allowEmpty"
    return WarningRule(
        kind,
        field,
        AllOf(Equals(field, True), Not(Has("restoreFrom.backup"))),
        f"is true, so a mistyped location starts the {kind} without its data",
        f"remove it once the first backup exists, or {how_to_ignore(field)}",
    )


def _custom_certificate(kind: str) -> Iterator[WarningRule]:
    replaces_own = AllOf(Has("tls"), Not(Equals("tls.trustClients", False)))
    yield WarningRule(
        kind,
        "serverNames",
        AllOf(replaces_own, Lists("serverNames")),
        "has no effect, because spec.tls replaces the operator's certificate",
        "set spec.tls.trustClients to false, or remove one of them",
    )


DEFAULTS = (
    WarningRule(
        "Store",
        "minInSyncReplicas",
        AllOf(Equals("mirrors", 1), Not(Has("minInSyncReplicas"))),
        "is not set, so a primary that has lost its only mirror confirms alone",
        "set spec.mirrors to 2, or set it to 1 to keep publishing on one volume",
    ),
    _empty_start("Store"),
    _empty_start("Outfeed"),
)
"""The rules that warn about settings, mostly defaults, that can lose data or stop the flow of messages."""

EXPOSURES = tuple(rule for kind in SERVICE_KINDS for rule in _custom_certificate(kind))
"""The rules that warn about custom server certificates."""
