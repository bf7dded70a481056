"""A kind of services as data: what it has of its own. All else is the same for every kind."""

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Generic, Protocol, TypeVar

from forebay.api.v1alpha1 import Announcer, ConduitNode, Outfeed, Router, Store
from forebay_operator.body import Body
from forebay_operator.conditions import (
    ResourceIssue,
    RolloutStep,
    Workload,
    announcer_status,
    conduitnode_status,
    forwarder_status,
    outfeed_status,
    peerfeed_status,
    rollout_step,
    router_status,
    routerlink_status,
    store_status,
    storequeue_status,
)
from forebay_operator.kube import Kind
from forebay_operator.kube.kinds import (
    ANNOUNCER,
    CONDUIT_NODE,
    FORWARDER,
    OUTFEED,
    PEERFEED,
    ROUTER,
    ROUTER_LINK,
    STORE,
    STORE_QUEUE,
)
from forebay_operator.pods import PodClient, PodView
from forebay_operator.reconcile.paused import Manifests
from forebay_operator.reconcile.rollout import with_needed_mirrors
from forebay_operator.resources import (
    announcer_leftovers,
    announcer_objects,
    conduitnode_leftovers,
    conduitnode_objects,
    outfeed_objects,
    router_leftovers,
    router_objects,
    store_objects,
)
from forebay_operator.settings import Settings

S = TypeVar("S", Outfeed, Store, Announcer, Router, ConduitNode)


S_contra = TypeVar("S_contra", contravariant=True)


class ObjectBuilder(Protocol[S_contra]):
    """A function that builds the Kubernetes objects of a service."""

    def __call__(self, service: S_contra, spill_hash: str, settings: Settings, /, *, monitoring: bool) -> list[Body]:
        """Return all objects except Secrets, in the order to apply them."""


@dataclass(frozen=True)
class ChildKind:
    """A kind of resources that belong to a service."""

    kind: Kind
    parent_field: str
    """The field of a child's spec that names its service."""
    status: Callable[[Body, Sequence[PodView], datetime, ResourceIssue | None], Body]
    """The new status of a child: by what the pods of its service say, the time, and what it lacks."""


@dataclass(frozen=True)
class Rollout:
    """How the operator replaces and removes the pods of a kind that cannot leave this to the StatefulSet controller."""

    admit: Callable[[Body, Workload, Sequence[PodClient], Manifests], Awaitable[Body]]
    """The service with only those changes of its spec that are safe to carry out now."""
    step: Callable[[Body, Workload, Sequence[PodView], datetime], RolloutStep | None]
    """The next step in replacing its outdated pods; None if there are none."""


def no_leftovers(_: object) -> list[tuple[Kind, str]]:
    """There are none."""
    return []


@dataclass(frozen=True)
class ServiceKind(Generic[S]):
    """One kind of services."""

    kind: Kind
    model: type[S]
    objects: ObjectBuilder[S]
    """All objects of a service but its Secrets, in the order to apply them."""
    status: Callable[[Body, Workload, Sequence[PodView], int, datetime, ResourceIssue | None], Body]
    """The new status of a service: by what runs it, what its pods say, the stored revision, the time, and what keeps it
    from being brought about."""
    has_secrets: bool = True
    """Whether the service or its children can refer to Secrets."""
    child: ChildKind | None = None
    """What belongs to a service of the kind, and is reconciled with it; None: nothing does."""
    leftovers: Callable[[S], list[tuple[Kind, str]]] = no_leftovers
    """Kinds and names of objects that a service with another spec had, and does not want any more."""
    rollout: Rollout | None = None
    """None: the StatefulSet controller replaces and removes its pods."""


OUTFEEDS = ServiceKind(
    kind=OUTFEED,
    model=Outfeed,
    objects=outfeed_objects,
    status=outfeed_status,
    child=ChildKind(PEERFEED, "outfeedRef", peerfeed_status),
)
STORES = ServiceKind(
    kind=STORE,
    model=Store,
    objects=lambda store, _, settings, *, monitoring: store_objects(store, settings, monitoring=monitoring),
    status=store_status,
    has_secrets=False,
    child=ChildKind(STORE_QUEUE, "storeRef", storequeue_status),
    rollout=Rollout(with_needed_mirrors, rollout_step),
)
ANNOUNCERS = ServiceKind(
    kind=ANNOUNCER,
    model=Announcer,
    objects=announcer_objects,
    status=announcer_status,
    has_secrets=False,
    child=ChildKind(FORWARDER, "announcerRef", forwarder_status),
    leftovers=announcer_leftovers,
)
ROUTERS = ServiceKind(
    kind=ROUTER,
    model=Router,
    objects=router_objects,
    status=router_status,
    child=ChildKind(ROUTER_LINK, "routerRef", routerlink_status),
    leftovers=router_leftovers,
)
CONDUIT_NODES = ServiceKind(
    kind=CONDUIT_NODE,
    model=ConduitNode,
    objects=conduitnode_objects,
    status=conduitnode_status,
    leftovers=conduitnode_leftovers,
)
