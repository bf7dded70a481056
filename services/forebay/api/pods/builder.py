"""Applies `spec.pod` to containers, and builds a pod that meets the restricted Pod Security Standard."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace

from forebay.api.container_resources import with_overrides
from forebay.api.pods.container import ContainerSpec, Volume
from forebay.api.pods.fields import Body, non_empty
from forebay.api.pods.private_ca import merging_container, trusting
from forebay.api.v1alpha1.workload import CA_KEY, CaSource, PodOptions, PodSecurityContext

USER = 10001
"""The user ID and group ID under which Forebay's container images run."""
DEFAULT_IDENTITY = PodSecurityContext(run_as_user=USER, run_as_group=USER, fs_group=USER)
SPREAD = "topologySpreadConstraints"
PLACEMENT = ("nodeSelector", "tolerations", "affinity", "priorityClassName", SPREAD)
FIRST_UNPRIVILEGED_PORT = 1024
SECRET_MODE_WITHOUT_GROUP = 0o444
"""File mode of mounted Secrets in a pod without `fsGroup`.

The files then belong to root's group, which the pod's user may not be in, so everyone must be able to read them.
"""
TEMPORARY = Volume("tmp", "/tmp", {"emptyDir": {"sizeLimit": "64Mi"}})  # noqa: S108 private to the pod
CONTAINER_SECURITY = {
    "allowPrivilegeEscalation": False,
    "capabilities": {"drop": ["ALL"]},
    "readOnlyRootFilesystem": True,
}


@dataclass(frozen=True)
class PodBase:
    """The base settings of a pod, from Forebay and the Helm chart. A resource's `spec.pod` is applied on top."""

    labels: Mapping[str, str]
    selector: Mapping[str, str]
    """The labels for the `labelSelector` of a topology spread constraint in which the user has set none."""
    placement: Body
    """Default values of the pod's scheduling fields, such as `nodeSelector` and `tolerations`."""
    identity: PodSecurityContext | None
    pull_policy: str
    pull_secrets: Sequence[str]
    annotations: Mapping[str, str] = field(default_factory=dict)
    authorities: Sequence[CaSource] = ()
    """Private certificate authorities that the pod trusts, in addition to the user's `spec.pod.caFrom`."""
    variables: Mapping[str, str] = field(default_factory=dict)
    """Environment variables, which the user's `spec.pod.env` can override."""


def build_pod(
    base: PodBase,
    options: PodOptions,
    main: ContainerSpec,
    before: Sequence[ContainerSpec] = (),
    beside: Sequence[ContainerSpec] = (),
) -> Body:
    """Build the `metadata` and `spec` of a pod whose main container is `main`.

    `before` lists the init containers, and `beside` lists the sidecar containers.
    """
    identity = options.security_context or base.identity or DEFAULT_IDENTITY
    specs = [_with_temporary_directory(spec) for spec in (*before, main, *beside)]
    if authorities := [*filter(None, [options.ca_from]), *base.authorities]:
        specs = [merging_container(main, authorities), *(trusting(spec, options) for spec in specs)]
    containers = [_container(spec, options, base) for spec in specs]
    main_position = len(containers) - len(beside) - 1
    volumes = {volume.name: volume for spec in reversed(specs) for volume in spec.volumes if volume.source}
    labels, annotations = _azure_identity(specs)
    return {
        "metadata": {
            "labels": {**(options.labels or {}), **labels, **base.labels},
            **non_empty(annotations={**annotations, **(options.annotations or {}), **base.annotations}),
        },
        "spec": {
            **non_empty(initContainers=containers[:main_position]),
            "containers": containers[main_position:],
            "volumes": [_volume(volume, identity) for volume in volumes.values()],
            "securityContext": _pod_security(identity, (port.number for port in main.ports.values())),
            # By default, pods need neither an API token nor environment variables for every Service.
            "automountServiceAccountToken": False,
            "enableServiceLinks": False,
            **non_empty(imagePullSecrets=[{"name": name} for name in base.pull_secrets]),
            **non_empty(serviceAccountName=options.service_account_name),
            **_placement(base, options),
        },
    }


def counting(constraints: Iterable[Body], labels: Mapping[str, str]) -> list[Body]:
    """Return topology spread constraints, each with a selector for `labels` unless it already has a selector."""
    return [{"labelSelector": {"matchLabels": labels}, **constraint} for constraint in constraints]


def _azure_identity(specs: Sequence[ContainerSpec]) -> tuple[Body, Body]:
    """Return the pod labels and annotations that enable Azure Workload Identity.

    They make Azure's webhook give a token only to the containers that need one.
    """
    others = [spec.name for spec in specs if not spec.storage.needs_azure_identity]
    if len(others) == len(specs):
        return {}, {}
    annotations = non_empty(**{"azure.workload.identity/skip-containers": ";".join(others)})
    return {"azure.workload.identity/use": "true"}, annotations


def _with_temporary_directory(spec: ContainerSpec) -> ContainerSpec:
    has_one = any(volume.path == TEMPORARY.path for volume in spec.volumes)
    return spec if has_one else replace(spec, volumes=(*spec.volumes, TEMPORARY))


def _container(spec: ContainerSpec, options: PodOptions, base: PodBase) -> Body:
    # The protocol is explicit, because server-side apply uses it as a key.
    ports = [
        {"name": name, "containerPort": port.number, "protocol": port.protocol} for name, port in spec.ports.items()
    ]
    return non_empty(
        name=spec.name,
        image=spec.image,
        imagePullPolicy=base.pull_policy,
        command=list(spec.command),
        volumeMounts=[volume.mount for volume in spec.volumes],
        securityContext=CONTAINER_SECURITY,
        ports=ports,
        resources=with_overrides(spec.resources, options.resources),
        terminationMessagePolicy="FallbackToLogsOnError" if spec.reports_errors else None,
        **_environment(spec, options, base),
        **spec.probes,
    )


def _environment(spec: ContainerSpec, options: PodOptions, base: PodBase) -> Body:
    variables = {**base.variables, **spec.storage.variables, **options.variables, **spec.variables}
    sources = []
    if spec.storage.secret:
        # A service that has been restored must start without the Secret.
        sources.append({"secretRef": {"name": spec.storage.secret, "optional": True}})
        # Linux starts no program with a variable above 128 KiB, which a CA bundle can exceed.
        variables[CA_KEY] = ""
    return {"env": [{"name": name, **non_empty(value=value)} for name, value in variables.items()], "envFrom": sources}


def _volume(volume: Volume, identity: PodSecurityContext) -> Body:
    """Return a volume's entry in a pod spec. A Secret is made world-readable if the pod has no `fsGroup`."""
    for kind in ("secret", "projected"):
        if kind in volume.source and identity.fs_group is None:
            return {"name": volume.name, kind: {**volume.source[kind], "defaultMode": SECRET_MODE_WITHOUT_GROUP}}
    return {"name": volume.name, **volume.source}


def _pod_security(identity: PodSecurityContext, ports: Iterable[int]) -> Body:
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


def _placement(base: PodBase, options: PodOptions) -> Body:
    """Return a pod's scheduling fields, such as `nodeSelector` and `tolerations`.

    A field that is set in `options` replaces the Helm chart's default.
    """
    fields = base.placement | options.given()
    fields[SPREAD] = counting(fields.get(SPREAD, ()), base.selector)
    return non_empty(**{name: fields.get(name) for name in PLACEMENT})
