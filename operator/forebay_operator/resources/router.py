"""Builds the Kubernetes objects of a Router."""

from collections.abc import Sequence
from dataclasses import replace

from forebay.api.v1alpha1 import Router
from forebay_operator.body import Body
from forebay_operator.kube import Kind
from forebay_operator.kube.kinds import SERVICE
from forebay_operator.resources.body import non_empty, with_memory
from forebay_operator.resources.names import ServiceNames
from forebay_operator.resources.network import UDP, external_service
from forebay_operator.resources.service import (
    Listener,
    external_audience,
    grpc_listener,
    health_listener,
    listener_port,
    service_objects,
)
from forebay_operator.settings import Settings


def router_objects(router: Router, spill_hash: str, settings: Settings, *, monitoring: bool) -> list[Body]:
    """Return the Kubernetes objects of a Router, except its Secrets, in the order in which to apply them.

    `spill_hash` is a digest of the Redis server address of the Router's Spill, or empty if it has no Spill.
    `monitoring` is whether the ServiceMonitor CRD is installed.

    The pods are interchangeable and have no persistent volume. Undelivered messages stay with their senders or in the
    Spill.
    """
    outside, memory = link_listeners(router), router.spec.memory
    # Request the full limit: a pod that exceeds its request is evicted first under memory pressure.
    resources = with_memory(settings.service.resources, memory, memory)
    objects = service_objects(
        router,
        [grpc_listener(router), *process_listeners(router), *outside, health_listener(router)],
        resources,
        settings,
        monitoring=monitoring,
        storage=0,
        replicas=router.spec.replicas,
        # Read only at startup, so a change restarts the pods.
        domain=router.spec.domain,
        **non_empty(spill=spill_hash),
    )
    return [*objects, links_service(router, outside)] if outside else objects


def process_listeners(router: Router) -> list[Listener]:
    """Return the Router's TCP listener for application processes, or an empty list if it is disabled.

    Its NetworkPolicy rule allows the same sources as the rule for the gRPC port.
    """
    listener = router.spec.listeners.tcp
    return [replace(grpc_listener(router), name="tcp", port=listener.port)] if listener else []


def link_listeners(router: Router) -> list[Listener]:
    """Return the UDP listener through which other routers link to this Router, if it has one."""
    listener = router.spec.listeners.udp
    audience = external_audience(router.spec.external_service)
    return [Listener("udp", listener.port, protocol=UDP, outside=True, audience=audience)] if listener else []


def links_service(router: Router, outside: Sequence[Listener]) -> Body:
    """Build the external Service for UDP links."""
    names = ServiceNames.of(router)
    ports = [listener_port(listener) for listener in outside]
    return external_service(router, names.role, names.links, ports, router.spec.external_service)


def router_leftovers(router: Router) -> list[tuple[Kind, str]]:
    """Return the kinds and names of the objects that a Router no longer needs, and that should be deleted.

    That is the Service for links from other routers, if the Router has no UDP listener.
    """
    return [] if link_listeners(router) else [(SERVICE, ServiceNames.of(router).links)]
