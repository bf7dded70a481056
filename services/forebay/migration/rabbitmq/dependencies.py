"""Finds groups of RabbitMQ queues and exchanges that must be migrated together.

All clients of such a group must switch to the new broker at the same time. This module does no I/O.
"""

from collections import defaultdict
from collections.abc import Iterable
from typing import NamedTuple

from forebay.common.qualified_names import qualify
from forebay.migration.rabbitmq.definitions import Binding, Declaration
from forebay.migration.rabbitmq.management import SourceQueue

REPLIES = "replies"
BROADCASTS = "broadcasts"
EITHER = "replies or broadcasts"
HASHED = "consistent hash"


class Dependency(NamedTuple):
    """A group of queues or exchanges whose clients must all switch to the new broker at the same time.

    They are of one kind, and in one virtual host.
    """

    virtual_host: str
    kind: str
    names: list[str]


def find_dependencies(
    queues: Iterable[SourceQueue], exchanges: Iterable[Declaration], bindings: Iterable[Binding]
) -> list[Dependency]:
    """Return the groups of exchanges and queues whose clients must all switch to the new broker at the same time.

    This applies to consistent-hash exchanges and to temporary queues. A temporary queue is ignored if it only delays
    messages, by means of a TTL and a dead-letter exchange.
    """
    found: dict[tuple[str, str], list[str]] = defaultdict(list)
    types: dict[str, object] = {}
    for exchange in exchanges:
        types[qualify(exchange.vhost, exchange.name)] = exchange.routing_type
        if exchange.routing_type == "x-consistent-hash":
            found[exchange.vhost, HASHED].append(exchange.name)
    sources: dict[str, set[object]] = defaultdict(set)
    for binding in bindings:
        if binding.source and binding.destination_type == "queue":
            sources[qualify(binding.vhost, binding.destination)].add(types.get(qualify(binding.vhost, binding.source)))
    for queue in queues:
        if queue.is_temporary and not queue.delays_messages:
            found[queue.vhost, _kind(sources[queue.qualified_name])].append(queue.name)
    return [Dependency(host, kind, sorted(names)) for (host, kind), names in sorted(found.items())]


def _kind(exchange_types: set[object]) -> str:
    if "fanout" in exchange_types:
        return BROADCASTS
    return EITHER if exchange_types else REPLIES
