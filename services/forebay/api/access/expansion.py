"""Replaces the reserved words and roles in access rules with the principals and methods that they stand for."""

from collections.abc import Collection, Iterable, Iterator, Sequence

from forebay.api.access.methods import granted
from forebay.api.access.principals import CLIENTS, FOREBAY, KUBECTL, NOBODY, client_principal, resource_principal
from forebay.api.access.roles import RESOURCE_METHODS, ROLES
from forebay.api.v1alpha1 import AccessRule

Rules = tuple[AccessRule, ...]
ADMIT_NOBODY = (AccessRule(principal=NOBODY),)


def expanded(rules: Sequence[AccessRule], kind: str, namespace: str, clients: Collection[str]) -> Rules:
    """Return access rules with each role and reserved word replaced by the methods or principals it stands for.

    `clients` are the client names that replace the reserved word `@clients`.
    """
    found: list[AccessRule] = []
    for rule in _with_named_clients(rules, namespace, clients):
        methods = tuple(method for entry in rule.methods for method in ROLES[kind].get(entry, (entry,)))
        if rule.principal == FOREBAY:
            found += _forebay_rules(methods, kind, namespace)
        else:
            found.append(_rule(rule.principal, methods))
    return tuple(found)


def _with_named_clients(rules: Sequence[AccessRule], namespace: str, clients: Collection[str]) -> Rules:
    """Replace each access rule for the reserved word `@clients` with one rule for each named client.

    The new rules come last, so that they are the ones lost if the list is later cut to its maximum length.
    """
    others = [rule for rule in rules if rule.principal != CLIENTS]
    shared = [rule for rule in rules if rule.principal == CLIENTS]
    named = [_rule(client_principal(client, namespace), rule.methods) for client in clients for rule in shared]
    return (*others, *named) or (ADMIT_NOBODY if rules else ())


def _forebay_rules(globs: Sequence[str], kind: str, namespace: str) -> Iterator[AccessRule]:
    yield _rule(client_principal(KUBECTL, namespace), globs)
    for caller, needed in RESOURCE_METHODS[kind].items():
        if methods := [part for method in needed for part in granted(globs, method)]:
            yield _rule(resource_principal(caller, "*", namespace), methods)


def _rule(principal: str, methods: Iterable[str]) -> AccessRule:
    # Not validated, because roles may exceed the limit on the methods of a stated rule.
    return AccessRule.model_construct(principal=principal, methods=tuple(dict.fromkeys(methods)))
