"""Delays opening an Outfeed's NNTP port to more clients until its pods enforce the new access rules."""

from collections.abc import Sequence

from forebay.api.v1alpha1 import Outfeed, Service
from forebay_operator.body import Body, name_of
from forebay_operator.kube import KubeClient, kind_of
from forebay_operator.kube.kinds import NETWORK_POLICY, SERVICE
from forebay_operator.pods import PodView
from forebay_operator.resources import ServiceNames


async def without_early_exposure(
    kube: KubeClient, service: Service, views: Sequence[PodView], objects: Sequence[Body]
) -> Sequence[Body]:
    """Return the objects to apply for an Outfeed, without opening its NNTP port too early.

    Setting `allow` or `users` on the NNTP listener opens the port in the NetworkPolicy, because the pods then check the
    clients themselves. But a pod can reject the new spec, e.g. if a Secret is missing, and keep a listener that accepts
    articles from anyone. The existing Service and NNTP ingress rule are therefore kept until all pods have applied the
    spec. They are not kept if the ports change too, because the pod is then replaced.
    """
    nntp = service.spec.listeners.nntp if isinstance(service, Outfeed) else None
    if nntp is None or not (nntp.allow or nntp.users) or all(_has_applied(view, service) for view in views):
        return objects
    names = ServiceNames.of(service)
    policy = await kube.find(NETWORK_POLICY, names.namespace, names.main)
    wanted = next(body for body in objects if kind_of(body) is NETWORK_POLICY)
    # A change of ports replaces the pod, and the operator must be able to reach the new one.
    if policy is None or _ports(policy) != _ports(wanted):
        return objects
    # The other rules still change, because one of them admits the operator that delivers the spec.
    held = _with_existing_rule(wanted, policy, nntp.port)
    objects = [held if body is wanted else body for body in objects]
    if not await kube.find(SERVICE, names.namespace, names.main):
        return objects
    return [body for body in objects if kind_of(body) is not SERVICE or name_of(body) != names.main]


def _with_existing_rule(wanted: Body, existing: Body, port: int) -> Body:
    pairs = zip(wanted["spec"]["ingress"], existing["spec"]["ingress"], strict=True)
    ingress = [old if new["ports"][0]["port"] == port else new for new, old in pairs]
    return wanted | {"spec": wanted["spec"] | {"ingress": ingress}}


def _has_applied(view: PodView, service: Service) -> bool:
    result = view.result_of(service.kind, service.metadata.uid)
    return result is not None and result.applied and result.generation >= service.metadata.generation


def _ports(policy: Body) -> list[object]:
    return [rule.get("ports") for rule in policy["spec"].get("ingress", ())]
