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
    """Return all objects of a Router except Secrets, in the order to apply them.

    `spill_hash` is its Spill's `server_digest`, or empty; `monitoring` is whether the ServiceMonitor CRD is installed.
    The pods are interchangeable and have no volume: pending messages stay with their senders or in the Spill.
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
    """Return the TCP listener for processes, if any. It admits the same callers as the gRPC listener."""
    listener = router.spec.listeners.tcp
    return [replace(grpc_listener(router), name="tcp", port=listener.port)] if listener else []


def link_listeners(router: Router) -> list[Listener]:
    """Return the listener for UDP links, if any. It is open to any address; the shared key authenticates."""
    listener = router.spec.listeners.udp
    audience = external_audience(router.spec.external_service)
    return [Listener("udp", listener.port, protocol=UDP, outside=True, audience=audience)] if listener else []


def links_service(router: Router, outside: Sequence[Listener]) -> Body:
    """Build the external Service for UDP links."""
    names = ServiceNames.of(router)
    ports = [listener_port(each) for each in outside]
    return external_service(router, names.role, names.links, ports, router.spec.external_service)


def router_leftovers(router: Router) -> list[tuple[Kind, str]]:
    """Return the links Service for deletion if there is no UDP listener."""
    return [] if link_listeners(router) else [(SERVICE, ServiceNames.of(router).links)]
