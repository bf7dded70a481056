"""Reads `spec.clients` from the manifests of services, which may be invalid, and prepares it for their pods."""

from collections.abc import Collection
from contextlib import suppress

from forebay.api.access.principals import KUBECTL
from forebay.api.narrowing.stated import stated_field
from forebay.api.v1alpha1 import StoreSpec
from forebay_operator.body import Body
from forebay_operator.errors import NotFoundError
from forebay_operator.kube import KubeClient
from forebay_operator.kube.kinds import ANNOUNCER, CONDUIT_NODE, OUTFEED, ROUTER, SHOVEL, STORE

SERVICES = (ANNOUNCER, CONDUIT_NODE, OUTFEED, ROUTER, SHOVEL, STORE)


async def list_services(kube: KubeClient, namespace: str) -> list[Body]:
    """Return all service resources in a namespace: its Stores, Routers, Outfeeds and so on."""
    services = []
    for kind in SERVICES:
        with suppress(NotFoundError):  # its CRD is missing, which must not block the other kinds
            services += await kube.list_all(kind, namespace)
    return services


def stated_clients(service: Body) -> frozenset[str]:
    """Return the client names in `spec.clients` of a service of any kind, except the kubectl plugin's.

    The result is empty if the field is invalid.
    """
    return frozenset(stated_field(StoreSpec, service.get("spec"), "clients", ())) - {KUBECTL}


def stated_exports(service: Body) -> dict[str, str]:
    """Return the namespace to which a service copies the Secret of each of its clients that has one."""
    exported = stated_field(StoreSpec, service.get("spec"), "client_namespaces", None) or {}
    return {client: exported[client] for client in stated_clients(service) if client in exported}


def without_clients(service: Body, refused: Collection[str]) -> Body:
    """Return a service's manifest without the `refused` clients in `spec.clients`."""
    if not refused:
        return service
    spec = service.get("spec", {})
    clients = [client for client in stated_field(StoreSpec, spec, "clients", ()) if client not in refused]
    return service | {"spec": spec | {"clients": clients}}
