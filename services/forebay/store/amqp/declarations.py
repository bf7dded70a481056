"""The methods of AMQP's `exchange` and `queue` classes."""

from typing import Any

from forebay.common.qualified_names import split
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.store.reply_queues import DIRECT_REPLY_TO
from forebay.store.amqp.link import Link
from forebay.store.amqp_codec.errors import AmqpError, Code
from forebay.store.amqp_codec.fields import as_json
from forebay.store.amqp_codec.frames import Method
from forebay.store.broker.broker import Broker

Table = dict[str, Any]
Reply = tuple[Any, ...] | None
"""The reply to an AMQP method: the reply method, followed by its field values.

It is None if there is no reply to send, for example because the client has asked for none.
"""


class Declarations:
    """Handles one channel's `exchange.*` and `queue.*` methods.

    Each handler is named after its method, and takes the method's fields in order.
    """

    __slots__ = ("_broker", "_last_queue", "_link", "_session")

    def __init__(self, link: Link, broker: Broker) -> None:
        self._link = link
        self._broker = broker
        self._session = link.session
        self._last_queue = ""

    def queue_name(self, name: str) -> str:
        """Return a queue's name qualified with the virtual host.

        An empty name means the queue that the channel declared last.
        """
        if not (name or self._last_queue):
            raise AmqpError(Code.NOT_FOUND, "the queue name is empty, and this channel has declared no queue")
        return self._link.qualify(name or self._last_queue)

    async def exchange_declare(
        self,
        name: str,
        kind: str,
        passive: bool,
        durable: bool,
        auto_delete: bool,
        internal: bool,
        no_wait: bool,
        arguments: Table,
    ) -> Reply:
        """Create or check an exchange."""
        exchange = pb.Exchange(name=self._link.qualify(name), type=kind, arguments=as_json(arguments))
        exchange.durable = durable
        exchange.auto_delete = auto_delete
        exchange.internal = internal
        if passive:
            self._broker.exchanges.get(exchange.name)
        else:
            await self._session.declare_exchange(exchange)
        return None if no_wait else (Method.EXCHANGE_DECLARE_OK,)

    async def exchange_delete(self, name: str, if_unused: bool, no_wait: bool) -> Reply:
        """Delete an exchange."""
        await self._session.delete_exchange(self._link.qualify(name), if_unused=if_unused)
        return None if no_wait else (Method.EXCHANGE_DELETE_OK,)

    async def exchange_bind(self, destination: str, source: str, key: str, no_wait: bool, arguments: Table) -> Reply:
        """Bind an exchange."""
        await self._session.bind(self._binding(destination, source, key, arguments, to_exchange=True))
        return None if no_wait else (Method.EXCHANGE_BIND_OK,)

    async def exchange_unbind(self, destination: str, source: str, key: str, no_wait: bool, arguments: Table) -> Reply:
        """Unbind an exchange."""
        await self._session.unbind(self._binding(destination, source, key, arguments, to_exchange=True))
        return None if no_wait else (Method.EXCHANGE_UNBIND_OK,)

    async def queue_declare(
        self,
        name: str,
        passive: bool,
        durable: bool,
        exclusive: bool,
        auto_delete: bool,
        no_wait: bool,
        arguments: Table,
    ) -> Reply:
        """Create or check a queue."""
        if name.startswith(DIRECT_REPLY_TO):  # RPC servers check in this way that their client is still there.
            if name != DIRECT_REPLY_TO:
                self._broker.queue(self.queue_name(name))
            return None if no_wait else (Method.QUEUE_DECLARE_OK, name, 0, 1)
        if passive:
            queue = self._session.queue(self.queue_name(name), None)
        else:
            declaration = pb.QueueDeclaration(name=self._link.qualify(name), arguments=as_json(arguments))
            declaration.durable = durable
            declaration.exclusive = exclusive
            declaration.auto_delete = auto_delete
            queue = await self._session.declare_queue(declaration)
        self._last_queue = split(queue.spec.name)[1]
        await queue.catch_up()
        queue.use()
        counts = queue.ready_messages, queue.consumer_count
        return None if no_wait else (Method.QUEUE_DECLARE_OK, self._last_queue, *counts)

    async def queue_bind(self, queue: str, exchange: str, key: str, no_wait: bool, arguments: Table) -> Reply:
        """Bind a queue."""
        await self._session.bind(self._binding(queue, exchange, key, arguments))
        return None if no_wait else (Method.QUEUE_BIND_OK,)

    async def queue_unbind(self, queue: str, exchange: str, key: str, arguments: Table) -> Reply:
        """Unbind a queue."""
        await self._session.unbind(self._binding(queue, exchange, key, arguments))
        return (Method.QUEUE_UNBIND_OK,)

    async def queue_purge(self, name: str, no_wait: bool) -> Reply:
        """Delete a queue's messages that no consumer holds."""
        queue = self._session.queue(self.queue_name(name))
        await queue.catch_up()
        removed = await self._session.purge(queue)
        return None if no_wait else (Method.QUEUE_PURGE_OK, removed)

    async def queue_delete(self, name: str, if_unused: bool, if_empty: bool, no_wait: bool) -> Reply:
        """Delete a queue."""
        messages = await self._session.delete_queue(self.queue_name(name), if_unused=if_unused, if_empty=if_empty)
        return None if no_wait else (Method.QUEUE_DELETE_OK, messages)

    def _binding(
        self, destination: str, source: str, key: str, arguments: Table, to_exchange: bool = False
    ) -> pb.Binding:
        return pb.Binding(
            exchange=self._link.qualify(source),
            destination=self._link.qualify(destination) if to_exchange else self.queue_name(destination),
            to_exchange=to_exchange,
            routing_key=key if key or destination or to_exchange else self._last_queue,
            arguments=as_json(arguments),
        )
