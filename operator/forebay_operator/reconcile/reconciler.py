"""Dispatches each reconcile to the reconciler for its kind, and runs the periodic timers."""

import asyncio
from collections.abc import Sequence
from itertools import count
from typing import Any

import structlog

from forebay.pb.store.v1.store_pb2 import QueueStatus
from forebay_operator.body import Body, referenced_name
from forebay_operator.errors import ForbiddenError, NamespaceTerminatingError, PostponedError
from forebay_operator.kube import Kind
from forebay_operator.kube.index import Change
from forebay_operator.kube.kinds import (
    ANNOUNCER,
    COMPACTION,
    CONDUIT_NODE,
    OUTFEED,
    ROUTER,
    SCHEDULED_BACKUP,
    SHOVEL,
    SPILL,
    STORE,
)
from forebay_operator.namespaces import NamespaceAccess
from forebay_operator.pods import PodView
from forebay_operator.queue import Depth, Key
from forebay_operator.reconcile.backup import BackupReconciler
from forebay_operator.reconcile.compactions.compaction import CompactionReconciler
from forebay_operator.reconcile.context import ReconcileContext
from forebay_operator.reconcile.optional_kinds import OptionalKinds
from forebay_operator.reconcile.secrets.certificate_manager import service_key
from forebay_operator.reconcile.secrets.secret_polls import SecretPolls
from forebay_operator.reconcile.service import ServiceReconciler
from forebay_operator.reconcile.service_kinds import ANNOUNCERS, CONDUIT_NODES, OUTFEEDS, ROUTERS, SHOVELS, STORES
from forebay_operator.reconcile.spills.spill import SpillReconciler
from forebay_operator.reconcile.watch_event_mapper import WatchEventMapper
from forebay_operator.resources.names import ServiceNames
from forebay_operator.workers import Outcome

OBSERVE_SECONDS = 5.0
VERIFY_SECONDS = 30.0
RELIST_EVERY = 20
"""Number of periodic checks between full reloads of the cache of child resources.

A full reload happens even if the cache seems up to date.
"""

log = structlog.stdlib.get_logger(__name__)


class Reconciler:
    """The top-level reconciler, which passes each resource to the reconciler for its kind."""

    def __init__(self, context: ReconcileContext) -> None:
        self._context = context
        self._event_mapper = WatchEventMapper(context.dependents, context.objects)
        self.outfeeds = ServiceReconciler(context, OUTFEEDS)
        self.stores = ServiceReconciler(context, STORES)
        self.announcers = ServiceReconciler(context, ANNOUNCERS)
        self.routers = ServiceReconciler(context, ROUTERS)
        self.conduitnodes = ServiceReconciler(context, CONDUIT_NODES)
        self.shovels = ServiceReconciler(context, SHOVELS)
        self.spills = SpillReconciler(context, self._views_by_service)
        self.compactions = CompactionReconciler(context, self._views, self._store_queues)
        self.backups = BackupReconciler(context)
        self.secret_polls = SecretPolls(
            context.secret_cache, lambda: [*self.stores.states, *self.stores.paused], context.put
        )
        """The poller of the Secrets that Stores refer to.

        It ensures that a password is revoked within seconds even if the operator cannot watch its Secret.
        """
        context.secret_watch.listeners.append(self._secret_changed)
        self.optional_kinds = OptionalKinds(context)
        self.watches_changed = self.optional_kinds.changed
        """An event that is set when the watches must restart because the kinds or namespaces to watch changed."""
        self.namespaces = NamespaceAccess(context.kube, context.settings.namespaces, self._access_changed)
        self._by_kind: dict[str, ServiceReconciler[Any] | SpillReconciler | CompactionReconciler | BackupReconciler] = {
            OUTFEED.kind: self.outfeeds,
            STORE.kind: self.stores,
            ANNOUNCER.kind: self.announcers,
            ROUTER.kind: self.routers,
            CONDUIT_NODE.kind: self.conduitnodes,
            SHOVEL.kind: self.shovels,
            SPILL.kind: self.spills,
            COMPACTION.kind: self.compactions,
            SCHEDULED_BACKUP.kind: self.backups,
        }

    async def reconcile(self, key: Key, depth: Depth) -> Outcome:
        """Reconcile one resource.

        If the operator has lost access to its namespace, drop the resource's cached state instead. If such a resource
        is a Store, also update the statuses of its children in other namespaces.
        """
        if key.namespace not in self.namespaces.denied:
            try:
                return await self._by_kind[key.kind].reconcile(key, depth)
            except PostponedError as error:
                self._context.put(key, depth, error.seconds)
                return Outcome.OK
            except NamespaceTerminatingError as error:
                # The resource is about to be deleted too, so there is nothing to report or retry.
                log.debug("namespace is terminating", problem=str(error))
                return Outcome.OK
            except ForbiddenError:
                await self.namespaces.probe(key.namespace)
                if key.namespace not in self.namespaces.denied:
                    raise
        await self._forget(key)
        if key.kind == STORE.kind:
            await self.stores.report_inaccessible(key)
        return Outcome.OK

    async def _forget(self, key: Key) -> None:
        """Drop the state, metrics and connections of a resource; nothing changes in the cluster."""
        self._by_kind[key.kind].states.pop(key, None)
        self.stores.paused.pop(key, None)
        self.compactions.counts.pop(key, None)
        self._context.forget(key)
        await self._context.pods.retain(service_key(ServiceNames(*key)), [])

    def _access_changed(self, namespace: str) -> None:
        self._event_mapper.forget(namespace)
        self._context.index.forget(namespace)
        self._context.export_claims.forget(namespace)
        self._context.series.forget_namespace(namespace)
        self.watches_changed.set()

    def handle_event(self, kind: Kind, body: Body, *, deleted: bool) -> None:
        """Queue the resources that a watch event affects."""
        self._context.index.handle_event(kind, body, deleted=deleted)
        self._queue_affected(Change(kind, body, deleted))

    def _secret_changed(self, namespace: str, name: str) -> None:
        for resource in self._context.secret_cache.take_change(namespace, name):
            self._context.put(Key(*resource))

    def _queue_affected(self, change: Change) -> None:
        for key in self._event_mapper.take(change.kind, change.body, deleted=change.deleted):
            self._context.put(key)

    async def check_index(self) -> None:
        """Periodically check the cache of child resources for changes that the Kubernetes watches have missed."""
        for number in count(1):
            await asyncio.sleep(VERIFY_SECONDS)
            await self.repair_index(everything=number % RELIST_EVERY == 0)

    async def repair_index(self, *, everything: bool = False) -> None:
        """Look for changes that the watches have missed, and queue the affected resources to be reconciled.

        With `everything`, all cached kinds are listed again, and not only those that may be stale.
        """
        await self._context.index.repair(self._queue_affected, everything=everything)

    async def observe(self) -> None:
        """Periodically queue a status poll of every active resource."""
        while True:
            await asyncio.sleep(OBSERVE_SECONDS)
            for reconciler in self._by_kind.values():
                for key in reconciler.states:
                    self._context.put(key, Depth.OBSERVE)

    async def verify(self) -> None:
        """Periodically queue every known resource for the most thorough kind of reconcile, `Depth.VERIFY`."""
        while True:
            await self.optional_kinds.detect()
            await asyncio.sleep(VERIFY_SECONDS)
            self.queue_verifications()

    def queue_verifications(self) -> None:
        """Queue every known resource for the most thorough kind of reconcile, `Depth.VERIFY`."""
        for key in self._context.known:
            self._context.put(key, Depth.VERIFY)

    def _views(self, namespace: str, spill: str) -> Sequence[PodView]:
        return [view for views in self._views_by_service(namespace, spill).values() for view in views]

    def _views_by_service(self, namespace: str, spill: str) -> dict[Key, Sequence[PodView]]:
        return {
            key: observed.views
            for users in (self.outfeeds, self.announcers, self.routers, self.conduitnodes)
            for key, observed in users.states.items()
            if key.namespace == namespace and referenced_name(observed.service, "spillRef") == spill
        }

    def _store_queues(self, namespace: str, store: str) -> Sequence[QueueStatus]:
        observed = self.stores.states.get(Key(STORE.kind, namespace, store))
        return [queue for view in (observed.views if observed else ()) for queue in view.queues]
