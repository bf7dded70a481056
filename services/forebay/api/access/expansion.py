"""Replaces the reserved words and roles in access rules with the principals and methods that they stand for."""

from collections.abc import Iterable, Iterator, Sequence

from forebay.api.access.methods import granted
from forebay.api.access.principals import CLIENTS, FOREBAY, KUBECTL, NOBODY, client_principal, resource_principal
from forebay.api.access.roles import RESOURCE_METHODS, ROLES
from forebay.api.v1alpha1 import AccessRule, Service

Rules = tuple[AccessRule, ...]
ADMIT_NOBODY = (AccessRule(principal=NOBODY),)


def rules_of(service: Service) -> Rules:
    """Return the rules of a service as its manifest means them."""
    return expanded(service.spec.access, service.kind, service.metadata.namespace, service.spec.clients)


def expanded(rules: Sequence[AccessRule], kind: str, namespace: str, clients: Sequence[str]) -> Rules:
    """Return rules that have only names and globs. `clients` are those that `@clients` stands for."""
    found: list[AccessRule] = []
    for rule in with_named_clients(rules, namespace, clients):
        methods = tuple(method for each in rule.methods for method in ROLES[kind].get(each, (each,)))
        if rule.principal == FOREBAY:
            found += _forebay_rules(methods, kind, namespace)
        else:
            found.append(_rule(rule.principal, methods))
    return tuple(found)


def with_named_clients(rules: Sequence[AccessRule], namespace: str, clients: Sequence[str]) -> Rules:
    """Replace each rule for `@clients` with one for each client. These come last, in case a limit cuts the list."""
    others = [rule for rule in rules if rule.principal != CLIENTS]
    shared = [rule for rule in rules if rule.principal == CLIENTS]
    named = [_rule(client_principal(client, namespace), rule.methods) for client in clients for rule in shared]
    return (*others, *named) or (ADMIT_NOBODY if rules else ())


def _forebay_rules(globs: Sequence[str], kind: str, namespace: str) -> Iterator[AccessRule]:
    yield _rule(client_principal(KUBECTL, namespace), globs)
    for caller, needed in RESOURCE_METHODS[kind].items():
        if methods := [each for method in needed for each in granted(globs, method)]:
            yield _rule(resource_principal(caller, "*", namespace), methods)


def _rule(principal: str, methods: Iterable[str]) -> AccessRule:
    # Not validated, because roles may exceed the limit on the methods of a stated rule.
    return AccessRule.model_construct(principal=principal, methods=tuple(dict.fromkeys(methods)))
