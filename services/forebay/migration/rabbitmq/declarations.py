"""Finds what the target of a move must have for the messages of a queue. No I/O."""

from collections.abc import Container, Mapping
from dataclasses import dataclass, field

from forebay.api.v1alpha1 import ExchangeType
from forebay.migration.rabbitmq.definitions import BUILT_IN_EXCHANGES, RESERVED, Binding, Declaration
from forebay.migration.rabbitmq.management import SourceQueue
from forebay.migration.rabbitmq.routes import Routes
from forebay.util.qualified_names import qualify


@dataclass
class Declarations:
    """Objects of one virtual host, to be declared in this order."""

    exchanges: list[Declaration] = field(default_factory=list)
    queues: list[Declaration] = field(default_factory=list)
    bindings: list[Binding] = field(default_factory=list)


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
