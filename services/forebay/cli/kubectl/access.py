"""Shows and evaluates a service's authorization rules, using the service's own authorizer."""

from fnmatch import fnmatchcase
from typing import NamedTuple

from forebay.api.access.expansion import expanded
from forebay.api.access.methods import ATTACH_TO_RECEIVE, ATTACH_TO_SEND, LINK, WHOLE, forms
from forebay.api.access.policy import Policy, default_rules, policy_of
from forebay.api.access.principals import CLIENTS, client_principal, server_principal
from forebay.api.v1alpha1 import AccessRule, Service
from forebay.cli.errors import IncompleteError, InputError
from forebay.cli.kubectl.cluster import resolve_service, suggest
from forebay.cli.kubectl.credentials import client_names
from forebay.cli.kubectl.kubectl import Kubectl
from forebay.cli.options import Output
from forebay.cli.output import print_json, print_table
from forebay.cli.terminal import echo
from forebay.common.errors import PermissionDeniedError
from forebay.hosting.service_methods import REPLICATION, allowed_methods, service_methods
from forebay.pb.store.v1 import store_pb2
from forebay.runtime.security.access import Authorizer, Caller

OPERATOR = "operator.forebay"
"""The name in the operator's certificate."""
NO_RULES_NOTE = "spec.access is empty, so these default rules apply."
USER_NOTE = "The certificateName of a StoreUser needs no rule to call StoreService; this check ignores StoreUsers."
APPLY_NOTE = f"Only {OPERATOR} may apply configuration; health checks are open to everyone."
LIMITS = {ATTACH_TO_SEND: "only to send", ATTACH_TO_RECEIVE: "only to receive and reply"}


class Grant(NamedTuple):
    """One authorization rule."""

    principal: str
    """The caller that the rule applies to: a certificate name, a glob of names, or a keyword such as `@clients`."""
    methods: tuple[str, ...]
    """The gRPC methods that the rule lets the caller use. Each item is a method name, a glob of names, or a role."""
    clients: tuple[str, ...]
    """The service's clients that the rule matches."""


def show_access(kubectl: Kubectl, reference: str, output: Output) -> None:
    """Print the rules of a service. Raises `CliError`."""
    service = resolve_service(kubectl, reference)
    found = grants(service)
    if output is Output.JSON:
        print_json({"default": not service.spec.access, "rules": [grant._asdict() for grant in found]})
        return
    rows = [(grant.principal, " ".join(grant.clients) or "none", " ".join(grant.methods)) for grant in found]
    print_table("", ("principal", "clients", "methods"), rows)
    echo(*([] if service.spec.access else [NO_RULES_NOTE]), APPLY_NOTE, sep="\n")


def grants(service: Service) -> list[Grant]:
    """Return a service's authorization rules (`spec.access` or its default), each with the clients that it matches."""
    defaults = *default_rules(service.kind, service.metadata.namespace), AccessRule(principal=CLIENTS)
    rules = service.spec.access or defaults
    return [Grant(rule.principal, rule.methods, matching_clients(rule, service)) for rule in rules]


def matching_clients(rule: AccessRule, service: Service) -> tuple[str, ...]:
    """Return the names of a service's clients to whose certificates an access rule applies."""
    namespace = service.metadata.namespace
    names = {client: client_principal(client, namespace) for client in client_names(service)}
    globs = [entry.principal for entry in expanded([rule], service.kind, namespace, service.spec.clients)]
    return tuple(client for client, name in names.items() if any(fnmatchcase(name, glob) for glob in globs))


def check_access(kubectl: Kubectl, reference: str, caller: str, method: str, output: Output) -> None:
    """Print whether a caller may call a method. Raises `IncompleteError` if not, or `CliError`."""
    service = resolve_service(kubectl, reference)
    principal = client_principal(caller, service.metadata.namespace) if caller in client_names(service) else caller
    full = full_method(service.kind, method)
    denial = denial_at(service, principal, full)
    limit = "" if denial else limit_at(service, principal, full)
    if output is Output.JSON:
        result = {"principal": principal, "method": full, "allowed": not denial, "reason": denial}
        print_json(result | ({"limit": limit} if limit else {}))
    elif not denial:
        echo(f"yes: {principal} may call {full}" + (f", but {limit}" if limit else ""))
    if denial:
        if full.startswith(f"{store_pb2.DESCRIPTOR.package}.StoreService/"):
            echo(USER_NOTE, err=True)
        raise IncompleteError(denial)


def limit_at(service: Service, principal: str, method: str) -> str:
    """Return the restriction that applies when a principal calls a gRPC method, or "" if there is none.

    Some roles allow only part of what a method can do. An example result is "only to send".
    """
    allowed = allowed_methods(policy_of(service), service.kind, principal)
    return next((LIMITS[part] for part in allowed if WHOLE.get(part) == method), "")


def denial_at(service: Service, principal: str, method: str) -> str:
    """Return why a service would refuse a principal's call of a gRPC method, or "" if it would allow it.

    `denial_reason` checks only the access rules. This function also covers the calls between the service's own pods,
    which need no rule.
    """
    is_own_pod = principal == server_principal(service.kind, service.metadata.name, service.metadata.namespace)
    if is_own_pod and method in (LINK, *REPLICATION):
        return ""
    if method in REPLICATION:
        return f"{principal} may not call {method}: only the Store's own pods may call it"
    return denial_reason(policy_of(service), principal, method)


def denial_reason(policy: Policy, principal: str, method: str) -> str:
    """Return why the access rules forbid a caller (`principal`) to call a gRPC method.

    Returns an empty string if the call is allowed. `method` has the form `package.Service/Method`.
    """
    authorizer = Authorizer(lambda: policy, OPERATOR)
    try:
        authorizer.check(Caller((principal,), secure=True, loopback=False), method)
    except PermissionDeniedError as error:
        return error.message
    return ""


def full_method(kind: str, text: str) -> str:
    """Expand `Method` or `Service/Method` to `package.Service/Method`.

    Raises `InputError` if the service kind has no such method.
    """
    known = {form: method for method in service_methods(kind) for form in forms(method)}
    if text not in known:
        names = [method.rpartition("/")[2] for method in service_methods(kind)]
        raise InputError(f"{kind} has no method {text}", suggest(text, names))
    return known[text]
