"""Decides which gRPC methods a service allows to a principal, including the default for an empty `spec.access`."""

from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, replace
from fnmatch import fnmatchcase

from forebay.api.access.expansion import Rules, expanded
from forebay.api.access.methods import LINK, granted
from forebay.api.access.principals import CLIENTS, FOREBAY, KUBECTL, client_of, server_principal
from forebay.api.v1alpha1 import AccessRule, Service

EVERYBODY = (AccessRule(principal="*"),)


@dataclass(frozen=True)
class Policy:
    """Who may call which gRPC methods of a service. What it does not allow is denied."""

    rules: Rules
    """The access rules, with all roles and reserved words expanded."""
    namespace: str = ""
    clients: frozenset[str] | None = None
    """The names in `spec.clients`. None outside Kubernetes, where no operator issues certificates for them."""
    trusts_clients: bool = False
    """Whether each of `clients` may call every method. There can be more clients than a list of rules may have."""

    def including(self, rules: Sequence[AccessRule]) -> Policy:
        """Return this policy with further rules, which must be expanded."""
        return replace(self, rules=(*self.rules, *rules))

    def unlisted_client(self, names: Sequence[str]) -> str:
        """Return the client among a certificate's names that `spec.clients` lacks, or an empty string.

        No rule admits such a client.
        """
        if self.clients is None:
            return ""
        clients = (client_of(name, self.namespace) for name in names)
        return next((client for client in clients if client not in ("", KUBECTL) and client not in self.clients), "")

    def globs(self, names: Sequence[str]) -> list[str]:
        """Return the globs of the methods that a caller with these certificate names may call."""
        if self.unlisted_client(names):
            return []
        if self.trusts_clients and any(client_of(name, self.namespace) in (self.clients or ()) for name in names):
            return ["*"]
        return [glob for rule in self.rules if applies_to(rule, names) for glob in rule.methods]

    def missing_rule(self, principal: str, methods: Iterable[str]) -> str:
        """Return, in YAML, the rule that a principal lacks to call these methods, or an empty string."""
        denied = [method.rpartition("/")[2] for method in methods if not granted(self.globs([principal]), method)]
        rule = f"{{principal: {principal}, methods: [{', '.join(denied)}]}}"
        return (rule + self.default_reminder) if denied else ""

    @property
    def default_reminder(self) -> str:
        """Words for a remedy that adds a rule: the first rule replaces the default, and would lock out others."""
        return f", with rules for {FOREBAY} and {CLIENTS}," if self.trusts_clients else ""


OPEN = Policy(EVERYBODY)
"""The default outside Kubernetes, where the user has chosen the CA whose certificates get in."""


def make_policy(
    rules: Sequence[AccessRule], kind: str, namespace: str, clients: Collection[str], *, in_cluster: bool
) -> Policy:
    """Return the policy that a service's `spec.access` and `spec.clients` state."""
    if not in_cluster:
        return Policy(expanded(rules, kind, namespace, clients)) if rules else OPEN
    stated = expanded(rules or default_rules(kind, namespace), kind, namespace, clients)
    return Policy(stated, namespace, frozenset(clients), trusts_clients=not rules)


def policy_of(service: Service, *, in_cluster: bool = True) -> Policy:
    """Return the policy of a service's resource."""
    spec = service.spec
    return make_policy(spec.access, service.kind, service.metadata.namespace, spec.clients, in_cluster=in_cluster)


def default_rules(kind: str, namespace: str) -> Rules:
    """Return whom a service in a cluster admits besides its clients if `spec.access` is empty."""
    routers = AccessRule(principal=server_principal("Router", "*", namespace), methods=(LINK.rpartition("/")[2],))
    return AccessRule(principal=FOREBAY), *([routers] if kind == "Router" else [])


def applies_to(rule: AccessRule, names: Sequence[str]) -> bool:
    """Return whether an expanded rule matches a caller with these names. Only `*` matches a caller without any."""
    return any(fnmatchcase(name, rule.principal) for name in names or ("",))
