"""Finds what the target of a move must have for the messages of a queue. No I/O."""

from collections.abc import Container, Iterable, Mapping
from dataclasses import dataclass, field
from hashlib import sha256

from forebay.api.v1alpha1 import ExchangeType
from forebay.migration.rabbitmq.definitions import BUILT_IN_EXCHANGES, RESERVED, Binding, Declaration
from forebay.migration.rabbitmq.management import SourceQueue
from forebay.migration.rabbitmq.routes import Routes
from forebay.util.qualified_names import qualify

RETURNED = "forebay.returned."
MAX_NAME_BYTES = 255


@dataclass
class Declarations:
    """Objects of one virtual host, to be declared in this order."""

    exchanges: list[Declaration] = field(default_factory=list)
    queues: list[Declaration] = field(default_factory=list)
    bindings: list[Binding] = field(default_factory=list)

    @property
    def virtual_host(self) -> str:
        """That of all the objects."""
        return (self.queues or self.bindings)[0].vhost


def return_exchange(queue: str) -> str:
    """Return the name of the exchange through which the messages of a queue return to RabbitMQ."""
    name = RETURNED + queue
    return name if len(name.encode()) <= MAX_NAME_BYTES else RETURNED + sha256(queue.encode()).hexdigest()


def return_route(queue: SourceQueue) -> Declarations:
    """Return that exchange with its binding. It leads only to the queue, and ends with it."""
    host, name = queue.vhost, return_exchange(queue.name)
    exchange = Declaration(vhost=host, name=name, type="fanout", auto_delete=True, arguments={})
    binding = Binding(vhost=host, source=name, destination=queue.name, destination_type="queue", arguments={})
    return Declarations(exchanges=[exchange], bindings=[binding])


def possible_bindings(bindings: Iterable[Binding], queues: Container[str], exchanges: Container[str]) -> list[Binding]:
    """Return the bindings whose two ends exist."""

    def exists(host: str, kind: str, name: str) -> bool:
        if kind == "queue":
            return qualify(host, name) in queues
        return name in BUILT_IN_EXCHANGES or qualify(host, name) in exchanges

    return [
        each
        for each in bindings
        if exists(each.vhost, "exchange", each.source) and exists(each.vhost, each.destination_type, each.destination)
    ]


def missing_queues(
    queue: SourceQueue, source: Mapping[str, SourceQueue], routes: Routes, existing: Container[str]
) -> dict[str, SourceQueue]:
    """Return the queue and those that get its dead letters, as far as they are not `existing` in the target."""
    missing = {} if queue.qualified_name in existing else {queue.qualified_name: queue}
    waiting = [queue]
    while waiting:
        for name in routes.dead_letter_targets(waiting.pop()):
            if name not in existing and name not in missing and name in source and _outlasts_its_client(source[name]):
                missing[name] = source[name]
                waiting.append(source[name])
    return missing


def _outlasts_its_client(queue: SourceQueue) -> bool:
    """A copy of any other queue would collect messages for a client that never comes."""
    return queue.is_readable and not (queue.auto_delete or queue.name.startswith(RESERVED))


def declarations_for(
    missing: Mapping[str, SourceQueue], routes: Routes, queues: Container[str], exchanges: Container[str]
) -> Declarations:
    """Return the missing queues with their bindings and dead-letter routes, given what the target has.

    A binding between two existing objects is left out, because a client of the target may have removed it.
    """
    added: dict[str, Declaration] = {}

    def provide(host: str, exchange: str) -> bool:
        """Return whether the target has or gets an exchange."""
        name = qualify(host, exchange)
        if name in exchanges or exchange in BUILT_IN_EXCHANGES:
            return True
        found = routes.exchanges.get(name)
        if found and found.routing_type in tuple(ExchangeType) and not exchange.startswith(RESERVED):
            added[name] = found
        return name in added

    bindings: list[Binding] = []
    for name, queue in missing.items():
        bindings += (each for each in routes.bindings_to(name) if provide(each.vhost, each.source))
        for each in routes.dead_letter_bindings(queue):
            destination = qualify(each.vhost, each.destination)
            if each.destination_type == "exchange":
                is_needed = provide(each.vhost, each.destination)
                is_new = destination in added
            else:
                is_needed = destination in queues
                is_new = False
            if is_needed and provide(each.vhost, each.source) and (is_new or qualify(each.vhost, each.source) in added):
                bindings.append(each)
    # Dead-letter targets come first, so that an interruption leaves no queue without them.
    declared = [_declaration(each, routes) for each in reversed(list(missing.values()))]
    return Declarations(list(added.values()), declared, [each for each in bindings if each.source])


def _declaration(queue: SourceQueue, routes: Routes) -> Declaration:
    declaration = Declaration.model_validate(queue.model_dump())
    declaration.arguments = routes.definitions.queue_arguments(declaration)
    return declaration
