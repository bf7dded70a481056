"""Lists all identities that can call a service over gRPC."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

from forebay.api.access.methods import PARTS
from forebay.api.access.policy import policy_of
from forebay.api.access.principals import KUBECTL, client_principal, resource_principal, server_principal
from forebay.api.access.roles import ROLES
from forebay.api.v1alpha1 import Service, Store
from forebay.cli.kubectl.access import OPERATOR
from forebay.cli.kubectl.cluster import PLURALS, SERVICES, resolve_service
from forebay.cli.kubectl.credentials import client_names
from forebay.cli.kubectl.kubectl import Kubectl
from forebay.cli.kubectl.objects import Resource
from forebay.cli.options import Output
from forebay.cli.output import print_json, print_listing
from forebay.cli.terminal import echo
from forebay.hosting.service_methods import allowed_methods, client_methods

KINDS = (*SERVICES, "Compaction", "ScheduledBackup", "StoreUser")
"""The kinds for which the operator issues certificates."""


class Caller(NamedTuple):
    """An identity that may call a service over gRPC, with a description of what it may call."""

    name: str
    source: str
    """Where the caller's identity comes from, such as `spec.clients` or the operator's certificate."""
    principal: str
    """The name in the caller's certificate, or a glob pattern for such names. Empty for StoreUsers."""
    access: str
    """A human-readable summary of the caller's roles and of the methods that it may call."""
    methods: Sequence[str] = ()
    """The gRPC methods that `spec.access` lets this caller call. Empty for StoreUsers, which have permissions."""


def show_callers(kubectl: Kubectl, reference: str, output: Output) -> None:
    """Print everybody who can call a service. Raises `CliError`."""
    service = resolve_service(kubectl, reference)
    resources = [Resource(body) for body in kubectl.items(",".join(PLURALS[kind] for kind in KINDS))]
    found = callers(service, resources)
    if output is Output.JSON:
        print_json([caller._asdict() for caller in found])
    else:
        print_listing(("caller", "source", "may call"), [(row.name, row.source, row.access) for row in found])
        policies = f"kubectl describe networkpolicy -n {service.metadata.namespace}"
        echo(
            f"A caller that no NetworkPolicy admits gets timeouts. To see who is admitted, run `{policies}`.", err=True
        )


def callers(service: Service, resources: Sequence[Resource]) -> list[Caller]:
    """Return every identity that may call at least one of a service's gRPC methods.

    `resources` are the resources of the service's namespace.
    """
    policy = policy_of(service)
    identities = {principal: (name, source) for name, source, principal in _identities(service, resources)}
    identities[OPERATOR] = "operator", "its certificate"
    # These may match certificates of a CA in `spec.tls`, or of resources that do not exist yet.
    for rule in service.spec.access:
        if not rule.principal.startswith("@"):
            identities.setdefault(rule.principal, (rule.principal, "any certificate that matches this rule"))
    needs = _needs_without_rules(service)
    found = []
    for principal, (name, source) in identities.items():
        # The first label of a glob is no client's name, so it must not count as an unlisted one.
        is_glob = not set(principal).isdisjoint("*?[")
        methods = allowed_methods(replace(policy, clients=None) if is_glob else policy, service.kind, principal)
        parts = [summary(service.kind, methods), needs.get(principal, "")]
        if access := ", and ".join(filter(None, parts)):
            found.append(Caller(name, source, principal, access, methods))
    return [*found, *_users(service, resources)]


def summary(kind: str, methods: Sequence[str]) -> str:
    """Summarize a list of methods as the roles that it fully covers, followed by the remaining methods.

    The list of all client methods is summarized as "every method".
    """
    if list(methods) == client_methods(kind):
        return "every method"
    allowed = set(methods).union(*(PARTS.get(method, ()) for method in methods))
    complete = {role: set(needed) for role, needed in ROLES[kind].items() if set(needed) <= allowed}
    roles = [role for role in complete if not any(complete[role] < other for other in complete.values())]
    covered = set[str]().union(*complete.values())
    covered |= {method for method, parts in PARTS.items() if covered.issuperset(parts)}
    return " ".join([*roles, *(method.rpartition("/")[2] for method in methods if method not in covered)])


def _identities(service: Service, resources: Sequence[Resource]) -> Iterator[tuple[str, str, str]]:
    """Yield (name, source, principal) for the certificates that the operator has issued in the namespace.

    `source` describes why the certificate exists, such as `spec.clients`, and `principal` is the name in the
    certificate. The certificates of users, and of the clients of other services, are left out.
    """
    namespace = service.metadata.namespace
    sources = {client: f"spec.clients, in {target}" for client, target in service.spec.exported_clients.items()}
    sources[KUBECTL] = "the plugin"
    for client in client_names(service):
        yield client, sources.get(client, "spec.clients"), client_principal(client, namespace)
    for resource in resources:
        if _has_client_certificate(resource):
            yield resource.title, "its client certificate", resource_principal(resource.kind, resource.name, namespace)
        if resource.kind in SERVICES:
            yield resource.title, "its server certificate", server_principal(resource.kind, resource.name, namespace)


def _has_client_certificate(resource: Resource) -> bool:
    if resource.kind == "Compaction":
        return resource.spec.get("targetRef", {}).get("kind") != "Spill" and "userRef" not in resource.spec
    return resource.kind in ("Shovel", "ScheduledBackup")


def _users(service: Service, resources: Sequence[Resource]) -> Iterator[Caller]:
    if not isinstance(service, Store):
        return
    namespace, name = service.metadata.namespace, service.metadata.name
    for resource in resources:
        store = resource.spec.get("storeRef", {})
        if resource.kind == "StoreUser" and (store.get("namespace", namespace), store.get("name")) == (namespace, name):
            yield Caller(resource.title, "its certificate or password", "", "what its permissions allow")
    for grant in service.spec.grants:
        yield Caller(f"StoreUsers of {grant.namespace}", "spec.grants", "", "what their permissions allow")


def _needs_without_rules(service: Service) -> dict[str, str]:
    """Describe the calls to a service that are allowed without any access rule.

    The operator and the service's own pods make such calls. The result maps the name in each caller's certificate to a
    description of its calls.
    """
    needs = {OPERATOR: "configuration and status"}
    if service.kind == "Router" or (isinstance(service, Store) and service.spec.mirrors):
        pods = server_principal(service.kind, service.metadata.name, service.metadata.namespace)
        needs[pods] = "what its pods need of each other"
    return needs
