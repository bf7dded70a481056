"""Defines `Target`, the interface to the broker that receives migrated messages, and implements it for a Store."""

from collections.abc import Collection
from datetime import timedelta
from typing import NamedTuple, Protocol

from forebay.api.quantities import parse_duration
from forebay.client.store.client import Store
from forebay.common.errors import NotFoundError, PermissionDeniedError, ServiceError
from forebay.common.qualified_names import qualify
from forebay.migration.destination import TEMPORARY_ERRORS, QueueWriter, Writer
from forebay.migration.rabbitmq.connection import QueueError
from forebay.migration.rabbitmq.declarations import Declarations
from forebay.migration.rabbitmq.management import Retention, SourceQueue
from forebay.protocols.store.queue_depth import total_messages


class TargetQueue(NamedTuple):
    """The consumer and message counts of a queue in the broker that receives the migrated messages."""

    consumers: int
    messages: int
    discarded: int = 0
    """Total messages that the queue has discarded because they expired or exceeded its length limit.

    RabbitMQ does not report this. For it, the number is estimated from the queue's depth, or is 0 if that is not
    possible.
    """


class Target(Protocol):
    """The interface to the broker that receives the migrated messages.

    Queue and exchange names are prefixed with their virtual host, unless that is `/`. Methods raise `UnreachableError`
    or one of `TEMPORARY_ERRORS` while the broker is down.
    """

    async def queues(self, counted: Collection[str] = ()) -> dict[str, TargetQueue]:
        """Return the state of all queues of the target broker, by name.

        The queues in `counted` are counted as exactly as the broker allows. The counts of other queues may be some
        seconds old.
        """
        ...

    async def retention(self, queue: SourceQueue) -> Retention | None:
        """Return how long the target broker's queue of the same name keeps messages, or None if that is unknown."""
        ...

    async def exchanges(self) -> set[str]:
        """Return the names of all exchanges."""
        ...

    async def declare(self, declarations: Declarations) -> None:
        """Declare exchanges, queues and bindings. Raises `QueueError` if the broker refuses one."""
        ...

    def writer(self, queue: SourceQueue) -> Writer:
        """Return a writer that publishes to the target broker's queue with the same name as the source `queue`."""
        ...


class StoreTarget:
    """A `Target` that uses the gRPC API of a Store."""

    def __init__(self, store: Store) -> None:
        self._store = store

    async def queues(self, counted: Collection[str] = ()) -> dict[str, TargetQueue]:
        """Return the exact message and consumer counts of every queue in the Store, by queue name."""
        return {
            queue.name: TargetQueue(
                queue.consumers, total_messages(queue), queue.counters.expired + queue.counters.dropped
            )
            for queue in await self._store.queues()
        }

    async def retention(self, queue: SourceQueue) -> Retention | None:
        """Return how long the Store's queue of the same name keeps messages.

        Return None if the Store lacks the queue or denies access to it. It then refuses the messages too.
        """
        try:
            status = (await self._store.queue(queue.qualified_name)).status
        except NotFoundError, PermissionDeniedError:
            return None
        settings = {setting.name: setting.value for setting in status.settings}
        ttl_ms, expires_ms = (
            parse_duration(settings[name]) // timedelta(milliseconds=1) if name in settings else None
            for name in ("ttl", "expires")
        )
        return Retention(ttl_ms, expires_ms, "deadLetter.exchange" in settings)

    async def exchanges(self) -> set[str]:
        """Return the qualified names of all exchanges."""
        return {exchange.name async for exchange in self._store.exchanges()}

    async def declare(self, declarations: Declarations) -> None:
        """Declare exchanges, queues and bindings. Raises `QueueError` if the Store refuses one."""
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
            arguments = {"x-queue-type": "classic"} | queue.arguments  # A stated type keeps RabbitMQ's rules.
            await store.declare_queue(name, durable=queue.durable, auto_delete=queue.auto_delete, arguments=arguments)
        for binding in declarations.bindings:
            await store.bind(
                qualify(binding.vhost, binding.source),
                qualify(binding.vhost, binding.destination),
                binding.routing_key,
                arguments=binding.arguments,
                to_exchange=binding.destination_type == "exchange",
            )

    def writer(self, queue: SourceQueue) -> Writer:
        """Return a writer for the Store's queue of the same name."""
        return QueueWriter(self._store, queue.qualified_name)
