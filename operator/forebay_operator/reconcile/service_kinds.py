"""The service kinds, described as data for the generic `ServiceReconciler`."""

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Protocol

from forebay.api.v1alpha1 import Announcer, ConduitNode, Outfeed, Router, Shovel, Store
from forebay_operator.body import Body
from forebay_operator.conditions import (
    ResourceIssue,
    RolloutStep,
    Workload,
    announcer_status,
    conduitnode_status,
    definition_status,
    forwarder_status,
    outfeed_status,
    peerfeed_status,
    policy_status,
    rollout_step,
    router_status,
    routerlink_status,
    shovel_status,
    store_status,
    storequeue_status,
)
from forebay_operator.configuration.composition import SecretValues
from forebay_operator.kube import Kind
from forebay_operator.kube.kinds import (
    ANNOUNCER,
    CONDUIT_NODE,
    FORWARDER,
    OUTFEED,
    PEERFEED,
    ROUTER,
    ROUTER_LINK,
    SHOVEL,
    STORE,
    STORE_EXCHANGE,
    STORE_IMPORT,
    STORE_POLICY,
    STORE_QUEUE,
    STORE_USER,
)
from forebay_operator.pods import PodClient, PodView
from forebay_operator.reconcile.configuration.paused import Manifests
from forebay_operator.reconcile.context import ReconcileContext
from forebay_operator.reconcile.rollout import with_needed_mirrors
from forebay_operator.reconcile.shovel_access import connect_endpoints
from forebay_operator.resources import (
    announcer_leftovers,
    announcer_objects,
    conduitnode_leftovers,
    conduitnode_objects,
    outfeed_objects,
    router_leftovers,
    router_objects,
    shovel_objects,
    store_leftovers,
    store_objects,
)
from forebay_operator.settings import Settings


class ObjectBuilder[S](Protocol):
    """A function that builds the Kubernetes objects of a service."""

    def __call__(self, service: S, spill_hash: str, settings: Settings, /, *, monitoring: bool) -> list[Body]:
        """Return all Kubernetes objects of a service except its Secrets, in the order in which to apply them."""


@dataclass(frozen=True)
class ChildKind:
    """Describes a kind of resource that is part of a service's configuration, such as a Store's StoreQueue."""

    kind: Kind
    status: Callable[[Body, Sequence[PodView], datetime, ResourceIssue | None], Body]
    """The function that computes a child's status from the child, the service's pod views, the time and any issue."""


@dataclass(frozen=True)
class Rollout:
    """The hooks for a service kind whose rollouts and scale-downs the operator controls itself."""

    admit: Callable[[Body, Workload, Sequence[PodClient], Manifests], Awaitable[Body]]
    """A function that returns a service's manifest without the spec changes that are not safe to apply yet."""
    step: Callable[[Body, Workload, Sequence[PodView], datetime], RolloutStep | None]
    """The function that decides the next step in replacing outdated pods. It returns None if there is nothing to do."""


def no_leftovers(_: object) -> list[tuple[Kind, str]]:
    """Return an empty list of obsolete objects to delete. This is the default for `ServiceKind.leftovers`."""
    return []


@dataclass(frozen=True)
class ServiceKind[S: (Outfeed, Store, Announcer, Router, ConduitNode, Shovel)]:
    """The behavior that is specific to one service kind."""

    kind: Kind
    model: type[S]
    objects: ObjectBuilder[S]
    status: Callable[[Body, Workload, Sequence[PodView], int, datetime, ResourceIssue | None], Body]
    """The function that computes the new status of a service of this kind.

    It receives the resource, its StatefulSet and pods, the pods' reports, the configuration revision, the time, and any
    blocking problem.
    """
    has_secrets: bool = True
    """Whether the service or its children can refer to Secrets."""
    children: tuple[ChildKind, ...] = ()
    """The kinds of child resources, which are reconciled together with the service."""
    leftovers: Callable[[S], list[tuple[Kind, str]]] = no_leftovers
    """The function that returns the kinds and names of objects to delete because only an earlier spec needed them."""
    rollout: Rollout | None = None
    """The functions with which the operator replaces this kind's outdated pods itself.

    It is None if rollouts are left to the StatefulSet controller.
    """
    connect: Callable[[ReconcileContext, S, SecretValues], Awaitable[Sequence[Body]]] | None = None
    """An optional function for a kind that calls other services, as a Shovel does.

    It sets up access to those services and returns their manifests.
    """


OUTFEEDS = ServiceKind(
    kind=OUTFEED,
    model=Outfeed,
    objects=outfeed_objects,
    status=outfeed_status,
    children=(ChildKind(PEERFEED, peerfeed_status),),
)
STORES = ServiceKind(
    kind=STORE,
    model=Store,
    objects=lambda store, _, settings, *, monitoring: store_objects(store, settings, monitoring=monitoring),
    status=store_status,
    children=(
        ChildKind(STORE_QUEUE, storequeue_status),
        ChildKind(STORE_EXCHANGE, definition_status),
        ChildKind(STORE_USER, definition_status),
        ChildKind(STORE_POLICY, policy_status),
        ChildKind(STORE_IMPORT, definition_status),
    ),
    leftovers=store_leftovers,
    rollout=Rollout(with_needed_mirrors, rollout_step),
)
ANNOUNCERS = ServiceKind(
    kind=ANNOUNCER,
    model=Announcer,
    objects=announcer_objects,
    status=announcer_status,
    has_secrets=False,
    children=(ChildKind(FORWARDER, forwarder_status),),
    leftovers=announcer_leftovers,
)
ROUTERS = ServiceKind(
    kind=ROUTER,
    model=Router,
    objects=router_objects,
    status=router_status,
    children=(ChildKind(ROUTER_LINK, routerlink_status),),
    leftovers=router_leftovers,
)
CONDUIT_NODES = ServiceKind(
    kind=CONDUIT_NODE,
    model=ConduitNode,
    objects=conduitnode_objects,
    status=conduitnode_status,
    leftovers=conduitnode_leftovers,
)
SHOVELS = ServiceKind(
    kind=SHOVEL,
    model=Shovel,
    objects=lambda shovel, _, settings, *, monitoring: shovel_objects(shovel, settings, monitoring=monitoring),
    status=shovel_status,
    connect=connect_endpoints,
)
