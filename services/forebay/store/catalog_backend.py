"""Adapts a Store's queues to the lifecycle manager's `LifecycleBackend` interface."""

import asyncio
import json
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import replace
from pathlib import Path

from forebay.api.batch_cache import BatchCache
from forebay.api.store_names import team_of
from forebay.api.v1alpha1 import Store, StoreImportSpec, StoreQueue, StoreSpec
from forebay.common.cancellation import shielded
from forebay.common.errors import FailedPreconditionError, FieldViolation, NotFoundError
from forebay.common.plurals import Count
from forebay.common.qualified_names import DEFAULT_HOST
from forebay.common.turns import ITEMS_PER_TURN, in_turns
from forebay.lifecycle.catalog import CatalogEntry, ChildResource, Settings
from forebay.lifecycle.children import child_specs, read_child
from forebay.lifecycle.manager import DesiredState, LifecycleBackend
from forebay.lifecycle.report import DetachedData
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.config.document import ConfigDocument
from forebay.runtime.tasks import in_thread
from forebay.store import upgrades
from forebay.store.backing.queue_directory import DATA, queue_path, stored_queues
from forebay.store.broker.broker import INTERNAL_NAMES
from forebay.store.broker.declared_queues import DeclaredQueues, immutable_settings
from forebay.store.broker.exchanges import ConfiguredExchange
from forebay.store.broker.imports import Report
from forebay.store.broker.records import saved_declaration
from forebay.store.broker.undo_copies import UndoCopies
from forebay.store.configuration import Implementations, Selection, queue_spec
from forebay.store.policies import policy_file
from forebay.store.policies.matching import Policy
from forebay.store.policies.policy_set import PolicySet
from forebay.store.queueing.dead_letters import failed_jobs
from forebay.store.queueing.dead_letters.set_aside import is_set_aside_queue
from forebay.store.queueing.hub import QueueHub
from forebay.store.queueing.spec import QueueSpec
from forebay.store.replication.primary.followers import Followers
from forebay.store.serving import ServingStore

KIND = "StoreQueue"


def desired_queues(document: ConfigDocument, store: Store, valid: Sequence[QueueSpec]) -> DesiredState:
    """Return the queues that a configuration document declares for a Store."""
    immutable = {_resource_name(queue): immutable_settings(queue) for queue in valid}
    children = [
        ChildResource(child.name, child.uid, spec if child.name in immutable else None, immutable.get(child.name, {}))
        for child, spec in child_specs(document, store.identity, KIND)
    ]
    retention = store.spec.storage.detached_retention.total_seconds()
    return DesiredState(store.metadata.uid, children, retention, document.from_kubernetes, _client_key)


def _client_key(name: str, spec: Settings) -> tuple[str, str, str]:
    """Return a key for a queue as clients know it: its team's namespace, its virtual host and its name.

    The namespace keeps one team's stored messages from being given to another team's queue of the same name.
    """
    return team_of(name), spec.get("virtualHost") or DEFAULT_HOST, spec.get("queueName") or name


class QueueBackend(LifecycleBackend):
    """Opens, inspects and deletes a Store's queue data on behalf of the lifecycle manager.

    The queues are opened on the first call to `serve`.
    """

    kind = KIND

    def __init__(
        self, directory: Path, open_store: Callable[[StoreSpec, Sequence[QueueSpec]], Awaitable[ServingStore]]
    ) -> None:
        self.store: Store
        """The Store resource. It is set before each configuration is applied."""
        self.followers: Followers | None = None
        self._serving: ServingStore | None = None
        self.exchange_violations: dict[str, FieldViolation] = {}
        """The errors of StoreExchanges by resource name, as of the last `serve`."""
        self.import_reports: dict[str, Report] = {}
        self.policies = PolicySet()
        self._policies: dict[str, Policy] = {}
        self._saved_policies: dict[str, Policy] | None = None
        self._save_failed = False
        """Whether the last save of the policies failed, so that the file may have the old or the new ones."""
        self._imports: dict[str, StoreImportSpec] = {}
        self._directory = directory
        self._open_store = open_store
        self._specs = BatchCache(self._queue, lambda entry: (entry.id, entry.name, entry.uid, id(entry.spec)))
        self._exchanges: dict[str, ConfiguredExchange] = {}
        self._handovers: dict[str, CatalogEntry] = {}

    @property
    def _hub(self) -> QueueHub:
        assert self._serving  # noqa: S101 - `serve` is called first
        return self._serving.hub

    @property
    def _undo_copies(self) -> UndoCopies:
        assert self._serving  # noqa: S101 - `serve` is called first
        return self._serving.broker.undo_copies

    async def select(self, store: Store, selection: Selection) -> None:
        """Record the Store's StoreExchanges, StorePolicies and StoreImports, to be applied next.

        An invalid exchange or policy keeps its last valid settings.
        """
        self._exchanges = _updated(self._exchanges, selection.exchanges, selection.rejected("StoreExchange"))
        if self._saved_policies is None:
            self._policies = self._saved_policies = policy_file.read(self._directory)
        self._policies = _updated(self._policies, selection.policies, selection.rejected("StorePolicy"))
        self._imports = selection.imports
        policies = PolicySet(self._policies.values(), store.spec)
        if not policies.is_like(self.policies):
            self.policies = policies
        if self._policies != self._saved_policies or self._save_failed:
            self._save_failed = not await in_thread(lambda: policy_file.write(self._directory, self._policies))
            self._saved_policies = self._policies

    async def prepare(self) -> None:
        """Create the internal queue for delayed messages, if any exchange delays messages.

        This does nothing before the first `serve`. It must not be called while the lifecycle manager's catalog of
        stored data is locked.
        """
        if self._serving:
            broker = self._serving.broker
            exchanges = (*broker.exchanges.declared.values(), *(item.spec for item in self._exchanges.values()))
            if any(spec.delayed for spec in exchanges):
                await shielded(broker.delayed.open())

    async def complete(self) -> None:
        """Finish applying a configuration by declaring the objects of its StoreImports.

        This is separate from `serve`, because imports need the data catalog, which is locked during that call.
        """
        assert self._serving  # noqa: S101 - `serve` is called first
        await self.prepare()
        self.import_reports = await self._serving.imports.apply(self._imports)
        self._hub.letters.loading = False

    async def stored(self) -> Mapping[str, Settings]:
        """Return the immutable settings of each queue on disk, by the ID of its data.

        Only `maxPriority` is returned, which is derived from the queue's directory.
        """
        found = await asyncio.to_thread(stored_queues, self._directory)
        # A primary of 0.12.0 erases a queue without its failed jobs, which must then appear as detached data.
        found = {data_id.removesuffix(failed_jobs.SUFFIX): 0 for data_id in found} | found
        return {data_id: {"maxPriority": priority} for data_id, priority in found.items()}

    async def existing(self, data_ids: Collection[str]) -> set[str]:
        """Return the subset of `data_ids` whose data is on disk."""
        root = self._directory / DATA
        return await asyncio.to_thread(lambda: {uid for uid in data_ids if (root / queue_path(uid)).is_dir()})

    async def serve(self, entries: Sequence[CatalogEntry]) -> Mapping[str, FieldViolation]:
        """Open the valid StoreQueues in `entries` for clients, and stop serving all other StoreQueues.

        No data is deleted. Returns the errors by resource name. See `LifecycleBackend`.
        """
        installed = Implementations()
        is_long = len(entries) > ITEMS_PER_TURN
        specs = await asyncio.to_thread(self._specs.map, entries) if is_long else self._specs.map(entries)
        queues = [queue for queue in specs if queue and queue.implementation in installed]
        queues = [self.policies.apply(queue) async for queue in in_turns(queues)]
        self._serving = self._serving or await self._open_store(self.store.spec, queues)
        broker = self._serving.broker
        broker.set_hosts(host.name for host in self.store.spec.virtual_hosts)
        self.exchange_violations = broker.exchanges.configure(self._exchanges)
        await broker.queues.reserve({queue.name for queue in queues})
        served, violations = self._resolve_names(queues, broker.queues)
        async with broker.quorum_queues.configuring(served) as adjusted:
            violations |= await self._hub.apply(self.store.spec, adjusted)
        await broker.set_policies(self.policies)
        return {_resource_name(queue): violations[queue.uid] for queue in queues if queue.uid in violations}

    def _resolve_names(
        self, queues: Sequence[QueueSpec], declared: DeclaredQueues
    ) -> tuple[list[QueueSpec], dict[str, FieldViolation]]:
        """Check StoreQueues for name conflicts with each other and with client-declared queues.

        Return the queues that can be served now, and the errors by UID.
        """
        served: dict[str, QueueSpec] = {}
        violations = {}
        self._handovers = {}
        running = {process.spec.uid for process in self._hub.router.queues.values()}
        by_uid = {item.process.spec.uid: item for item in declared.by_name.values()}
        for queue in sorted(queues, key=lambda queue: queue.uid not in running):
            holder = declared.by_name.get(queue.name) or by_uid.get(queue.uid)
            if queue.name in served:
                problem = f"StoreQueue {_resource_name(served[queue.name])} is already the queue {queue.name}"
                violations[queue.uid] = FieldViolation("spec.queueName", f"{problem}: use another name")
            elif holder and (conflict := _takeover_conflict(queue, holder.process.spec)):
                violations[queue.uid] = conflict
            elif holder and holder.process.spec.uid != queue.uid:
                holder.handing_over = True
                self._handovers.setdefault(queue.name, replace(holder.entry(), name=_resource_name(queue)))
            else:
                if holder:
                    declared.hand_over(holder)
                served[queue.name] = queue
        return list(served.values()), violations

    def held_up(self) -> Collection[str]:
        """Return the IDs of the open queues that cannot be closed, because their changes wait for disk space."""
        return self._hub.held_up()

    def unmanaged(self) -> Collection[str]:
        """Return the IDs of the stored queues that the data catalog does not list.

        No Kubernetes resource owns these queues.
        """
        return self._hub.unmanaged | self._undo_copies.ids()

    def undo_copies(self) -> Sequence[DetachedData]:
        """Return the data that is kept so that a client's deletion of a queue can be undone.

        Data that the data catalog lists is not included. See `LifecycleBackend`.
        """
        return list(map(self._undo_copies.describe, self._undo_copies.by_id.values()))

    def releasing_undo_copy(self, data_id: str) -> AbstractContextManager[None]:
        """Return a context manager in which a deleted queue's data is handed over to the lifecycle manager.

        The data was kept so that the deletion can be undone. The Store stops tracking it, so that the `with` block can
        add it to the manager's catalog. See `LifecycleBackend`.
        """
        return self._undo_copies.releasing(data_id)

    def handovers(self) -> Sequence[CatalogEntry]:
        """Return catalog entries for the client-declared queues that a StoreQueue resource is taking over.

        These are the queues whose names the last call of `serve` found in a StoreQueue.
        """
        return list(self._handovers.values())

    async def restore(self, entry: CatalogEntry, name: str, *, swap: bool) -> bool:
        """Make the retained data of an earlier queue available again, as a client-declared queue named `name`.

        If a client-declared queue of that name has messages, it is replaced only with `swap`. Return False if there is
        neither such a queue nor a saved declaration from which to create one.
        """
        assert self._serving  # noqa: S101 - `serve` is called first
        queues = self._serving.broker.queues
        if name in INTERNAL_NAMES or is_set_aside_queue(name):
            raise FailedPreconditionError(f"{name} belongs to the Store: use another name", reason="RESERVED_NAME")
        await queues.idle(name)
        if current := queues.by_name.get(name):
            declaration: pb.QueueDeclaration | None = current.declaration
            if (messages := current.process.inspect().messages) and not swap:
                content = Count(messages, "message")
                problem = f"queue {name} holds {content}: let it drain, or use --swap to detach them in exchange"
                raise FailedPreconditionError(problem, reason="TARGET_NOT_EMPTY")
        elif declaration := saved_declaration(entry.spec):
            declaration.name = name
            upgrades.drop_invalid_arguments(declaration)
        if declaration:
            await queues.create(declaration, data=entry)
        return declaration is not None

    async def count(self, data_id: str) -> int:
        """Return the number of messages in the queue data with this ID, or 0 if there is no such data."""
        try:
            return (await self._hub.inspect(data_id)).messages
        except NotFoundError:
            return 0

    async def claimed(self, data_id: str) -> bool:
        """Return whether a reader, such as a Spark job, has reserved the queue for its exclusive use.

        Such a reader addresses messages by position. The queue's data is then retained even if it is empty.
        """
        try:
            return (await self._hub.inspect(data_id)).claimed
        except NotFoundError:
            return False

    async def erase(self, data_id: str) -> None:
        """Delete the stored data of a queue that is not open for clients. See `LifecycleBackend`."""
        await self._hub.erase(data_id)

    async def replicate(self, catalog: bytes) -> None:
        """Store the catalog file on the replicas, if there are any."""
        if self.followers:
            await self.followers.replicate_catalog(catalog)

    def _queue(self, entry: CatalogEntry) -> QueueSpec | None:
        queue = None if entry.spec is None else read_child(self.store.identity, KIND, entry.name, entry.spec)
        return (
            replace(queue_spec(queue), uid=entry.id, resource_uid=entry.uid) if isinstance(queue, StoreQueue) else None
        )


def _updated[T](known: dict[str, T], valid: dict[str, T], invalid: Collection[str]) -> dict[str, T]:
    return {name: value for name, value in known.items() if name in invalid or name in valid} | valid


def _resource_name(queue: QueueSpec) -> str:
    return queue.resource_name or queue.name


def _takeover_conflict(queue: QueueSpec, declared: QueueSpec) -> FieldViolation | None:
    """Return why a StoreQueue cannot take over a client-declared queue, or None if it can."""
    subject = f"a client has declared {declared.name}"
    remedy = "delete that queue and apply this resource again"
    if declared.temporary:
        return FieldViolation("spec", f"{subject} as a temporary queue: {remedy}")
    for name, value in immutable_settings(declared).items():
        if value != immutable_settings(queue)[name]:
            return FieldViolation(f"spec.{name}", f"{subject} with {json.dumps(value)}: use that value, or {remedy}")
    return None
