"""Builds the Kubernetes objects that all service kinds have in common."""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from forebay.api.pods.builder import build_pod
from forebay.api.pods.container import ContainerSpec, Port, Volume, secret_volume
from forebay.api.v1alpha1 import ConduitNode, Router, Service, Shovel, Store
from forebay.api.v1alpha1.workload import PodOptions, ServiceOptions, ServiceType
from forebay_operator.body import Body
from forebay_operator.kube import Kind
from forebay_operator.kube.kinds import SERVICE_MONITOR
from forebay_operator.principals import OPERATOR
from forebay_operator.resources.audiences import Audience, admitted_peers
from forebay_operator.resources.lease import lease_rbac
from forebay_operator.resources.names import ServiceNames
from forebay_operator.resources.network import (
    PASS_THROUGH,
    TCP,
    configured_service,
    external_type,
    headless_service,
    ingress_rule,
    network_policy,
    service,
    service_monitor,
    service_port,
)
from forebay_operator.resources.ownership import owned
from forebay_operator.resources.pod_spec import pod_base, prefer_separate_nodes
from forebay_operator.resources.probes import http_probes
from forebay_operator.resources.restore import restore_containers
from forebay_operator.resources.workload import VOLUME, disruption_budget, stateful_set
from forebay_operator.settings import Settings

CONFIG, TLS, DATA = "/etc/forebay/config", "/etc/forebay/tls", "/var/lib/forebay"
VOLATILE_SIZE = "64Mi"
"""Size limit of the data directory of a pod without a persistent volume."""
POD_VARIABLE = "FOREBAY_POD"
"""The environment variable that contains a pod's name."""
ENDPOINTS_SECONDS = 3
"""Seconds for which a terminating pod keeps serving, so that load balancers have time to stop routing to it."""
GRACE_SECONDS = 45
"""Termination grace period of a service's pods, in seconds.

It must be longer than the service's own time limit for a graceful shutdown (`DrainSettings.total`).
"""


@dataclass(frozen=True)
class Listener:
    """A port on which a service listens, with the details needed for its Kubernetes Service and NetworkPolicy."""

    name: str
    port: int
    application: str = ""
    """The Service port's `appProtocol`."""
    callers: tuple[Body, ...] = ()
    """The NetworkPolicy peers that are specific to this port. `admitted_peers` combines them with its audience."""
    protocol: str = TCP
    outside: bool = False
    """Whether the port is left out of the main Service, which clients in the cluster use.

    Examples are a port on a separate external Service, and a port that only the service's own pods use.
    """
    checks_addresses: bool = False
    """Whether the server checks the IP addresses of clients on this port.

    A Service that exposes the port outside the cluster must then preserve the source addresses.
    """
    audience: Audience = Audience.CLIENTS


def is_exposed(resource: Service) -> bool:
    """Return whether a resource's client Service is reachable from outside the cluster."""
    options = resource.spec.service
    return options is not None and options.type in (ServiceType.NODE_PORT, ServiceType.LOAD_BALANCER)


def client_audience(resource: Service) -> Audience:
    """Return whether the ports of a resource's main Service are for clients inside or outside the cluster."""
    return Audience.EXTERNAL if is_exposed(resource) else Audience.CLIENTS


def external_audience(options: ServiceOptions | None) -> Audience:
    """Return whether the ports of a Service meant for external access have clients inside or outside the cluster.

    `options` is the resource's `spec.externalService`.
    """
    return Audience.CLIENTS if external_type(options) is ServiceType.CLUSTER_IP else Audience.EXTERNAL


def grpc_listener(resource: Service) -> Listener:
    """Describe a service's gRPC port."""
    return Listener("grpc", resource.spec.listeners.grpc.port, PASS_THROUGH, audience=client_audience(resource))


def health_listener(resource: Service) -> Listener:
    """Describe the health and metrics port. It needs no login, so it is left out of a Service that is exposed."""
    port = resource.spec.listeners.health.port
    return Listener("health", port, "http", outside=is_exposed(resource), audience=Audience.METRICS)


def service_objects(
    resource: Service,
    listeners: Sequence[Listener],
    resources: Body,
    settings: Settings,
    *,
    monitoring: bool,
    storage: int,
    replicas: int = 1,
    uses_lease: bool = False,
    host_network: bool = False,
    volumes: Sequence[Volume] = (),
    **digests: str,
) -> list[Body]:
    """Return all objects of a service except Secrets, in the order to apply them.

    Args:
        resources: The pods' requests and limits.
        monitoring: Whether the ServiceMonitor CRD is installed.
        storage: Bytes of each pod's persistent volume; 0 for none.
        uses_lease: Whether the pods elect a primary through a Lease.
        volumes: Volumes to mount beside the configuration, the certificate and the data.
        digests: Values whose change rolls the pods.
    """
    names = ServiceNames.of(resource)
    container = process(names, listeners, resources, settings, volatile=not storage)
    container = replace(container, image=resource.spec.image or container.image, volumes=(*container.volumes, *volumes))
    own_account = resource.spec.pod.service_account_name if resource.spec.pod else None
    objects = [
        account(resource, names),
        *(lease_rbac(resource, names.role, names.main, own_account) if uses_lease else ()),
        client_service(resource, names, listeners),
        pods_service(resource, names),
        service_policy(resource, names, listeners, settings),
        disruption_budget(resource, names.role, names.main),
        service_set(
            resource,
            names,
            container,
            settings,
            storage,
            replicas,
            uses_lease=uses_lease,
            host_network=host_network,
            **digests,
        ),
    ]
    if monitoring and settings.monitoring.service_monitor:
        objects.append(service_monitor(resource, names.role, names.main, settings.monitoring.labels))
    return objects


def service_leftovers(resource: Service, settings: Settings, *, monitoring: bool) -> list[tuple[Kind, str]]:
    """Return the kinds and names of a service's objects that should be deleted.

    The list has its ServiceMonitor if that CRD is installed (`monitoring`) but the operator's settings turn
    ServiceMonitors off. Otherwise, it is empty.
    """
    is_unwanted = monitoring and not settings.monitoring.service_monitor
    return [(SERVICE_MONITOR, ServiceNames.of(resource).main)] if is_unwanted else []


def account(resource: Service, names: ServiceNames) -> Body:
    """Build the ServiceAccount for the pods of a service. Any permissions are granted separately."""
    return owned(resource, names.role, "v1", "ServiceAccount", names.main, automountServiceAccountToken=False)


def client_service(resource: Service, names: ServiceNames, listeners: Sequence[Listener]) -> Body:
    """Build the Service for clients and, unless it is exposed, for Prometheus."""
    body = service(resource, names.role, names.main, [listener_port(item) for item in listeners if not item.outside])
    if is_exposed(resource) and any(listener.checks_addresses for listener in listeners):
        body["spec"]["externalTrafficPolicy"] = "Local"
    return configured_service(body, resource.spec.service, ServiceType.CLUSTER_IP)


def pods_service(resource: Service, names: ServiceNames) -> Body:
    """Build the headless Service. It has the health port only if the main Service lacks it, to avoid double scrapes."""
    health = health_listener(resource)
    listeners = [grpc_listener(resource), *([health] if health.outside else [])]
    return headless_service(resource, names.role, names.pods, list(map(listener_port, listeners)))


def listener_port(listener: Listener) -> Body:
    """Build the Service port for a listener."""
    return service_port(listener.name, listener.port, listener.application, listener.protocol)


def service_policy(resource: Service, names: ServiceNames, listeners: Sequence[Listener], settings: Settings) -> Body:
    """Build the service's NetworkPolicy. Policies are additive, so users can admit more clients."""
    ingress = []
    for listener in listeners:
        peers = admitted_peers(resource, listener.audience, listener.callers, settings)
        ingress.append(ingress_rule(listener.port, *peers, protocol=listener.protocol))
    return network_policy(resource, names.role, names.main, ingress)


def service_set(
    resource: Service,
    names: ServiceNames,
    container: ContainerSpec,
    settings: Settings,
    storage: int,
    replicas: int,
    *,
    uses_lease: bool,
    host_network: bool,
    **digests: str,
) -> Body:
    """Build the StatefulSet that runs the pods of a service, such as a Store or a Router."""
    options = resource.spec.pod or PodOptions()
    base = pod_base(resource, names.role, settings, settings.service, **digests)
    template = build_pod(base, options, container, restore_containers(resource, container))
    template["spec"] |= {
        "serviceAccountName": options.service_account_name or names.main,
        "terminationGracePeriodSeconds": GRACE_SECONDS,
        "automountServiceAccountToken": uses_lease,
    }
    if isinstance(resource, Store) and resource.spec.mirrors:
        prefer_separate_nodes(template["spec"], resource, names.role, options)
    if host_network:
        use_host_network(template["spec"])
    own_class = (
        None if isinstance(resource, Router | ConduitNode | Shovel) else resource.spec.storage.storage_class_name
    )
    return stateful_set(
        resource,
        names.role,
        names.main,
        service=names.pods,
        template=template,
        storage=storage,
        storage_class=own_class or settings.service.storage_class,
        replicas=replicas,
    )


def use_host_network(pod: Body) -> None:
    """Put a pod on the host network, with cluster DNS.

    The host name is then the node's, so the pod's name is passed in an environment variable.
    """
    name = {"name": POD_VARIABLE, "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}
    [container] = pod["containers"]
    container["env"] = [*(item for item in container.get("env", ()) if item["name"] != POD_VARIABLE), name]
    pod |= {"hostNetwork": True, "dnsPolicy": "ClusterFirstWithHostNet"}
    # Network sysctls are not allowed on the host network.
    pod["securityContext"].pop("sysctls", None)


def process(
    names: ServiceNames, listeners: Sequence[Listener], resources: Body, settings: Settings, *, volatile: bool
) -> ContainerSpec:
    """Return the spec of the main container in a service's pods.

    With `volatile`, the data directory is an emptyDir instead of a persistent volume.
    """
    return ContainerSpec(
        name=names.role,
        image=settings.image.name,
        command=command(names),
        volumes=(
            secret_volume("config", CONFIG, names.config),
            secret_volume("tls", TLS, names.tls),
            Volume(VOLUME, DATA, {"emptyDir": {"sizeLimit": VOLATILE_SIZE}} if volatile else {}),
        ),
        resources=resources,
        ports={item.name: Port(item.port, item.protocol) for item in listeners},
        probes=http_probes(),
    )


def command(names: ServiceNames) -> tuple[str, ...]:
    """Return the service's command line."""
    options = {
        "config": CONFIG,
        "name": f"{names.namespace}/{names.name}",
        "data": DATA,
        "tls": TLS,
        "operator": OPERATOR,
        "drain-endpoints": str(ENDPOINTS_SECONDS),
    }
    texts = (text for option, value in options.items() for text in (f"--{option}", value))
    return "forebay", "serve", names.role, *texts
