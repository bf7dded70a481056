"""Helpers for building pod templates.

They collect a resource's labels and the operator's defaults for `build_pod`, and they build pod affinity rules.
"""

from typing import Any

from forebay.api.container_resources import parse_quantity
from forebay.api.pods.builder import SPREAD, PodBase, counting
from forebay.api.pods.defaults import ANNOTATION
from forebay.api.v1alpha1 import Resource
from forebay.api.v1alpha1.workload import PodOptions
from forebay.runtime.monitoring.logs import LEVEL_VARIABLE
from forebay_operator.body import Body
from forebay_operator.resources.labels import labels, role_selector, selector
from forebay_operator.settings import Placement, PodSettings, Settings, SparkSettings


def pod_base(owner: Resource, role: str, settings: Settings, defaults: Placement, **digests: str) -> PodBase:
    """Return the labels, scheduling options and other common settings for a resource's pods.

    `defaults` is the section of the operator's settings for this kind of pod. Each of `digests` becomes a
    `forebay.dev/` annotation, so the pods are replaced when its value changes.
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
        variables={LEVEL_VARIABLE: settings.log_level} if settings.log_level and defaults is settings.service else {},
    )


def published_defaults(settings: Settings) -> dict[str, str]:
    """Return an annotation that publishes the operator's default image, security context and pod placement.

    `kubectl forebay` reads it to start a pod in a namespace that uses another namespace's Store.
    """
    wanted: Any = {"image": True, "pod_security_context": True, "service": set(Placement.model_fields)}
    defaults = settings.model_dump_json(by_alias=True, exclude_none=True, exclude_unset=True, include=wanted)
    return {ANNOTATION: defaults}


def with_cpu_limit(resources: Body, settings: Settings) -> Body:
    """Add the CPU limit that is configured for service pods, if any, to a Job's resource requirements.

    A namespace's ResourceQuota may reject pods that have no CPU limit.
    """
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
    """Return a pod affinity term that matches the nodes on which a pod of `owner` is running."""
    return {"labelSelector": {"matchLabels": selector(owner, role)}, "topologyKey": "kubernetes.io/hostname"}
