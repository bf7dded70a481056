"""Builds the Kubernetes objects of a Store."""

from dataclasses import replace

from forebay.api.pods.container import merged_secrets_volume
from forebay.api.v1alpha1 import Store
from forebay.api.v1alpha1.store import ENCRYPTED_LISTENERS, ManagementListener, UserListener
from forebay.runtime.config.parts import MOUNT_SUFFIX
from forebay_operator.body import Body
from forebay_operator.kube import Kind
from forebay_operator.kube.kinds import SERVICE
from forebay_operator.resources.audiences import Audience
from forebay_operator.resources.body import with_memory
from forebay_operator.resources.labels import selector
from forebay_operator.resources.names import ServiceNames
from forebay_operator.resources.network import OPAQUE, PASS_THROUGH, external_service
from forebay_operator.resources.service import (
    CONFIG,
    Listener,
    external_audience,
    grpc_listener,
    health_listener,
    listener_port,
    service_objects,
)
from forebay_operator.settings import Settings

PARTS_VOLUME = "config" + MOUNT_SUFFIX


def store_objects(store: Store, settings: Settings, *, monitoring: bool) -> list[Body]:
    """Return all objects of a Store except Secrets, in the order to apply them.

    `monitoring` is whether the ServiceMonitor CRD is installed.
    """
    listeners = [grpc_listener(store), *user_listeners(store), health_listener(store)]
    external = store.spec.external_service
    exposed = [item for item in listeners if external and item.name in (external.listeners or ENCRYPTED_LISTENERS)]
    listeners = [_on_external_service(store, item) if item in exposed else item for item in listeners]
    memory = store.spec.memory.limit
    # Request the full limit: a pod that exceeds its request is evicted first under memory pressure.
    resources = with_memory(settings.service.resources, memory, memory)
    objects = service_objects(
        store,
        listeners,
        resources,
        settings,
        monitoring=monitoring,
        storage=store.spec.storage.size,
        replicas=1 + store.spec.mirrors,
        uses_lease=store.spec.mirrors > 0,
        volumes=[merged_secrets_volume(PARTS_VOLUME, CONFIG + MOUNT_SUFFIX, ServiceNames.of(store).config_parts)],
        # The index type, and whether there are mirrors at all, are read only at startup.
        index=store.spec.index.value,
        mirrored=str(bool(store.spec.mirrors)).lower(),
    )
    if store.spec.mirrors:
        # The operator replaces the pods itself, in an order that depends on their roles.
        [stateful_set] = (body for body in objects if body["kind"] == "StatefulSet")
        stateful_set["spec"]["updateStrategy"] = {"type": "OnDelete"}
    if exposed:
        names = ServiceNames.of(store)
        objects.append(external_service(store, names.role, names.external, list(map(listener_port, exposed)), external))
    return objects


def store_leftovers(store: Store) -> list[tuple[Kind, str]]:
    """Return the kinds and names of the objects that a Store no longer needs, and that should be deleted.

    That is the Service for clients outside the cluster, if the spec does not ask for one.
    """
    return [] if store.spec.external_service else [(SERVICE, ServiceNames.of(store).external)]


def user_listeners(store: Store) -> list[Listener]:
    """Return the ports on which StoreUsers log in to a Store, such as those for AMQP and MQTT.

    The NetworkPolicy opens them to the same clients as the gRPC port. If the Store has mirrors and any such port other
    than `grpcs`, the result also has the port on which its pods relay client connections to each other.
    """
    configured = store.spec.listeners
    # Failed logins are limited by client address.
    like_grpc = replace(grpc_listener(store), checks_addresses=True)
    listeners = [
        replace(like_grpc, name=name, port=item.port, application=_application(name, item))
        for name, item in configured.user_listeners.items()
    ]
    if listeners and store.spec.mirrors:
        own_pods = {"podSelector": {"matchLabels": selector(store, ServiceNames.of(store).role)}}
        relay = Listener("relay", configured.relay.port, callers=(own_pods,), outside=True, audience=Audience.FOREBAY)
        listeners.append(relay)
    if configured.grpcs:
        listeners.append(replace(like_grpc, name="grpcs", port=configured.grpcs.port))
    return listeners


def _on_external_service(store: Store, listener: Listener) -> Listener:
    if external_audience(store.spec.external_service) is Audience.EXTERNAL:
        return replace(listener, audience=Audience.EXTERNAL)
    return listener


def _application(name: str, listener: UserListener) -> str:
    if isinstance(listener, ManagementListener):
        return "https" if listener.tls else "http"
    return PASS_THROUGH if name in ENCRYPTED_LISTENERS else OPAQUE
