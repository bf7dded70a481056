"""Finds the `@` principals and roles in access rules that stand for nothing, such as misspelled ones."""

from collections.abc import Iterator, Sequence

from forebay.api.access.principals import RESERVED_PREFIX, RESERVED_WORDS
from forebay.api.access.roles import ROLE_PREFIX, ROLES
from forebay.api.v1alpha1 import Service
from forebay.api.values import quote_value
from forebay.api.violations import Path, Violation


def unknown_words(service: Service) -> Iterator[Violation]:
    """Yield a violation for each `@` principal and each role that the service's kind does not have."""
    roles = tuple(ROLES[service.kind])
    for number, rule in enumerate(service.spec.access):
        path = "spec", "access", number
        if rule.principal.startswith(RESERVED_PREFIX) and rule.principal not in RESERVED_WORDS:
            yield _violation((*path, "principal"), rule.principal, RESERVED_WORDS)
        for position, method in enumerate(rule.methods):
            if method.startswith(ROLE_PREFIX) and method not in roles:
                yield _violation((*path, "methods", position), method, roles)


def _violation(path: Path, word: str, known: Sequence[str]) -> Violation:
    return Violation(path, f"{quote_value(word)} is unknown; use one of {', '.join(known)}")
