"""Shows and evaluates a service's authorization rules, using the service's own authorizer."""

from collections.abc import Sequence
from fnmatch import fnmatchcase
from typing import NamedTuple

from forebay.api.access.expansion import expanded, rules_of
from forebay.api.access.exports import refused_exports
from forebay.api.access.methods import ATTACH_TO_RECEIVE, ATTACH_TO_SEND, WHOLE, forms
from forebay.api.access.principals import client_principal, server_principal
from forebay.api.v1alpha1 import AccessRule, Service
from forebay.cli.errors import IncompleteError, InputError
from forebay.cli.kubectl.cluster import PLURALS, SERVICES, resolve_service, suggest
from forebay.cli.kubectl.credentials import client_names
from forebay.cli.kubectl.kubectl import Kubectl
from forebay.cli.kubectl.objects import Resource
from forebay.cli.options import Output
from forebay.cli.output import print_json, print_table
from forebay.cli.terminal import echo
from forebay.hosting.service_methods import LINK, REPLICATION, allowed_methods, service_methods
from forebay.pb.store.v1 import store_pb2
from forebay.runtime import PermissionDeniedError
from forebay.runtime.security.access import Authorizer, Caller, is_unlisted_client

OTHER_CLIENT_NOTE = "Note: another service lists this client. If this service has removed it, it is refused here."
OPERATOR = "operator.forebay"
"""The name in the operator's certificate."""
NO_RULES_NOTE = "spec.access is empty: any client with a certificate from the CA may call every method except Apply."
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
    found = grants(resolve_service(kubectl, reference))
    if output is Output.JSON:
        print_json({"open": not found, "rules": [grant._asdict() for grant in found]})
        return
    if found:
        rows = [(grant.principal, " ".join(grant.clients) or "none", " ".join(grant.methods)) for grant in found]
        print_table("", ("principal", "clients", "methods"), rows)
    echo(*([] if found else [NO_RULES_NOTE]), APPLY_NOTE, sep="\n")


def grants(service: Service) -> list[Grant]:
    """Return a service's authorization rules (`spec.access`), each with the clients that it applies to."""
    return [Grant(rule.principal, rule.methods, matching_clients(rule, service)) for rule in service.spec.access]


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
    client = principal.partition(".")[0]
    # An exported client can be refused although it is listed, because of a conflict.
    local = [name for name in service.spec.clients if name not in service.spec.exported_clients]
    is_unlisted = is_unlisted_client(principal, service.metadata.namespace, local)
    if is_unlisted and is_admitted(kubectl, service, client):
        is_unlisted = False
        if client not in service.spec.clients:
            echo(OTHER_CLIENT_NOTE, err=True)
    denial = denial_at(service, principal, full, is_unlisted=is_unlisted)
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
    allowed = allowed_methods(rules_of(service), service.kind, principal)
    return next((LIMITS[part] for part in allowed if WHOLE.get(part) == method), "")


def is_admitted(kubectl: Kubectl, service: Service, client: str) -> bool:
    """Return whether a service accepts the certificate of the named client.

    The client must appear in `spec.clients` of some service in the namespace. It must also not be among the clients
    that this service refuses. Raises `KubectlError`.
    """
    resources = [Resource(body) for body in kubectl.items(",".join(PLURALS[kind] for kind in SERVICES))]
    is_listed = any(client in resource.spec.get("clients", ()) for resource in resources)
    return is_listed and client not in refused_clients(service, resources)


def refused_clients(service: Service, resources: Sequence[Resource]) -> frozenset[str]:
    """Return the names of the clients whose certificates a service refuses.

    A service can refuse a client even though a service in its namespace lists that client in `spec.clients`.
    `resources` are the resources of that namespace.
    """
    exported = (client for resource in resources for client in resource.spec.get("clientNamespaces", ()))
    own = (
        resource for resource in resources if (resource.kind, resource.name) == (service.kind, service.metadata.name)
    )
    reported = (client for resource in own for client in resource.status.get("refusedClients", ()))
    return refused_exports(service, exported).union(reported)


def denial_at(service: Service, principal: str, method: str, *, is_unlisted: bool = False) -> str:
    """Return why a service would refuse a principal's call of a gRPC method, or "" if it would allow it.

    `denial_reason` checks only the access rules. This function also covers the calls between the service's own pods,
    which need no rule.
    """
    is_own_pod = principal == server_principal(service.kind, service.metadata.name, service.metadata.namespace)
    if is_own_pod and method in (LINK, *REPLICATION):
        return ""
    if method in REPLICATION:
        return f"{principal} may not call {method}: only the Store's own pods may call it"
    return denial_reason(rules_of(service), principal, method, is_unlisted=is_unlisted)


def denial_reason(rules: Sequence[AccessRule], principal: str, method: str, *, is_unlisted: bool = False) -> str:
    """Return why the access rules forbid a caller (`principal`) to call a gRPC method.

    Returns an empty string if the call is allowed. `method` has the form `package.Service/Method`.
    """
    authorizer = Authorizer(lambda: rules, OPERATOR)
    authorizer.is_unlisted = lambda _: is_unlisted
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
