"""The broker that gets the messages of a move: its interface, and the implementation for a Store."""

from collections.abc import Collection
from typing import NamedTuple, Protocol

from forebay.client.store.client import Store
from forebay.migration.destination import TEMPORARY_ERRORS, QueueWriter, Writer
from forebay.migration.rabbitmq.connection import QueueError
from forebay.migration.rabbitmq.declarations import Declarations
from forebay.migration.rabbitmq.management import SourceQueue
from forebay.runtime.errors import ServiceError
from forebay.util.qualified_names import qualify
from forebay.util.queue_depth import total_messages


class TargetQueue(NamedTuple):
    """The state of a queue that gets messages."""

    consumers: int
    messages: int
    discarded: int = 0
    """A counter of the messages that have expired or exceeded its limit; 0 if the broker does not tell."""


class Target(Protocol):
    """Names are qualified. Methods raise `UnreachableError` or one of `TEMPORARY_ERRORS` while the broker is down."""

    async def queues(self, counted: Collection[str] = ()) -> dict[str, TargetQueue]:
        """Return all queues. The numbers of those that are not `counted` may be some seconds old."""
        ...

    async def exchanges(self) -> set[str]:
        """Return the names of all exchanges."""
        ...

    async def declare(self, declarations: Declarations) -> None:
        """Create objects. Raises `QueueError` if the broker refuses one."""
        ...

    def writer(self, queue: SourceQueue) -> Writer:
        """Return a writer for the queue of the same name."""
        ...


class StoreTarget:
    """A `Target` that uses the gRPC API of a Store."""

    def __init__(self, store: Store) -> None:
        self._store = store

    async def queues(self, counted: Collection[str] = ()) -> dict[str, TargetQueue]:
        """See `Target`. All numbers are exact."""
        return {
            each.name: TargetQueue(each.consumers, total_messages(each), each.counters.expired + each.counters.dropped)
            for each in await self._store.queues()
        }

    async def exchanges(self) -> set[str]:
        """See `Target`."""
        return {each.name async for each in self._store.exchanges()}

    async def declare(self, declarations: Declarations) -> None:
        """See `Target`."""
        try:
            await self._declare(declarations)
        except ServiceError as error:
            if isinstance(error, TEMPORARY_ERRORS) and error.reason != "TOO_MANY_DECLARATIONS":
                raise
            raise QueueError(error.message) from None

    async def _declare(self, declarations: Declarations) -> None:
        store = self._store
        for exchange in declarations.exchanges:
            await store.declare_exchange(
                qualify(exchange.vhost, exchange.name),
                exchange.type,
                durable=exchange.durable,
                auto_delete=exchange.auto_delete,
                internal=exchange.internal,
                arguments=exchange.arguments,
            )
        for queue in declarations.queues:
            name = qualify(queue.vhost, queue.name)
            await store.declare_queue(
                name, durable=queue.durable, auto_delete=queue.auto_delete, arguments=queue.arguments
            )
        for binding in declarations.bindings:
            await store.bind(
                qualify(binding.vhost, binding.source),
                qualify(binding.vhost, binding.destination),
                binding.routing_key,
                arguments=binding.arguments,
                to_exchange=binding.destination_type == "exchange",
            )

    def writer(self, queue: SourceQueue) -> Writer:
        """See `Target`."""
        return QueueWriter(self._store, queue.qualified_name)
