"""Converts RabbitMQ's queues, exchanges and bindings to StoreQueue and StoreExchange resources.

These resources cannot express everything, so each function returns whether it could convert its object.
"""

from forebay.api.model import MAX_LIST_LENGTH
from forebay.api.queue_settings import Settings, complete, from_arguments, to_fields
from forebay.migration.rabbitmq.definitions import Binding, Declaration
from forebay.migration.rabbitmq.policies import with_overflow
from forebay.migration.rabbitmq.resources import Manifest, Resources, Subject


def add_exchange(subject: Subject, exchange: Declaration, resources: Resources) -> bool:
    """Convert a permanent RabbitMQ exchange to a StoreExchange manifest, and add that to `resources`.

    Return False if the exchange is temporary or cannot be converted.
    """
    spec = {
        "exchangeName": exchange.name,
        "virtualHost": exchange.vhost,
        "type": exchange.routing_type,
        "delayed": exchange.routing_type != exchange.type or None,
        "internal": exchange.internal or None,
        "alternateExchange": exchange.arguments.get("alternate-exchange"),
        "hashHeader": exchange.arguments.get("hash-header"),
        "hashProperty": exchange.arguments.get("hash-property"),
    }
    return exchange.is_permanent and _add(subject, "StoreExchange", spec, resources)


def add_queue(subject: Subject, queue: Declaration, resources: Resources, *, quorum_limit: int | None) -> bool:
    """Convert a RabbitMQ queue to a StoreQueue manifest, and add that to `resources`.

    The queue must be permanent and have valid arguments. Return False if it cannot be converted. The manifest
    states RabbitMQ's defaults where a StoreQueue's differ. `quorum_limit` is a quorum queue's default delivery limit.
    """
    settings: Settings = {"always_persistent": False} | with_overflow(complete(from_arguments(queue.arguments)))
    if settings["always_persistent"] and "x-delivery-limit" not in queue.arguments:
        settings["delivery_limit"] = quorum_limit
    spec = {"queueName": queue.name, "virtualHost": queue.vhost, **to_fields(settings)}
    return _add(subject, "StoreQueue", spec, resources)


def add_binding(destination: Subject, binding: Binding, resources: Resources) -> bool:
    """Add a RabbitMQ binding to the manifest of the StoreQueue or StoreExchange that is its destination.

    Returns False if there is no such manifest, or if the binding cannot be added to it.
    """
    if destination not in resources.manifests:
        return False
    entry: Manifest = {"exchange": binding.source, "routingKey": binding.routing_key}
    if binding.arguments:
        entry["headers"] = {name: value for name, value in binding.arguments.items() if not name.startswith("x-")}
        entry["match"] = binding.arguments.get("x-match", "all")
    spec = resources.manifests[destination]["spec"]
    is_full = len(spec.get("exchangeBindings", ())) == MAX_LIST_LENGTH
    if is_full or resources.problem("StoreExchange", {"exchangeBindings": [entry]}):
        return False
    spec.setdefault("exchangeBindings", []).append(entry)
    return True


def _add(subject: Subject, kind: str, spec: Manifest, resources: Resources) -> bool:
    return not resources.problem(kind, spec) and resources.add(subject, kind, spec)
