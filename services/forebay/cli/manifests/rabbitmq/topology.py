"""Converts RabbitMQ's exchanges, queues and bindings to StoreExchanges and StoreQueues."""

from typing import Any

from forebay.api.model import MAX_LIST_LENGTH
from forebay.api.queue_settings import BY_ARGUMENT, complete, from_arguments, to_fields
from forebay.cli.manifests.rabbitmq.definitions import Binding, Declaration, Definitions
from forebay.cli.manifests.rabbitmq.policies import Policies
from forebay.cli.manifests.rabbitmq.resources import Manifest, Resources, Subject

BUILT_IN_EXCHANGES = {f"amq.{kind}": kind for kind in ("direct", "fanout", "topic", "headers")} | {
    "amq.match": "headers"
}
QUORUM_DELIVERY_LIMIT = 20
"""The default since RabbitMQ 4.0."""
TEMPORARY = "it is temporary, so its application declares it"


def convert_topology(definitions: Definitions, resources: Resources) -> None:
    """Add the exchanges and queues, with their policies and bindings."""
    policies = Policies(definitions, resources)
    version = definitions.rabbitmq_version or definitions.rabbit_version
    for exchange in definitions.exchanges:
        if exchange.name and exchange.name not in BUILT_IN_EXCHANGES:
            _add_exchange(exchange, policies, resources)
    for queue in definitions.queues:
        _add_queue(queue, policies, resources, version_4=version[:2] not in ("", "2.", "3."))
    for binding in definitions.bindings:
        if binding.source and (problem := _add_binding(binding, resources)):
            destination = Subject(binding.destination_type, binding.destination, binding.vhost)
            resources.skip(f"binding {binding.routing_key!r} from {binding.source} to {destination}", problem)


def _add_exchange(exchange: Declaration, policies: Policies, resources: Resources) -> None:
    subject = Subject("exchange", exchange.name, exchange.vhost)
    if exchange.name.startswith("amq."):
        return resources.skip(subject, "it belongs to RabbitMQ itself")
    if exchange.auto_delete or not exchange.durable:
        return resources.skip(subject, TEMPORARY)
    settings, delayed = policies.settings(subject, exchange, "exchanges"), exchange.type == "x-delayed-message"
    spec = {
        "exchangeName": exchange.name,
        "virtualHost": exchange.vhost,
        "type": settings.pop("x-delayed-type", "") if delayed else exchange.type,
        "delayed": delayed or None,
        "internal": exchange.internal or None,
        "alternateExchange": settings.pop("alternate-exchange", None),
    }
    if resources.add(subject, "StoreExchange", spec):
        for name in settings:
            resources.note(subject, name, "dropped: a StoreExchange has no such setting")
    return None


def _add_queue(queue: Declaration, policies: Policies, resources: Resources, *, version_4: bool) -> None:
    subject = Subject("queue", queue.name, queue.vhost)
    stated = queue.arguments.get("x-queue-type")
    kind = queue.type or "classic" if stated in (None, "undefined") else stated
    if kind not in ("classic", "quorum"):
        return resources.skip(subject, f"the Store has no queues of the type {kind}")
    if queue.auto_delete or not queue.durable:
        return resources.skip(subject, TEMPORARY)
    settings = policies.settings(subject, queue, "queues", f"{kind}_queues")
    settings["x-queue-type"] = kind if kind == "quorum" else None
    if kind == "classic" and "x-delivery-limit" not in queue.arguments:
        settings.pop("x-delivery-limit", None)  # RabbitMQ does not apply it to a classic queue.
    if kind == "quorum" and version_4 and "x-delivery-limit" not in settings:
        settings["x-delivery-limit"] = QUORUM_DELIVERY_LIMIT
        resources.note(subject, "deliveryLimit", f"set to {QUORUM_DELIVERY_LIMIT + 1}, like RabbitMQ 4's default")
    try:
        spec = {"queueName": queue.name, "virtualHost": queue.vhost, **_take_queue_fields(settings)}
    except ValueError as error:
        return resources.skip(subject, str(error))
    if resources.add(subject, "StoreQueue", spec):
        for name in settings:
            resources.note(subject, name, "dropped: a StoreQueue has no such setting")
        if "expires" in spec:
            resources.note(subject, "x-expires", "an unused StoreQueue is emptied, not deleted")
        if kind == "quorum":
            _note_quorum_features(subject, resources, priorities=version_4 and "maxPriority" not in spec)
    return None


def _note_quorum_features(subject: Subject, resources: Resources, *, priorities: bool) -> None:
    resources.note(subject, "x-queue-type", "set the Store's spec.mirrors to replicate it")
    if priorities:
        resources.note(subject, "maxPriority", "set it before the first apply if publishers use priorities")


def _take_queue_fields(settings: dict[str, Any]) -> Manifest:
    """Remove the settings that a StoreQueue has, and return its fields. Raises `ValueError`."""
    arguments = {}
    for name in BY_ARGUMENT:
        if name == "x-dead-letter-routing-key" and "x-dead-letter-exchange" not in arguments:
            continue  # A policy can set the key alone, which has no effect.
        value = settings.pop(name, None)
        if isinstance(value, float) and value.is_integer():
            value = int(value)
        if value is not None:
            arguments[name] = value
    return to_fields(complete(from_arguments(arguments)))


def _add_binding(binding: Binding, resources: Resources) -> str:
    """Add a binding to its destination, or return why that is impossible."""
    source = resources.manifests.get(Subject("exchange", binding.source, binding.vhost))
    kind = source["spec"]["type"] if source else BUILT_IN_EXCHANGES.get(binding.source)
    destination = resources.manifests.get(Subject(binding.destination_type, binding.destination, binding.vhost))
    if not kind or not destination:
        return f"its {'destination' if kind else 'source'} was not imported"
    entry: Manifest = {"exchange": binding.source, "routingKey": binding.routing_key}
    if kind == "headers":
        entry["headers"] = {name: value for name, value in binding.arguments.items() if not name.startswith("x-")}
        entry["match"] = binding.arguments.get("x-match", "all")
        if typed := [name for name, value in entry["headers"].items() if not isinstance(value, str)]:
            return f"the header {typed[0]} is not a string: create the binding from a client"
    if problem := resources.problem("StoreExchange", {"exchangeBindings": [entry]}):
        return problem
    if len(entries := destination["spec"].setdefault("exchangeBindings", [])) == MAX_LIST_LENGTH:
        return f"a resource has at most {MAX_LIST_LENGTH} bindings: create the others from a client"
    entries.append(entry)
    return ""
