"""Predicts which declarations RabbitMQ would refuse in a migration from a Store back to RabbitMQ. No I/O.

Only a dry run uses these rules, because it must not declare anything. A real migration sends the declarations to
RabbitMQ instead.
"""

from collections.abc import Container

from forebay.migration.rabbitmq.declarations import Declarations
from forebay.migration.rabbitmq.definitions import Declaration, Definitions

TRANSIENT_QUEUES = "transient_nonexcl_queues"
"""RabbitMQ's name for the deprecated feature of queues that are neither durable nor exclusive."""
DECLARE_DURABLE = "declare it there as a durable queue, with its bindings"
DECLARE_IT = "declare it there, with its bindings and with arguments that RabbitMQ accepts"


def first_refusal(
    declarations: Declarations, rabbitmq: Definitions, exchange_types: Container[str], denied_features: Container[str]
) -> str:
    """Return an error text, with a remedy, for the first of the declarations that RabbitMQ would refuse.

    Returns an empty string if RabbitMQ would accept them all. `denied_features` names the deprecated features that it
    refuses.
    """
    for exchange in declarations.exchanges:
        if exchange.type not in exchange_types:
            return f"RabbitMQ lacks the type {exchange.type} of the exchange {exchange.name!r}: enable its plugin"
    for queue in declarations.queues:
        kind = _type_in(rabbitmq, queue)
        refused = queue.arguments.keys() & rabbitmq.version.refused_arguments(kind)
        if "x-queue-master-locator" in queue.arguments and "queue_master_locator" in denied_features:
            refused.add("x-queue-master-locator")
        if queue.arguments.get("x-queue-version") == 1 and not rabbitmq.version.accepts_queue_version_1:
            refused.add("x-queue-version")
        if refused:
            return f"RabbitMQ refuses {', '.join(sorted(refused))} for the {kind} queue {queue.name!r}: {DECLARE_IT}"
        if not queue.durable and TRANSIENT_QUEUES in denied_features:
            return f"RabbitMQ refuses the queue {queue.name!r}, because it is not durable: {DECLARE_DURABLE}"
    return ""


def _type_in(rabbitmq: Definitions, queue: Declaration) -> str:
    default = "quorum" if queue.vhost in rabbitmq.quorum_hosts else "classic"
    return str(queue.arguments.get("x-queue-type", default))
