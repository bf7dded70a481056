"""Finds the queues, exchanges and bindings to declare in the target broker before a queue's messages move. No I/O."""

from collections.abc import Container, Iterable, Mapping
from dataclasses import dataclass, field
from hashlib import sha256

from forebay.api.v1alpha1 import ExchangeType
from forebay.common.qualified_names import qualify
from forebay.migration.rabbitmq.definitions import BUILT_IN_EXCHANGES, RESERVED, Binding, Declaration
from forebay.migration.rabbitmq.management import SourceQueue
from forebay.migration.rabbitmq.routes import Routes

RETURNED = "forebay.returned."
MAX_NAME_BYTES = 255


@dataclass
class Declarations:
    """The exchanges, queues and bindings to declare in one virtual host, in that order."""

    exchanges: list[Declaration] = field(default_factory=list)
    queues: list[Declaration] = field(default_factory=list)
    bindings: list[Binding] = field(default_factory=list)

    @property
    def virtual_host(self) -> str:
        """The virtual host of all these objects."""
        return (self.queues or self.bindings)[0].vhost


def return_exchange(queue: str) -> str:
    """Return the name of the exchange through which a migration back to RabbitMQ publishes a queue's messages."""
    name = RETURNED + queue
    return name if len(name.encode()) <= MAX_NAME_BYTES else RETURNED + sha256(queue.encode()).hexdigest()


def return_route(queue: SourceQueue) -> Declarations:
    """Return the exchange and binding used to publish a queue's messages back to RabbitMQ.

    The exchange routes only to that queue. RabbitMQ deletes the exchange when the queue is deleted.
    """
    host, name = queue.vhost, return_exchange(queue.name)
    exchange = Declaration(vhost=host, name=name, type="fanout", auto_delete=True, arguments={})
    binding = Binding(vhost=host, source=name, destination=queue.name, destination_type="queue", arguments={})
    return Declarations(exchanges=[exchange], bindings=[binding])


def possible_bindings(bindings: Iterable[Binding], queues: Container[str], exchanges: Container[str]) -> list[Binding]:
    """Return the bindings whose source exchange and whose destination queue or exchange both exist."""

    def exists(host: str, kind: str, name: str) -> bool:
        if kind == "queue":
            return qualify(host, name) in queues
        return name in BUILT_IN_EXCHANGES or qualify(host, name) in exchanges

    return [
        link
        for link in bindings
        if exists(link.vhost, "exchange", link.source) and exists(link.vhost, link.destination_type, link.destination)
    ]


def missing_queues(
    queue: SourceQueue, source: Mapping[str, SourceQueue], routes: Routes, existing: Container[str]
) -> dict[str, SourceQueue]:
    """Return the queue and its dead-letter queues, except those that already exist in the target broker.

    A dead-letter queue is also left out if it is a stream, or is not meant to outlive its client's connection.
    """
    missing = {} if queue.qualified_name in existing else {queue.qualified_name: queue}
    waiting = [queue]
    while waiting:
        for name in routes.dead_letter_targets(waiting.pop()):
            if name not in existing and name not in missing and name in source and _outlasts_its_client(source[name]):
                missing[name] = source[name]
                waiting.append(source[name])
    return missing


def _outlasts_its_client(queue: SourceQueue) -> bool:
    """Return whether a source queue is a classic or quorum queue that is meant to outlive its client's connection.

    An exclusive, auto-delete or server-named queue is not. If it were declared in the target broker, it would collect
    messages that no client ever reads.
    """
    return queue.is_readable and not (queue.auto_delete or queue.name.startswith(RESERVED))


def declarations_for(
    missing: Mapping[str, SourceQueue], routes: Routes, queues: Container[str], exchanges: Container[str]
) -> Declarations:
    """Return the queues, exchanges and bindings to declare in the target broker for the `missing` queues.

    `queues` and `exchanges` are the names that the target already has. A binding is left out if both of its ends
    already exist there, because a client of the target may have removed it on purpose.
    """
    added: dict[str, Declaration] = {}

    def provide(host: str, exchange: str) -> bool:
        """Add an exchange to the declarations, if the target broker lacks it and it can be declared there.

        Returns whether the target will have the exchange afterward.
        """
        name = qualify(host, exchange)
        if name in exchanges or exchange in BUILT_IN_EXCHANGES:
            return True
        found = routes.exchanges.get(name)
        if found and found.routing_type in tuple(ExchangeType) and not exchange.startswith(RESERVED):
            added[name] = found
        return name in added

    bindings: list[Binding] = []
    for name, queue in missing.items():
        bindings += (binding for binding in routes.bindings_to(name) if provide(binding.vhost, binding.source))
        for link in routes.dead_letter_bindings(queue):
            destination = qualify(link.vhost, link.destination)
            if link.destination_type == "exchange":
                is_needed = provide(link.vhost, link.destination)
                is_new = destination in added
            else:
                is_needed = destination in queues
                is_new = False
            if is_needed and provide(link.vhost, link.source) and (is_new or qualify(link.vhost, link.source) in added):
                bindings.append(link)
    # Dead-letter targets come first, so that an interruption leaves no queue without them.
    declared = [_declaration(wanted, routes) for wanted in reversed(list(missing.values()))]
    return Declarations(list(added.values()), declared, [binding for binding in bindings if binding.source])


def _declaration(queue: SourceQueue, routes: Routes) -> Declaration:
    declaration = Declaration.model_validate(queue.model_dump())
    declaration.arguments = routes.definitions.queue_arguments(declaration)
    return declaration
