"""Selects a store's resources from a configuration document: the Store, StoreQueues and StoreExchanges."""

from collections.abc import Iterable
from dataclasses import dataclass, field
from functools import cached_property
from importlib.metadata import entry_points

from forebay.api import read_objects
from forebay.api.batch_cache import BatchCache
from forebay.api.queue_settings import from_fields
from forebay.api.v1alpha1 import ExchangeBinding, Store, StoreExchange, StoreQueue
from forebay.runtime.base_service import BaseSelection, NamespacedName
from forebay.runtime.config.document import ConfigDocument
from forebay.runtime.config.revisions import ResourceResult
from forebay.runtime.errors import FieldError
from forebay.store.backing.registry import GROUP
from forebay.store.broker import arguments
from forebay.store.broker.broker import INTERNAL_NAMES
from forebay.store.broker.exchanges import ConfiguredExchange
from forebay.store.queueing.publishing.topology import BUILT_IN_EXCHANGES, Binding, ExchangeSpec
from forebay.store.queueing.spec import QueueSpec
from forebay.util.qualified_names import DEFAULT_HOST, qualify, split

BUILT_IN = "variable"


@dataclass
class Selection(BaseSelection[Store]):
    """The resources of one store."""

    queues: list[QueueSpec] = field(default_factory=list)
    exchanges: dict[str, ConfiguredExchange] = field(default_factory=dict)
    """By resource name."""

    def is_child(self, result: ResourceResult) -> bool:
        """Return whether a result belongs to one of the selected StoreQueues or StoreExchanges."""
        return result.uid in self._uids or (result.kind == "StoreExchange" and result.name in self.exchanges)

    @cached_property
    def _uids(self) -> set[str]:
        return {queue.uid for queue in self.queues}


def select(document: ConfigDocument, identity: NamespacedName) -> Selection:
    """Select a store's resources. Each validation error is recorded in the result of its resource."""
    selection = Selection(document)
    implementations = Implementations()
    accepted: list[StoreQueue] = []

    def accept(child: object) -> None:
        if not isinstance(child, StoreQueue | StoreExchange):
            return
        if (child.metadata.namespace, child.spec.store_ref.name) == identity:
            _check_host(child.spec.virtual_host, selection.resource)
            if split(child.qualified_name)[1] in (
                BUILT_IN_EXCHANGES if isinstance(child, StoreExchange) else INTERNAL_NAMES
            ):
                raise FieldError("metadata.name", f"{child.metadata.name} belongs to the Store: use another name")
            if isinstance(child, StoreExchange):
                selection.exchanges[child.metadata.name] = _exchange(child)
            else:
                implementations.check(child.spec.implementation)
                accepted.append(child)

    selection.read(read_objects(document.manifests), Store, identity, accept)
    selection.queues = _SPECS.map(accepted)
    return selection


class Implementations:
    """The installed backing queue implementations. Packages are scanned once, and only for a name from a plug-in."""

    @cached_property
    def _names(self) -> list[str]:
        return sorted(entry_points(group=GROUP).names)

    def __contains__(self, name: str) -> bool:
        return name == BUILT_IN or name in self._names

    def check(self, name: str) -> None:
        """Raise `FieldError` unless an implementation is installed."""
        if name not in self:
            raise FieldError(
                "spec.implementation",
                f"{name} is not installed: expected an entry point of the group {GROUP} ({', '.join(self._names)})",
            )


def queue_spec(queue: StoreQueue) -> QueueSpec:
    """Convert a StoreQueue resource to the settings of a queue process."""
    name = queue.qualified_name
    return QueueSpec(
        name=name,
        resource_name="" if name == queue.metadata.name else queue.metadata.name,
        uid=queue.metadata.uid,
        bindings=queue.topic_bindings,
        exchange_bindings=_bindings(name, queue.spec.exchange_bindings, to_exchange=False),
        **arguments.effective_settings(name, from_fields(queue.spec)),
    )


_SPECS = BatchCache(queue_spec)


def _exchange(resource: StoreExchange) -> ConfiguredExchange:
    wanted, name = resource.spec, resource.qualified_name
    alternate = wanted.alternate_exchange and qualify(wanted.virtual_host, wanted.alternate_exchange)
    spec = ExchangeSpec(name, wanted.type.value, internal=wanted.internal, alternate=alternate, delayed=wanted.delayed)
    return ConfiguredExchange(spec, _bindings(name, wanted.exchange_bindings, to_exchange=True))


def _bindings(destination: str, wanted: Iterable[ExchangeBinding], *, to_exchange: bool) -> tuple[Binding, ...]:
    def binding(each: ExchangeBinding) -> Binding:
        mode = each.match.value + "-with-x" * any(name.startswith("x-") for name in each.headers)
        stated = arguments.dump({**each.headers, "x-match": mode} if each.headers or mode != "all" else {})
        return Binding(
            qualify(split(destination)[0], each.exchange), destination, each.routing_key, to_exchange, stated
        )

    return tuple(map(binding, wanted))


def _check_host(name: str, store: Store | None) -> None:
    if store and name != DEFAULT_HOST and all(host.name != name for host in store.spec.virtual_hosts):
        raise FieldError("spec.virtualHost", f"{name} does not exist: add it to spec.virtualHosts of the Store")
