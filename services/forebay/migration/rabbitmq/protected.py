"""Converts RabbitMQ's objects to StoreQueues and StoreExchanges. Each function returns whether that was possible."""

from forebay.api.model import MAX_LIST_LENGTH
from forebay.api.queue_settings import complete, from_arguments, to_fields
from forebay.migration.rabbitmq.definitions import Binding, Declaration
from forebay.migration.rabbitmq.resources import Manifest, Resources, Subject


def add_exchange(subject: Subject, exchange: Declaration, resources: Resources) -> bool:
    """Add a StoreExchange."""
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


def add_queue(subject: Subject, queue: Declaration, resources: Resources) -> bool:
    """Add a StoreQueue for a permanent queue with valid arguments."""
    spec = {"queueName": queue.name, "virtualHost": queue.vhost, **to_fields(complete(from_arguments(queue.arguments)))}
    return _add(subject, "StoreQueue", spec, resources)


def add_binding(destination: Subject, binding: Binding, resources: Resources) -> bool:
    """Add a binding to the resource of its destination."""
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
