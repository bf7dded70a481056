"""Kubernetes settings that all resources with pods share. They have no effect outside a cluster."""

from enum import StrEnum
from functools import partial
from ipaddress import ip_network
from typing import Annotated, ClassVar, Literal, Self

from annotated_types import MaxLen, MinLen
from pydantic import model_validator
from pydantic_core import PydanticCustomError

from forebay.api.access.principals import CLIENTS, FOREBAY, KUBECTL
from forebay.api.access.roles import FOREBAY_RULES
from forebay.api.model import MAX_LIST_LENGTH, Items, Model
from forebay.api.rules import (
    AllowedWhen,
    ClusterRule,
    ConflictsWith,
    Distinct,
    ExactlyOne,
    NotAbove,
    Rule,
    Transition,
    error_context,
    get_field,
)
from forebay.api.v1alpha1.metadata import IPV4, IPV6, LABEL, MAX_ACCESS_RULES, WORD, DataKey, Name
from forebay.api.v1alpha1.scheduling import Affinity, Labels, Toleration, TopologySpreadConstraint
from forebay.api.values import (
    LABEL_KEY,
    Cpu,
    ExternalName,
    Integer,
    IpText,
    PatternMap,
    SchemaText,
    Size,
    StringMap,
    Text,
)

CA_KEY = "ca.crt"
RESERVED_PREFIX = "forebay.dev/"
RESERVED_LABELS = (
    RESERVED_PREFIX,
    *(f"app.kubernetes.io/{name}" for name in ("name", "instance", "component", "part-of", "managed-by")),
    "statefulset.kubernetes.io/pod-name",
    "apps.kubernetes.io/pod-index",
    "controller-revision-hash",
)
"""Labels by which the operator and Kubernetes select pods."""
Annotations = Annotated[dict[str, str], StringMap((RESERVED_PREFIX,), labels=False)]
GroupId = Annotated[int, Integer(0, 2**31 - 1, "")]


class PodSecurityContext(Model):
    """The user and group IDs that a pod runs with. An omitted ID is chosen by the cluster or the image."""

    run_as_user: Annotated[int, Integer(1, 2**31 - 1, "")] | None = None
    """The user ID; root is not allowed."""
    run_as_group: GroupId | None = None
    """The primary group ID."""
    fs_group: GroupId | None = None
    """The group that owns the volumes."""
    supplemental_groups: Items[GroupId] = ()
    """Additional groups."""


class ResourceAmounts(Model):
    """Amounts of compute resources."""

    cpu: Annotated[int, Cpu()] | None = None
    """CPU time."""
    memory: Annotated[int, Size("128MiB", "1TiB")] | None = None
    """Amount of memory.

    It cannot be set for a resource that has its own memory field, such as a Store's `memory.limit`.
    """


class ContainerResources(Model):
    """Requests and limits of a container."""

    rules: ClassVar[tuple[Rule, ...]] = (
        NotAbove("requests.cpu", "limits.cpu"),
        NotAbove("requests.memory", "limits.memory"),
    )

    requests: ResourceAmounts | None = None
    """Amounts that the scheduler reserves."""
    limits: ResourceAmounts | None = None
    """Amounts that the container cannot exceed."""


def memory_set_by(field: str) -> ClusterRule:
    """Return a validation rule that forbids setting memory in `pod.resources`.

    It is for kinds that have their own memory field, named `field`, which limits both the process and its container.
    """
    unset = " && ".join(f"!self.?pod.?resources.?{part}.?memory.hasValue()" for part in ("requests", "limits"))
    return ClusterRule(unset, "pod.resources", f"cannot set memory; use {field}")


class EnvironmentVariable(Model):
    """An environment variable of a container."""

    name: Annotated[str, Text("^[A-Za-z_][A-Za-z0-9_]*$", "a variable name, e.g. HTTPS_PROXY", max_length=128)]
    """Name of the variable."""
    value: Annotated[str, Text("^.*$", "one line of text", max_length=4096)] = ""
    """Value of the variable, as in a Pod."""


class CaReference(Model):
    """Reference to PEM certificates in an object of the same namespace."""

    name: Name
    """Name of the Secret or ConfigMap."""
    key: DataKey = CA_KEY
    """Key that contains the PEM certificates."""


class CaSource(Model):
    """Source of private certificate authorities."""

    rules: ClassVar[tuple[Rule, ...]] = (ExactlyOne(("secretRef", "configMapRef")),)

    secret_ref: CaReference | None = None
    """A Secret with the certificates."""
    config_map_ref: CaReference | None = None
    """A ConfigMap with the certificates."""

    @property
    def reference(self) -> CaReference:
        """The reference to the CA certificates: whichever of `secretRef` and `configMapRef` is set."""
        return next(filter(None, (self.secret_ref, self.config_map_ref)))


class PodOptions(Model):
    """Settings of a resource's pods, such as labels, scheduling rules and the service account.

    A field that is set replaces the Helm chart's value, even if it is empty. The exception is `resources`, in which
    each amount is replaced separately.
    """

    rules: ClassVar[tuple[Rule, ...]] = (Distinct("env", "name"),)
    transitions: ClassVar[tuple[Transition, ...]] = (
        ClusterRule(
            f"!has(self.nodeSelector) || self.nodeSelector.all(key, key.matches('{LABEL_KEY}'))",
            "nodeSelector",
            "must have label keys, e.g. example.com/pool",
        ),
    )

    labels: Annotated[dict[str, str], StringMap(RESERVED_LABELS)] | None = None
    """Additional labels."""
    annotations: Annotations | None = None
    """Additional annotations."""
    node_selector: Labels | None = None
    """Labels that a node must have."""
    affinity: Affinity | None = None
    """Node affinity, pod affinity and pod anti-affinity, as in a Pod."""
    tolerations: Items[Toleration] | None = None
    """Tolerations, as in a Pod."""
    topology_spread_constraints: Items[TopologySpreadConstraint] | None = None
    """Topology spread constraints, as in a Pod.

    A constraint without `labelSelector` counts the pods of this resource.
    """
    priority_class_name: Name | None = None
    """Name of the pods' PriorityClass."""
    security_context: PodSecurityContext | None = None
    """User and group IDs of the pods, instead of the default 10001.

    With `{}`, the platform assigns the IDs, as OpenShift requires.
    """
    resources: ContainerResources | None = None
    """Requests and limits. Each amount replaces the chart's default."""
    service_account_name: Name | None = None
    """An existing ServiceAccount to run as, e.g. one with a cloud role."""
    env: Annotated[Items[EnvironmentVariable], MaxLen(32)] = ()
    """Additional environment variables. Those that the operator sets take precedence."""
    ca_from: CaSource | None = None
    """CAs to trust in addition to those in the container image.

    They verify object storage, trackers and NNTP peers, and are read when a pod starts.
    """

    @property
    def variables(self) -> dict[str, str]:
        """The values of `env` by name."""
        return {variable.name: variable.value for variable in self.env}


class ServiceType(StrEnum):
    """Type of a Kubernetes Service."""

    CLUSTER_IP = "ClusterIP"
    NODE_PORT = "NodePort"
    LOAD_BALANCER = "LoadBalancer"


SourceRange = Annotated[
    str,
    IpText(
        f"^({IPV4}/([12]?[0-9]|3[0-2])|{IPV6}/([1-9]?[0-9]|1[01][0-9]|12[0-8]))$",
        "a network with a prefix length, e.g. 192.0.2.0/24 or 2001:db8::/32",
        max_length=49,
        parse=partial(ip_network, strict=False),
    ),
]
LOAD_BALANCER_FIELDS = ("loadBalancerSourceRanges", "loadBalancerClass")
CLIENT_SERVICE_RULES = tuple(
    AllowedWhen(f"service.{field}", "service.type", ("LoadBalancer",)) for field in LOAD_BALANCER_FIELDS
)
"""Validation rules for every `ServiceSpec`: load balancer fields require the Service type LoadBalancer."""


class ServiceOptions(Model):
    """Settings of a Kubernetes Service."""

    rules: ClassVar[tuple[Rule, ...]] = tuple(
        ConflictsWith("type", ("ClusterIP", "NodePort"), field, "that needs a load balancer")
        for field in LOAD_BALANCER_FIELDS
    )

    type: ServiceType | None = None
    """Type of the Service. Default: `ClusterIP` in `spec.service`, `LoadBalancer` in `spec.externalService`."""
    annotations: Annotations | None = None
    """Annotations of the Service, such as those that configure a load balancer."""
    load_balancer_source_ranges: Annotated[Items[SourceRange], MinLen(1), MaxLen(64)] | None = None
    """Networks whose clients the load balancer admits, if its provider supports that. Default: all."""
    load_balancer_class: Annotated[str, Text(LABEL_KEY, "a label key, e.g. example.com/internal", 317)] | None = None
    """Load balancer class of the Service.

    A change replaces the load balancer, which usually changes its address. Default: the cluster's.
    """


class VolumeOptions(Model):
    """Settings of the PersistentVolumeClaims."""

    storage_class_name: Name | None = None
    """The StorageClass of new volumes in a cluster; existing volumes keep theirs. Default: the chart's value."""


ClientNamespaces = Annotated[
    dict[str, str], PatternMap(SchemaText(f"^{LABEL}$", "the name of a namespace", 63), MAX_LIST_LENGTH, KUBECTL)
]
"""Maps client names to the other namespaces to which their certificate Secrets are copied.

The kubectl plugin's certificate cannot be copied, because every service admits it.
"""
ServerName = Annotated[
    str,
    ExternalName(
        rf"^({LABEL}\.)*[a-z]([-a-z0-9]{{0,61}}[a-z0-9])?$",
        "a lower-case DNS name that has no wildcard and does not end in .forebay, .svc or .invalid",
        reserved=(".forebay", ".svc", ".invalid"),
    ),
]
"""An additional DNS name for a service's server certificate.

The service also uses that certificate when it calls other services. The name therefore must not be one that identifies
a Forebay service or client.
"""


class ServiceSpec(Model):
    """The Kubernetes settings of every service."""

    image: Annotated[str, Text(WORD, "a container image name", max_length=512)] | None = None
    """Container image of the pods in a cluster. A change restarts them. Default: the chart's image."""
    pod: PodOptions | None = None
    """Metadata, placement and identity of the pods in a cluster. A change restarts them."""
    service: ServiceOptions | None = None
    """Settings of the Kubernetes Service for clients. If it is exposed, the health port is on the headless Service."""
    client_namespaces: ClientNamespaces | None = None
    """Maps a name in `clients` to another managed namespace, in which the operator keeps a copy of the client's Secret.

    Like every client, it is admitted only by the services that list it in `clients`.
    """
    server_names: Annotated[Items[ServerName], MaxLen(32)] | None = None
    """Additional DNS names for the server certificate that the operator issues, e.g. a load balancer's name."""
    log_level: Literal["debug", "info", "warning", "error"] | None = None
    """Log level, which changes without a restart. Default: the chart's `logLevel` or FOREBAY_LOG_LEVEL, or `info`."""

    @property
    def exported_clients(self) -> dict[str, str]:
        """The entries of `client_namespaces` whose client is listed in `clients`.

        Other entries are ignored and not rejected, so that removing a client from `clients` always takes effect.
        """
        listed = get_field(self, "clients")
        return {client: namespace for client, namespace in (self.client_namespaces or {}).items() if client in listed}

    @model_validator(mode="after")
    def check_rule_count(self) -> Self:
        """Raise a validation error if expanding `@clients` and `@forebay` would give too many access rules."""
        weights = {CLIENTS: len(get_field(self, "clients")), FOREBAY: FOREBAY_RULES}
        count = sum(weights.get(rule.principal, 1) for rule in get_field(self, "access"))
        if count > MAX_ACCESS_RULES:
            reason = f"{CLIENTS} counts once for each client, and {FOREBAY} {FOREBAY_RULES} times"
            problem = f"has {count:,} rules, because {reason}"
            remedy = f"use at most {MAX_ACCESS_RULES}, for example with a glob for the principal"
            raise PydanticCustomError("rules", "{text}", error_context([("access", f"{problem}; {remedy}")]))
        return self
