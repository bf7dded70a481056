"""Predicts which declarations RabbitMQ would refuse in a migration from a Store back to RabbitMQ. No I/O.

Only a dry run uses these rules, because it must not declare anything. A real migration sends the declarations to
RabbitMQ instead.
"""

from collections.abc import Container

from forebay.migration.rabbitmq.declarations import Declarations
from forebay.migration.rabbitmq.definitions import Declaration, Definitions

_STREAM = ("x-max-age", "x-stream-max-segment-size-bytes", "x-initial-cluster-size")
_CLASSIC = ("x-max-priority", "x-queue-mode", "x-queue-version", "x-queue-master-locator")
_QUORUM = (
    "x-delivery-limit",
    "x-dead-letter-strategy",
    "x-quorum-initial-group-size",
    "x-max-in-memory-length",
    "x-max-in-memory-bytes",
)
FOREIGN_ARGUMENTS = {"classic": {*_QUORUM, *_STREAM}, "quorum": {*_CLASSIC, *_STREAM}}
"""The queue arguments that RabbitMQ refuses, by queue type, because they belong to another type.

RabbitMQ ignores arguments that it does not know.
"""


def first_refusal(declarations: Declarations, rabbitmq: Definitions, exchange_types: Container[str]) -> str:
    """Return an error text, with a remedy, for the first of the declarations that RabbitMQ would refuse.

    Returns an empty string if RabbitMQ would accept them all.
    """
    for exchange in declarations.exchanges:
        if exchange.type not in exchange_types:
            return f"RabbitMQ lacks the type {exchange.type} of the exchange {exchange.name!r}: enable its plugin"
    for queue in declarations.queues:
        kind = _type_in(rabbitmq, queue)
        if refused := ", ".join(sorted(queue.arguments.keys() & FOREIGN_ARGUMENTS.get(kind, ()))):
            remedy = "declare it there, with its bindings and with arguments that RabbitMQ accepts"
            return f"RabbitMQ refuses {refused} for the {kind} queue {queue.name!r}: {remedy}"
    return ""


def _type_in(rabbitmq: Definitions, queue: Declaration) -> str:
    default = "quorum" if queue.vhost in rabbitmq.quorum_hosts else "classic"
    return str(queue.arguments.get("x-queue-type", default))
