"""What the reconcilers share."""

from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import datetime
from typing import Protocol

from forebay_operator.kube import KubeClient
from forebay_operator.pods import PodClients
from forebay_operator.queue import Depth, Key
from forebay_operator.reconcile.authority_store import AuthorityStore
from forebay_operator.reconcile.dependents import Dependents
from forebay_operator.reconcile.objects import OwnedObjects
from forebay_operator.reconcile.secretstore import SecretStore
from forebay_operator.reconcile.status_writer import StatusWriter
from forebay_operator.settings import Settings


class Enqueue(Protocol):
    """Puts a resource into the work queue."""

    def __call__(self, key: Key, depth: Depth = ..., delay: float | None = ...) -> None:
        """Put it."""


@dataclass
class ReconcileContext:
    """The API server, the pods, and what is remembered of both."""

    kube: KubeClient
    pods: PodClients
    settings: Settings
    put: Enqueue
    now: Callable[[], datetime]
    objects: OwnedObjects
    secrets: SecretStore
    authorities: AuthorityStore
    statuses: StatusWriter
    dependents: Dependents
    known: set[Key] = field(default_factory=set)
    """The resources that are there, and those that are missing to others."""
    monitoring: bool = False
    """Whether the cluster knows ServiceMonitors."""

    def forget(self, key: Key) -> None:
        """Keep nothing of a resource that is gone."""
        self.known.discard(key)
        self.dependents.forget(key)
        self.objects.forget_all(key)
        self.secrets.forget(key)


def make_context(
    kube: KubeClient, pods: PodClients, settings: Settings, namespace: str, put: Enqueue, now: Callable[[], datetime]
) -> ReconcileContext:
    """A world of which nothing is remembered yet; `namespace` is the operator's own."""
    secrets = SecretStore(kube)
    return ReconcileContext(
        kube=kube,
        pods=pods,
        settings=settings,
        put=put,
        now=now,
        objects=OwnedObjects(kube),
        secrets=secrets,
        authorities=AuthorityStore(secrets, namespace, now),
        statuses=StatusWriter(kube, now),
        dependents=Dependents(),
    )
