"""Supplies the pod builder with a resource's labels and the operator's settings, and relates pods to each other."""

from typing import Any

from forebay.api.container_resources import parse_quantity
from forebay.api.pods.builder import SPREAD, PodBase, counting
from forebay.api.pods.defaults import ANNOTATION
from forebay.api.v1alpha1 import Resource
from forebay.api.v1alpha1.workload import PodOptions
from forebay_operator.body import Body
from forebay_operator.resources.labels import labels, role_selector, selector
from forebay_operator.settings import Placement, PodSettings, Settings, SparkSettings


def pod_base(owner: Resource, role: str, settings: Settings, defaults: Placement, **digests: str) -> PodBase:
    """Describe a resource's pods. `defaults` is their section of the settings.

    `digests` become `forebay.dev/` annotations, so that a change in one of them rolls the pods.
    """
    image = defaults.image if isinstance(defaults, SparkSettings) else settings.image
    placement = {
        "nodeSelector": defaults.node_selector,
        "tolerations": list(defaults.tolerations),
        "affinity": defaults.affinity,
        "priorityClassName": defaults.priority_class_name,
        # The operator's constraints count all pods of the role, because many resources have only one.
        SPREAD: counting(defaults.topology_spread, role_selector(role)) if isinstance(defaults, PodSettings) else (),
    }
    return PodBase(
        labels=labels(owner, role),
        selector=selector(owner, role),
        placement=placement,
        identity=settings.pod_security_context,
        pull_policy=image.pull_policy if image else "",
        pull_secrets=image.pull_secrets if image else (),
        annotations={f"forebay.dev/{name}": digest for name, digest in digests.items()},
    )


def published_defaults(settings: Settings) -> dict[str, str]:
    """Return the annotation from which `kubectl forebay` learns how to run a pod in a team's namespace."""
    wanted: Any = {"image": True, "pod_security_context": True, "service": set(Placement.model_fields)}
    defaults = settings.model_dump_json(by_alias=True, exclude_none=True, exclude_unset=True, include=wanted)
    return {ANNOTATION: defaults}


def with_cpu_limit(resources: Body, settings: Settings) -> Body:
    """Return a Job's resources with the CPU limit of services, if they have one, since a quota may require it."""
    limit = (settings.service.resources.get("limits") or {}).get("cpu")
    if not limit:
        return resources
    request = min(resources["requests"]["cpu"], str(limit), key=parse_quantity)
    return {"requests": resources["requests"] | {"cpu": request}, "limits": resources["limits"] | {"cpu": limit}}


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
