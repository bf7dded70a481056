"""Reads a resource's StatefulSet and pods, and applies its objects."""

from collections.abc import Mapping, Sequence

from forebay.api.v1alpha1 import Resource
from forebay_operator.body import Body, name_of
from forebay_operator.conditions import ResourceIssue, Workload
from forebay_operator.kube import kind_of
from forebay_operator.kube.kinds import POD, STATEFUL_SET
from forebay_operator.queue import Depth
from forebay_operator.reconcile.context import ReconcileContext
from forebay_operator.reconcile.storage import ensure_stateful_set
from forebay_operator.resources.labels import UID, selector


async def read_workload(context: ReconcileContext, owner: Resource, role: str, name: str) -> Workload:
    """Read the named StatefulSet and the pods of it that belong to `owner`."""
    namespace = owner.metadata.namespace
    labels = ",".join(f"{label}={value}" for label, value in selector(owner, role).items())
    found = await context.kube.find(STATEFUL_SET, namespace, name)
    pods = await context.kube.list_all(POD, namespace, labels)
    return Workload(found, [pod for pod in pods if is_member(pod, owner, name)])


def is_member(pod: Body, owner: Resource, name: str) -> bool:
    """Return whether a pod belongs to the StatefulSet, and not to a copy or a deleted resource of the same name."""
    stateful_set, _, ordinal = name_of(pod).rpartition("-")
    uid = pod["metadata"]["labels"].get(UID, owner.metadata.uid)
    return stateful_set == name and ordinal.isdecimal() and bool(uid == owner.metadata.uid)


def template_annotations(objects: Sequence[Body]) -> Mapping[str, str]:
    """Return the pod template annotations of the StatefulSet among `objects`."""
    templates = [body["spec"]["template"] for body in objects if kind_of(body) is STATEFUL_SET]
    return {name: text for each in templates for name, text in each["metadata"].get("annotations", {}).items()}


async def ensure_all(context: ReconcileContext, bodies: Sequence[Body], depth: Depth) -> list[ResourceIssue]:
    """Apply the objects of a resource in order, and return warnings about its volumes. Raises `ReconcileError`."""
    warnings = []
    for body in bodies:
        if kind_of(body) is STATEFUL_SET:
            warnings += await ensure_stateful_set(context, body, depth)
        else:
            await context.objects.ensure(body, depth)
    return warnings
