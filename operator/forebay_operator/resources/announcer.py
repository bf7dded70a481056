"""Builds the Kubernetes objects of an Announcer."""

from collections.abc import Iterator, Sequence

from forebay.api.v1alpha1 import Announcer
from forebay_operator.body import Body
from forebay_operator.kube import Kind
from forebay_operator.kube.kinds import SERVICE
from forebay_operator.resources.body import non_empty, with_memory
from forebay_operator.resources.names import ServiceNames
from forebay_operator.resources.network import TCP, UDP, external_service
from forebay_operator.resources.service import (
    Listener,
    external_audience,
    grpc_listener,
    health_listener,
    listener_port,
    service_objects,
)
from forebay_operator.settings import Settings


def announcer_objects(announcer: Announcer, spill_hash: str, settings: Settings, *, monitoring: bool) -> list[Body]:
    """Return all objects of an Announcer except Secrets, in the order to apply them.

    `spill_hash` is its Spill's `server_digest`, or empty; `monitoring` is whether the ServiceMonitor CRD is installed.
    """
    frontends, memory = list(tracker_listeners(announcer)), announcer.spec.memory
    # Request the full limit: a pod that exceeds its request is evicted first under memory pressure.
    resources = with_memory(settings.service.resources, memory, memory)
    listeners = [grpc_listener(announcer), *frontends, health_listener(announcer)]
    objects = service_objects(
        announcer,
        listeners,
        resources,
        settings,
        monitoring=monitoring,
        storage=announcer.spec.storage.size,
        **non_empty(spill=spill_hash),
    )
    return [*objects, announce_service(announcer, frontends)] if frontends else objects


def tracker_listeners(announcer: Announcer) -> Iterator[Listener]:
    """Yield the HTTP and UDP ports on which an Announcer serves BitTorrent clients."""
    configured = announcer.spec.listeners
    audience = external_audience(announcer.spec.external_service)
    if configured.http.enabled:
        yield Listener("http", configured.http.port, "http", protocol=TCP, outside=True, audience=audience)
    if configured.udp.enabled:
        yield Listener("udp", configured.udp.port, protocol=UDP, outside=True, audience=audience)


def announce_service(announcer: Announcer, frontends: Sequence[Listener]) -> Body:
    """Build the Service for BitTorrent clients."""
    names = ServiceNames.of(announcer)
    ports = [listener_port(listener) for listener in frontends]
    return external_service(announcer, names.role, names.announce, ports, announcer.spec.external_service)


def announcer_leftovers(announcer: Announcer) -> list[tuple[Kind, str]]:
    """Return the kinds and names of the objects that an Announcer no longer needs, and that should be deleted.

    That is the Service for BitTorrent clients, if both tracker listeners are disabled.
    """
    return [] if any(tracker_listeners(announcer)) else [(SERVICE, ServiceNames.of(announcer).announce)]
