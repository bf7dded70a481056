"""Builds pod templates that meet the restricted Pod Security Standard."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from forebay.api.container_resources import with_overrides
from forebay.api.v1alpha1 import Resource
from forebay.api.v1alpha1.workload import PodOptions, PodSecurityContext
from forebay_operator.body import Body
from forebay_operator.resources.body import non_empty
from forebay_operator.resources.labels import labels, role_selector, selector
from forebay_operator.resources.network import TCP
from forebay_operator.settings import Placement, PodSettings, Settings

USER = 10001
"""The user and group of the images."""
DEFAULT_IDENTITY = PodSecurityContext(run_as_user=USER, run_as_group=USER, fs_group=USER)
SPREAD = "topologySpreadConstraints"
FIRST_UNPRIVILEGED_PORT = 1024
SECRET_MODE = 0o440
"""Root owns the files; the group of the pod's volumes reads them."""
SECRET_MODE_WITHOUT_GROUP = 0o444
"""Without `fsGroup` the files belong to root's group, which the pod may not be in."""
TEMPORARY_SIZE = "64Mi"
CONTAINER_SECURITY = {
    "allowPrivilegeEscalation": False,
    "capabilities": {"drop": ["ALL"]},
    "readOnlyRootFilesystem": True,
}


@dataclass(frozen=True)
class Volume:
    """A volume and its mount path."""

    name: str
    path: str
    source: Body = field(default_factory=dict)
    """The volume source for the pod spec; empty for a StatefulSet claim."""

    @property
    def is_read_only(self) -> bool:
        """Whether the volume's files are provided from outside, as a Secret's are."""
        return bool(self.source) and "emptyDir" not in self.source


class Port(NamedTuple):
    """A port that a container listens on."""

    number: int
    protocol: str = TCP


@dataclass(frozen=True)
class ContainerSpec:
    """The description of a pod's single container."""

    name: str
    """Name of the container."""
    image: str
    command: tuple[str, ...]
    volumes: tuple[Volume, ...]
    resources: Body
    """Requests and limits."""
    ports: Mapping[str, Port] = field(default_factory=dict)
    """Ports by name."""
    probes: Body = field(default_factory=dict)
    """Probes by their field name in a container."""


def secret_volume(name: str, path: str, secret: str, items: Mapping[str, str] | None = None) -> Volume:
    """Describe a Secret volume. `items` maps keys to file names; by default every key is mounted."""
    files = [{"key": key, "path": file} for key, file in (items or {}).items()]
    return Volume(name, path, {"secret": {"secretName": secret, "defaultMode": SECRET_MODE, **non_empty(items=files)}})


def pod_template(
    owner: Resource,
    role: str,
    process: ContainerSpec,
    settings: Settings,
    pods: PodSettings,
    options: PodOptions,
    **digests: str,
) -> Body:
    """Build the template of a single-container pod.

    `digests` become `forebay.dev/` annotations, so that a change in one of them rolls the pods.
    """
    annotations = {f"forebay.dev/{name}": digest for name, digest in digests.items()}
    identity = pod_identity(options, settings)
    process = replace(process, resources=with_overrides(process.resources, options.resources))
    return {
        "metadata": pod_metadata(options, labels(owner, role), annotations),
        "spec": {
            "containers": [container(process, settings) | environment(options)],
            "volumes": volumes(process, identity),
            "securityContext": pod_security(identity, (port.number for port in process.ports.values())),
            # By default, services need neither an API token nor environment variables for every Service.
            "automountServiceAccountToken": False,
            "enableServiceLinks": False,
            **non_empty(imagePullSecrets=[{"name": name} for name in settings.image.pull_secrets]),
            **non_empty(serviceAccountName=options.service_account_name),
            **placement(owner, role, pods, options),
        },
    }


def environment(options: PodOptions) -> Body:
    """Return the `env` field of a container with the user's variables."""
    return non_empty(env=[{"name": each.name, **non_empty(value=each.value)} for each in options.env])


def add_variables(container: Body, variables: Iterable[Body]) -> None:
    """Add the operator's variables to a container. They replace the user's of the same name."""
    by_name = {each["name"]: each for each in (*container.get("env", ()), *variables)}
    container["env"] = list(by_name.values())


def pod_metadata(options: PodOptions, own_labels: Mapping[str, str], own_annotations: Mapping[str, str]) -> Body:
    """Return the metadata of a pod template. The operator's labels and annotations take precedence."""
    annotations = {**(options.annotations or {}), **own_annotations}
    return {"labels": {**(options.labels or {}), **own_labels}, **non_empty(annotations=annotations)}


def pod_identity(options: PodOptions, settings: Settings) -> PodSecurityContext:
    """Return the user and groups that a pod runs as."""
    return options.security_context or settings.pod_security_context or DEFAULT_IDENTITY


def container(process: ContainerSpec, settings: Settings) -> Body:
    """Build the container."""
    return {
        "name": process.name,
        "image": process.image,
        "imagePullPolicy": settings.image.pull_policy,
        "command": list(process.command),
        "volumeMounts": [mount(volume) for volume in process.volumes] + [{"name": "tmp", "mountPath": "/tmp"}],  # noqa: S108 private to the pod
        "securityContext": CONTAINER_SECURITY,
        **non_empty(ports=container_ports(process), resources=process.resources),
        **process.probes,
    }


def container_ports(process: ContainerSpec) -> list[Body]:
    """Build a container's ports. The protocol is explicit, because server-side apply uses it as a key."""
    ports = process.ports.items()
    return [{"name": name, "containerPort": port.number, "protocol": port.protocol} for name, port in ports]


def mount(volume: Volume) -> Body:
    """Build a volume mount."""
    return {"name": volume.name, "mountPath": volume.path, **non_empty(readOnly=volume.is_read_only)}


def volume_source(volume: Volume, identity: PodSecurityContext) -> Body:
    """Return an entry of a pod's `volumes` that a process with this identity can read."""
    if "secret" in volume.source and identity.fs_group is None:
        return {"name": volume.name, "secret": {**volume.source["secret"], "defaultMode": SECRET_MODE_WITHOUT_GROUP}}
    return {"name": volume.name, **volume.source}


def volumes(process: ContainerSpec, identity: PodSecurityContext) -> list[Body]:
    """Build a pod's volumes other than claims, including a writable /tmp."""
    sources = [volume_source(volume, identity) for volume in process.volumes if volume.source]
    return [*sources, {"name": "tmp", "emptyDir": {"sizeLimit": TEMPORARY_SIZE}}]


def pod_security(identity: PodSecurityContext, ports: Iterable[int] = ()) -> Body:
    """Build the security context of a pod that listens on `ports`."""
    low = [port for port in ports if port < FIRST_UNPRIVILEGED_PORT]
    # This safe sysctl affects only the pod's network namespace, and avoids granting a capability.
    sysctls = [{"name": "net.ipv4.ip_unprivileged_port_start", "value": str(min(low))}] if low else []
    return {
        "runAsNonRoot": True,
        **identity.given(),
        # Otherwise every start changes the ownership of all files on the volume.
        "fsGroupChangePolicy": "OnRootMismatch",
        "seccompProfile": {"type": "RuntimeDefault"},
        **non_empty(sysctls=sysctls),
    }


def placement(owner: Resource, role: str, defaults: Placement, options: PodOptions) -> Body:
    """Return the scheduling fields of a pod. Each field that the resource sets replaces the operator's default."""
    fields: Body = {
        "nodeSelector": defaults.node_selector,
        "tolerations": list(defaults.tolerations),
        "affinity": defaults.affinity,
        "priorityClassName": defaults.priority_class_name,
        SPREAD: defaults.topology_spread if isinstance(defaults, PodSettings) else (),
    }
    own = {name: value for name, value in options.given().items() if name in fields}
    fields |= own
    # The operator's constraints count all pods of the role, because many resources have only one.
    counted = selector(owner, role) if SPREAD in own else role_selector(role)
    fields[SPREAD] = [{"labelSelector": {"matchLabels": counted}, **each} for each in fields[SPREAD]]
    return non_empty(**fields)


def prefer_separate_nodes(pod: Body, owner: Resource, role: str, options: PodOptions) -> None:
    """Add a preferred anti-affinity between the pods of a resource, unless the user has said how to spread them."""
    affinity = pod.get("affinity", {})
    if "podAntiAffinity" in affinity or options.topology_spread_constraints:
        return
    preferred = [{"weight": 100, "podAffinityTerm": same_node(owner, role)}]
    pod["affinity"] = {**affinity, "podAntiAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": preferred}}


def same_node(owner: Resource, role: str) -> Body:
    """Return the affinity term for the nodes that run a pod of a resource."""
    return {"labelSelector": {"matchLabels": selector(owner, role)}, "topologyKey": "kubernetes.io/hostname"}
