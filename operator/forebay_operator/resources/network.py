"""Builds Services, NetworkPolicies and ServiceMonitors."""

from collections.abc import Mapping, Sequence
from ipaddress import ip_network
from typing import Any

from forebay.api.v1alpha1 import Resource
from forebay.api.v1alpha1.workload import LOAD_BALANCER_FIELDS, ServiceOptions, ServiceType
from forebay_operator.body import Body
from forebay_operator.resources.body import non_empty
from forebay_operator.resources.labels import MANAGED_LABELS, labels, selector
from forebay_operator.resources.ownership import owned

TCP, UDP = "TCP", "UDP"
PASS_THROUGH = "tls"  # noqa: S105 not a password
"""The `appProtocol` for Service ports that use TLS, including gRPC ports. An HTTPS port uses `https` instead.

With the value `grpc`, a service mesh would try to parse the encrypted traffic as plain HTTP/2.
"""
OPAQUE = "tcp"
"""The `appProtocol` for unencrypted TCP ports with a protocol such as AMQP, MQTT or NNTP.

It tells a service mesh not to detect the protocol. Detection would wait forever for the client's first bytes if the
server has to speak first.
"""
MANAGED_PODS = {"podSelector": {"matchLabels": MANAGED_LABELS}}
"""The NetworkPolicy peer that selects the operator-managed pods of the same namespace."""
ANY_POD: Body = {"namespaceSelector": {}}
"""The NetworkPolicy peer that selects every pod of the cluster."""


def service(owner: Resource, role: str, name: str, ports: Sequence[Body], **more: Any) -> Body:
    """Build a Service for a resource's pods."""
    spec = {"type": "ClusterIP", "selector": selector(owner, role), "ports": list(ports), **more}
    return owned(owner, role, "v1", "Service", name, spec=spec)


def configured_service(body: Body, options: ServiceOptions | None, default: ServiceType) -> Body:
    """Return the Kubernetes Service `body` with the type, annotations and load balancer settings in `options`.

    `default` is the type to use if `options` sets none.
    """
    options = options or ServiceOptions()
    metadata = body["metadata"] | non_empty(annotations=options.annotations)
    balancer = non_empty(
        loadBalancerSourceRanges=[
            str(ip_network(cidr, strict=False)) for cidr in options.load_balancer_source_ranges or ()
        ],
        loadBalancerClass=options.load_balancer_class,
    )
    return body | {"metadata": metadata, "spec": body["spec"] | {"type": (options.type or default).value} | balancer}


def without_load_balancer(body: Body) -> Body:
    """Return a Service changed to type ClusterIP, without its load balancer fields."""
    external = (*LOAD_BALANCER_FIELDS, "externalTrafficPolicy")
    spec = {name: value for name, value in body["spec"].items() if name not in external}
    return body | {"spec": spec | {"type": ServiceType.CLUSTER_IP.value}}


def headless_service(owner: Resource, role: str, name: str, ports: Sequence[Body]) -> Body:
    """Build a headless Service that includes unready pods, so that starting pods can be reached."""
    return service(owner, role, name, ports, clusterIP="None", publishNotReadyAddresses=True)


def service_port(name: str, port: int, application: str = "", protocol: str = TCP) -> Body:
    """Build a Service port that targets the pod port of the same name. `application` is its `appProtocol`."""
    return {"name": name, "port": port, "protocol": protocol, "targetPort": name, **non_empty(appProtocol=application)}


def external_type(options: ServiceOptions | None) -> ServiceType:
    """Return the type of Service that `spec.externalService` asks for. Without that field, nothing is exposed."""
    return ServiceType.CLUSTER_IP if options is None else options.type or ServiceType.LOAD_BALANCER


def external_service(
    owner: Resource, role: str, name: str, ports: Sequence[Body], options: ServiceOptions | None
) -> Body:
    """Build the dual-stack Service that `spec.externalService`, given as `options`, can expose outside the cluster.

    If it is exposed, its traffic policy is Local, which preserves client addresses and avoids a hop between nodes.
    """
    body = service(owner, role, name, ports, ipFamilyPolicy="PreferDualStack")
    body = configured_service(body, options, external_type(options))
    # Kubernetes rejects this field in a Service that is not exposed.
    if body["spec"]["type"] != ServiceType.CLUSTER_IP:
        body["spec"]["externalTrafficPolicy"] = "Local"
    return body


def network_policy(owner: Resource, role: str, name: str, ingress: Sequence[Body]) -> Body:
    """Build an ingress NetworkPolicy for a resource's pods.

    Egress is unrestricted: peers and an external Redis are known by host name, which a NetworkPolicy cannot express.
    """
    spec = {
        "podSelector": {"matchLabels": selector(owner, role)},
        "policyTypes": ["Ingress"],
        "ingress": list(ingress),
    }
    return owned(owner, role, "networking.k8s.io/v1", "NetworkPolicy", name, spec=spec)


def ingress_rule(port: int, *peers: Body, protocol: str = TCP) -> Body:
    """Build a rule that admits `peers` to a port; without peers, it admits any address."""
    return {"ports": [{"port": port, "protocol": protocol}], **non_empty(**{"from": list(peers)})}


def service_monitor(owner: Resource, role: str, name: str, more_labels: Mapping[str, str]) -> Body:
    """Build a ServiceMonitor that scrapes the `health` port of a resource's Services."""
    spec = {
        "selector": {"matchLabels": labels(owner, role)},
        "endpoints": [{"port": "health", "path": "/metrics"}],
    }
    body = owned(owner, role, "monitoring.coreos.com/v1", "ServiceMonitor", name, spec=spec)
    body["metadata"]["labels"] = {**more_labels, **body["metadata"]["labels"]}
    return body
