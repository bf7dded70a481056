"""Reads a resource's StatefulSet and pods, and applies its objects."""

from collections.abc import Mapping, Sequence
from dataclasses import replace

from forebay.api.v1alpha1 import Resource
from forebay_operator.body import Body, name_of
from forebay_operator.conditions import ResourceIssue, Workload
from forebay_operator.conditions.lost_nodes import lost_node_issue
from forebay_operator.errors import InvalidError
from forebay_operator.kube import kind_of
from forebay_operator.kube.kinds import POD, SERVICE, STATEFUL_SET
from forebay_operator.queue import Depth
from forebay_operator.reconcile.checks import controller_of
from forebay_operator.reconcile.context import ReconcileContext
from forebay_operator.reconcile.refusals import pod_delay, pod_refusal
from forebay_operator.reconcile.storage import ensure_stateful_set
from forebay_operator.resources.labels import UID, selector
from forebay_operator.resources.network import without_load_balancer


async def read_workload(context: ReconcileContext, owner: Resource, role: str, name: str) -> Workload:
    """Read the named StatefulSet and the pods of it that belong to `owner`."""
    namespace = owner.metadata.namespace
    labels = ",".join(f"{label}={value}" for label, value in selector(owner, role).items())
    found = await context.kube.find(STATEFUL_SET, namespace, name)
    pods = await context.kube.list_all(POD, namespace, labels)
    workload = Workload(found, [pod for pod in pods if is_member(pod, owner, name) or is_adopted(pod, owner, found)])
    workload = replace(workload, delay=await pod_delay(context.kube, workload.pods))
    workload = replace(workload, lost_node=lost_node_issue(workload.pods, context.now()))
    if found and workload.lacks_pods:
        return replace(workload, refusal=await pod_refusal(context.kube, found, pods))
    return workload


def is_adopted(pod: Body, owner: Resource, stateful_set: Body | None) -> bool:
    """Return whether a pod belongs to `owner` because `owner` controls the pod's StatefulSet.

    This finds the pods that a recreated resource has inherited from a deleted one with the same name. It applies only
    to StatefulSets with the OnDelete update strategy.
    """
    return bool(
        stateful_set
        and Workload(stateful_set).is_on_delete
        and controller_of(stateful_set).get("uid") == owner.metadata.uid
        and controller_of(pod).get("uid") == stateful_set["metadata"]["uid"]
    )


def is_member(pod: Body, owner: Resource, name: str) -> bool:
    """Return whether a pod belongs to the StatefulSet `name` of the resource `owner`.

    The pod's name is checked, and so is its owner UID label if it has one. This rules out a copied pod, and a pod left
    by a deleted resource of the same name.
    """
    stateful_set, _, ordinal = name_of(pod).rpartition("-")
    uid = pod["metadata"]["labels"].get(UID, owner.metadata.uid)
    return stateful_set == name and ordinal.isdecimal() and bool(uid == owner.metadata.uid)


def template_annotations(objects: Sequence[Body]) -> Mapping[str, str]:
    """Return the pod template annotations of the StatefulSet among `objects`."""
    templates = [body["spec"]["template"] for body in objects if kind_of(body) is STATEFUL_SET]
    return {name: text for pod in templates for name, text in pod["metadata"].get("annotations", {}).items()}


async def ensure_all(context: ReconcileContext, bodies: Sequence[Body], depth: Depth) -> list[ResourceIssue]:
    """Apply the Kubernetes objects that the operator built for a resource, in the given order.

    Return warnings about its volume claims. Raises `ReconcileError`.
    """
    warnings = []
    for body in bodies:
        if kind_of(body) is STATEFUL_SET:
            warnings += await ensure_stateful_set(context, body, depth)
        elif kind_of(body) is SERVICE:
            await ensure_service(context, body, depth)
        else:
            await context.objects.ensure(body, depth)
    return warnings


async def ensure_service(context: ReconcileContext, body: Body, depth: Depth) -> None:
    """Apply a Kubernetes Service, even if its load balancer class has changed.

    The API server refuses a change of that class. In that case, this function first switches the Service to type
    ClusterIP, and then applies it again. The cluster IP is kept.
    """
    try:
        await context.objects.ensure(body, depth)
    except InvalidError as error:
        if not ("spec.loadBalancerClass" in str(error) and "may not change" in str(error)):
            raise
        await context.objects.ensure(without_load_balancer(body), depth)
        await context.objects.ensure(body, depth)
