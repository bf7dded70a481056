"""Finds the callers that manifests name, but that their target would refuse."""

from collections.abc import Iterator, Mapping, Sequence
from fnmatch import fnmatchcase

from forebay.api import Manifests
from forebay.api.access.exports import describe_conflict, unlisted_entries
from forebay.api.access.methods import LINK
from forebay.api.access.policy import policy_of
from forebay.api.access.principals import resource_principal, server_principal
from forebay.api.access.roles import RESOURCE_METHODS
from forebay.api.conditions import AllOf
from forebay.api.v1alpha1 import Resource, Router, RouterLink, Service, Shovel, Store, StoreUser
from forebay.api.v1alpha1.routerlink import LinkTransport
from forebay.api.v1alpha1.scheduledbackup import ScheduledBackup
from forebay.api.warning_rules import WarningRule
from forebay.hosting.service_methods import client_methods

Finding = tuple[Resource, str, str, str]
"""A resource, the field of its spec, the problem and the remedy."""
Services = Mapping[tuple[str, str, str], Service]
TRUST_REMEDY = "set spec.tls.trustClients to true"


def access_warnings(manifests: Manifests) -> Iterator[tuple[Resource, WarningRule]]:
    """Yield the warnings for a cluster, each with its resource. A target outside the manifests is not checked."""
    for resource, field, problem, remedy in _findings(manifests):
        yield resource, WarningRule(resource.kind, field, AllOf(), problem, remedy)


def _findings(manifests: Manifests) -> Iterator[Finding]:
    services = {resource.identity: resource for resource in manifests.resources if isinstance(resource, Service)}
    for service in services.values():
        yield from _exports(service, list(services.values()))
        yield from _ineffective_rules(service)
    yield from _refused_resources(manifests, services)
    yield from _refused_routers(manifests, services)
    for user in manifests.of(StoreUser):
        if isinstance(store := services.get(("Store", user.metadata.namespace, user.spec.store_ref.name)), Store):
            yield from _refused_user(user, store)


def _refused_resources(manifests: Manifests, services: Services) -> Iterator[Finding]:
    for shovel in manifests.of(Shovel):
        for role, end in shovel.spec.endpoints().items():
            if target := services.get((end.kind, shovel.metadata.namespace, end.name or "")):
                methods = [name for name in client_methods(end.kind) if name.rpartition("/")[2] in end.methods]
                yield from _refused(shovel, role, target, methods)
    for backup in manifests.of(ScheduledBackup):
        reference = backup.spec.target_ref
        if target := services.get((reference.kind, backup.metadata.namespace, reference.name)):
            yield from _refused(backup, "targetRef", target, RESOURCE_METHODS[target.kind][backup.kind])


def _refused_routers(manifests: Manifests, services: Services) -> Iterator[Finding]:
    routers = manifests.of(Router)
    for router in routers:
        yield from _refused_links(router, "peers", router, router.spec.peers, routers)
    for link in manifests.of(RouterLink):
        source = services.get(("Router", link.metadata.namespace, link.spec.router_ref.name))
        if isinstance(source, Router) and link.spec.transport is LinkTransport.GRPC:
            yield from _refused_links(link, "addresses", source, link.spec.addresses, routers)


def _exports(service: Service, services: Sequence[Service]) -> Iterator[Finding]:
    found = list(unlisted_entries(service))
    own = service.spec.exported_clients
    for other in services:
        for client, namespace in other.spec.exported_clients.items():
            if other.metadata.namespace == service.metadata.namespace and own.get(client, namespace) != namespace:
                found.append(describe_conflict(client, own[client], _title(other), namespace))
    return ((service, "clientNamespaces", *entry) for entry in found)


def _ineffective_rules(service: Service) -> Iterator[Finding]:
    policy = policy_of(service)
    for principal in dict.fromkeys(rule.principal for rule in service.spec.access):
        is_name = set(principal).isdisjoint("*?[@")
        if is_name and (client := policy.unlisted_client([principal])):
            yield service, "access", f"names the client {client}, which is refused", "add it to spec.clients"
        elif _distrusts_own_ca(service) and not _may_be_issued_here(principal, service.metadata.namespace):
            yield service, "access", f"names {principal}, but the CA of spec.tls issues no clients", TRUST_REMEDY


def _distrusts_own_ca(service: Service) -> bool:
    return service.spec.tls is not None and service.spec.tls.trust_clients is None


def _may_be_issued_here(principal: str, namespace: str) -> bool:
    """Return whether a rule's principal can match a certificate that the operator issues in a namespace."""
    endings = f".{namespace}.client.forebay", f".{namespace}.svc"
    last_label = principal.rpartition(".")[2]
    if set(principal).isdisjoint("*?["):
        return principal.startswith("@") or principal.endswith(endings)
    return any(fnmatchcase(label, last_label) for label in ("forebay", "svc")) or last_label.endswith("*")


def _refused(caller: Resource, field: str, target: Service, methods: Sequence[str]) -> Iterator[Finding]:
    principal = resource_principal(caller.kind, caller.metadata.name, caller.metadata.namespace)
    if rule := policy_of(target).missing_rule(principal, methods):
        yield caller, field, f"{_title(target)} denies this {caller.kind}", f"add {rule} to its spec.access"


def _refused_links(
    resource: Resource, field: str, source: Router, addresses: Sequence[str], routers: Sequence[Router]
) -> Iterator[Finding]:
    principal = server_principal(*_name_of(source))
    for target in routers:
        if target is source or not any(_leads_to(address, target, source) for address in addresses):
            continue
        problem = f"{_title(target)} refuses this link"
        is_foreign = target.metadata.namespace != source.metadata.namespace
        if is_foreign and not all(router.spec.tls and router.spec.tls.trust_clients for router in (source, target)):
            remedy = f"give both Routers certificates of one CA in spec.tls, and {TRUST_REMEDY}"
            yield resource, field, f"{problem}, because each namespace has its own CA", remedy
        elif rule := policy_of(target).missing_rule(principal, [LINK]):
            yield resource, field, problem, f"add {rule} to its spec.access"


def _leads_to(address: str, target: Router, source: Router) -> bool:
    """Return whether an address, as seen from the namespace of `source`, is the Service of `target`."""
    name, namespace, *_ = *address.rpartition(":")[0].split("."), source.metadata.namespace
    return f"{name}.{namespace}.svc" == server_principal(*_name_of(target))


def _refused_user(user: StoreUser, store: Store) -> Iterator[Finding]:
    has_own_ca = any(getattr(listener, "tls", None) for listener in store.spec.listeners.user_listeners.values())
    if user.spec.certificate_name and _distrusts_own_ca(store) and not has_own_ca:
        problem = f"{_title(store)} accepts no client certificate from the CA of its spec.tls"
        yield user, "certificateName", problem, f"{TRUST_REMEDY} there"


def _name_of(service: Service) -> tuple[str, str, str]:
    return service.kind, service.metadata.name, service.metadata.namespace


def _title(service: Service) -> str:
    return f"{service.kind} {service.metadata.name}"
