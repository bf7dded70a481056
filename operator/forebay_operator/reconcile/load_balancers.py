"""Keeps the address of a load balancer that a manifest no longer asks for, because a released one never returns."""

from collections.abc import Sequence

from forebay.api.v1alpha1 import Announcer, ConduitNode, Router, Service
from forebay.api.v1alpha1.workload import ServiceType
from forebay_operator.body import Body, name_of
from forebay_operator.conditions import ResourceIssue
from forebay_operator.conditions.common import join_names
from forebay_operator.kube import kind_of
from forebay_operator.kube.kinds import SERVICE
from forebay_operator.reconcile.checks import check_ours
from forebay_operator.reconcile.context import ReconcileContext
from forebay_operator.resources import ServiceNames

NO_POD = {"forebay.dev/load-balancer": "suspended"}
"""A label that no pod has. Removing a Service's selector instead would leave its last endpoints in place."""


async def suspend_load_balancers(
    context: ReconcileContext, service: Service, objects: Sequence[Body]
) -> tuple[Sequence[Body], list[ResourceIssue]]:
    """Remove the endpoints of the load balancers that a service without `spec.externalService` still has.

    Return `objects` without those Services, which applying would release, and a warning that names them.
    """
    if not isinstance(service, Announcer | ConduitNode | Router) or service.spec.external_service is not None:
        return objects, []
    names = ServiceNames.of(service)
    external = (body for body in objects if kind_of(body) is SERVICE and name_of(body) not in (names.main, names.pods))
    kept = [body for body in external if await _suspend(context, body)]
    if not kept:
        return objects, []
    message = (
        f"spec.externalService is not set, so the load balancer of the Service {join_names(list(map(name_of, kept)))} "
        "keeps its address but has no endpoints; set spec.externalService.type to LoadBalancer to serve clients "
        "outside the cluster, or to ClusterIP to release the address and serve only the cluster"
    )
    return [body for body in objects if body not in kept], [ResourceIssue("LoadBalancerSuspended", message)]


async def _suspend(context: ReconcileContext, wanted: Body) -> bool:
    """Return whether a Service exists as a load balancer, and make sure that it then selects no pod."""
    if context.objects.has_applied(wanted):
        return False
    namespace, name = wanted["metadata"]["namespace"], name_of(wanted)
    found = await context.kube.find(SERVICE, namespace, name)
    if found is None or found["spec"].get("type") != ServiceType.LOAD_BALANCER:
        return False
    check_ours(found, wanted)
    context.objects.forget(found)
    if not NO_POD.items() <= found["spec"].get("selector", {}).items():
        # Patch only the selector: without its annotations or its class, the load balancer might be replaced.
        await context.kube.patch(SERVICE, namespace, name, {"spec": {"selector": NO_POD}})
    return True
