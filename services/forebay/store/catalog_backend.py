"""Adapts a Store's queues to the lifecycle manager's `LifecycleBackend` interface."""

import asyncio
import json
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, TypeVar

from forebay.api.batch_cache import BatchCache
from forebay.api.store_names import team_of
from forebay.api.v1alpha1 import Store, StoreQueue, StoreSpec
from forebay.lifecycle.catalog import CatalogEntry, ChildResource, Settings
from forebay.lifecycle.children import child_specs, read_child
from forebay.lifecycle.manager import DesiredState, LifecycleBackend
from forebay.lifecycle.report import DetachedData
from forebay.runtime.config.document import ConfigDocument
from forebay.runtime.errors import FailedPreconditionError, FieldViolation, NotFoundError
from forebay.runtime.tasks import in_thread
from forebay.store.backing.queue_directory import DATA, queue_path, stored_queues
from forebay.store.broker.broker import INTERNAL_NAMES
from forebay.store.broker.declared_queues import DeclaredQueues, immutable_settings
from forebay.store.broker.records import saved_declaration
from forebay.store.broker.undo_copies import UndoCopies
from forebay.store.configuration import Implementations, Selection, queue_spec
from forebay.store.policies import policy_file
from forebay.store.policies.policy_set import PolicySet
from forebay.store.queueing.dead_letters.set_aside import is_set_aside_queue
from forebay.store.queueing.hub import QueueHub
from forebay.store.queueing.spec import QueueSpec
from forebay.store.serving import ServingStore
from forebay.util.plurals import Count
from forebay.util.qualified_names import DEFAULT_HOST
from forebay.util.turns import in_turns

if TYPE_CHECKING:
    from forebay.api.v1alpha1 import StoreImportSpec
    from forebay.pb.store.v1 import store_pb2 as pb
    from forebay.store.broker.exchanges import ConfiguredExchange
    from forebay.store.broker.imports import Report
    from forebay.store.policies.matching import Policy
    from forebay.store.replication.primary.followers import Followers

KIND = "StoreQueue"
T = TypeVar("T")


def desired_queues(document: ConfigDocument, store: Store, valid: Sequence[QueueSpec]) -> DesiredState:
    """Return the queues that a configuration document declares for a Store."""
    immutable = {_resource_name(queue): immutable_settings(queue) for queue in valid}
    children = [
        ChildResource(each.name, each.uid, spec if each.name in immutable else None, immutable.get(each.name, {}))
        for each, spec in child_specs(document, store.identity, KIND)
    ]
    retention = store.spec.storage.detached_retention.total_seconds()
    return DesiredState(store.metadata.uid, children, retention, document.from_kubernetes, _client_key)


def _client_key(name: str, spec: Settings) -> tuple[str, str, str]:
    """Return a queue's virtual host and name, and the team that it belongs to: no backlog passes to another."""
    return team_of(name), spec.get("virtualHost") or DEFAULT_HOST, spec.get("queueName") or name


class QueueBackend(LifecycleBackend):
    """Lifecycle backend for queues. It opens the queues on the first call to `serve`."""

    kind = KIND

    def __init__(
        self, directory: Path, open_store: Callable[[StoreSpec, Sequence[QueueSpec]], Awaitable[ServingStore]]
    ) -> None:
        self.store: Store
        """Set before each configuration is applied."""
        self.followers: Followers | None = None
        self._serving: ServingStore | None = None
        self.exchange_violations: dict[str, FieldViolation] = {}
        """By resource name, as of the last `serve`."""
        self.import_reports: dict[str, Report] = {}
        self.policies = PolicySet()
        self._policies: dict[str, Policy] = {}
        self._saved_policies: dict[str, Policy] | None = None
        self._save_failed = False
        """Whether the file may have the policies from before or after the last attempt to save them."""
        self._imports: dict[str, StoreImportSpec] = {}
        self._directory = directory
        self._open_store = open_store
        self._specs = BatchCache(self._queue)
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
        """Set the children other than queues for the next `serve`. An invalid one keeps its last valid settings."""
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
        """Create the queue of delayed messages before an exchange needs it. Like `complete`, it needs the catalog."""
        if self._serving:
            broker = self._serving.broker
            exchanges = (*broker.exchanges.declared.values(), *(each.spec for each in self._exchanges.values()))
            if any(each.delayed for each in exchanges):
                await asyncio.shield(broker.delayed.open())

    async def complete(self) -> None:
        """Make the declarations of the configuration. They need the catalog, which is locked during `serve`."""
        assert self._serving  # noqa: S101 - `serve` is called first
        await self.prepare()
        self.import_reports = await self._serving.imports.apply(self._imports)
        self._hub.letters.loading = False

    async def stored(self) -> Mapping[str, Settings]:
        """See `LifecycleBackend`."""
        found = await asyncio.to_thread(stored_queues, self._directory)
        return {data_id: {"maxPriority": priority} for data_id, priority in found.items()}

    async def existing(self, data_ids: Collection[str]) -> set[str]:
        """See `LifecycleBackend`."""
        root = self._directory / DATA
        return await asyncio.to_thread(lambda: {each for each in data_ids if (root / queue_path(each)).is_dir()})

    async def serve(self, entries: Sequence[CatalogEntry]) -> Mapping[str, FieldViolation]:
        """See `LifecycleBackend`."""
        installed = Implementations()
        queues = [queue for queue in self._specs.map(entries) if queue and queue.implementation in installed]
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
        """Return the StoreQueues that can have their names now, and the violations by uid."""
        served: dict[str, QueueSpec] = {}
        violations = {}
        self._handovers = {}
        running = {process.spec.uid for process in self._hub.router.queues.values()}
        by_uid = {each.process.spec.uid: each for each in declared.by_name.values()}
        for queue in sorted(queues, key=lambda each: each.uid not in running):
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
        """See `LifecycleBackend`."""
        return self._hub.held_up()

    def unmanaged(self) -> Collection[str]:
        """See `LifecycleBackend`."""
        return self._hub.unmanaged | self._undo_copies.ids()

    def undo_copies(self) -> Sequence[DetachedData]:
        """See `LifecycleBackend`."""
        return list(map(self._undo_copies.describe, self._undo_copies.by_id.values()))

    def releasing_undo_copy(self, data_id: str) -> AbstractContextManager[None]:
        """See `LifecycleBackend`."""
        return self._undo_copies.releasing(data_id)

    def handovers(self) -> Sequence[CatalogEntry]:
        """See `LifecycleBackend`."""
        return list(self._handovers.values())

    async def restore(self, entry: CatalogEntry, name: str, *, swap: bool) -> bool:
        """See `LifecycleBackend`."""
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
        if declaration:
            await queues.create(declaration, data=entry)
        return declaration is not None

    async def count(self, data_id: str) -> int:
        """See `LifecycleBackend`."""
        try:
            return (await self._hub.inspect(data_id)).messages
        except NotFoundError:
            return 0

    async def claimed(self, data_id: str) -> bool:
        """See `LifecycleBackend`."""
        try:
            return (await self._hub.inspect(data_id)).claimed
        except NotFoundError:
            return False

    async def erase(self, data_id: str) -> None:
        """See `LifecycleBackend`."""
        await self._hub.erase(data_id)

    async def replicate(self, catalog: bytes) -> None:
        """See `LifecycleBackend`."""
        if self.followers:
            await self.followers.replicate_catalog(catalog)

    def _queue(self, entry: CatalogEntry) -> QueueSpec | None:
        queue = None if entry.spec is None else read_child(self.store.identity, KIND, entry.name, entry.spec)
        return (
            replace(queue_spec(queue), uid=entry.id, resource_uid=entry.uid) if isinstance(queue, StoreQueue) else None
        )


def _updated(known: dict[str, T], valid: dict[str, T], invalid: Collection[str]) -> dict[str, T]:
    return {name: each for name, each in known.items() if name in invalid or name in valid} | valid


def _resource_name(queue: QueueSpec) -> str:
    return queue.resource_name or queue.name


def _takeover_conflict(queue: QueueSpec, declared: QueueSpec) -> FieldViolation | None:
    """Return why a StoreQueue cannot take over a declared queue."""
    subject = f"a client has declared {declared.name}"
    remedy = "delete that queue and apply this resource again"
    if declared.temporary:
        return FieldViolation("spec", f"{subject} as a temporary queue: {remedy}")
    for name, value in immutable_settings(declared).items():
        if value != immutable_settings(queue)[name]:
            return FieldViolation(f"spec.{name}", f"{subject} with {json.dumps(value)}: use that value, or {remedy}")
    return None
