"""The routes that read exchanges and bindings."""

import json
from collections.abc import Iterable
from functools import partial
from hashlib import sha256
from urllib.parse import quote

from forebay.common.errors import NotFoundError
from forebay.common.qualified_names import qualify, split
from forebay.common.turns import map_in_turns
from forebay.store.broker import arguments
from forebay.store.management.queues import visible_queue
from forebay.store.management.routes import Json, Request, Route
from forebay.store.queueing.publishing.topology import Binding, ExchangeSpec

BETWEEN = "bindings/{host}/e/{source}/{kind}/{name}"
"""The path of the bindings from one exchange to one queue or exchange."""


async def list_exchanges(request: Request) -> list[Json]:
    """Describe the exchanges that the request's user may see, in the requested virtual hosts."""
    exchanges = request.session.broker.topology.exchanges
    visible = [exchanges[name] for name in sorted(filter(request.shows, exchanges))]
    return await map_in_turns(partial(_describe_exchange, request), visible)


async def list_bindings(request: Request) -> list[Json]:
    """Describe the bindings in a request's virtual hosts whose destinations the user may see.

    The implicit bindings of the default exchange are included.
    """
    broker = request.session.broker
    return await _describe_all(request, [*map(_implicit, broker.queue_names()), *broker.topology.bindings])


def is_to_exchange(request: Request) -> bool:
    """Return whether a request's URL path refers to a binding to an exchange, rather than to a queue."""
    if request.path["kind"] not in ("q", "e"):
        raise NotFoundError("the destination of a binding is q/QUEUE or e/EXCHANGE")
    return request.path["kind"] == "e"


def named_binding(request: Request) -> Binding:
    """Return the binding that a request's URL path identifies by its source, destination and key.

    The key is RabbitMQ's `properties_key`. Raises `NotFoundError`.
    """
    found = _between(request) if request.shows(request.name()) else []
    # Scripts often give the routing key as it is.
    by_key = {item.key: item for item in found if not item.arguments} | {properties_key(item): item for item in found}
    if request.path["key"] not in by_key:
        raise NotFoundError(f"no such binding has the properties_key {request.path['key']!r}: list the bindings")
    return by_key[request.path["key"]]


def properties_key(binding: Binding) -> str:
    """Return the `properties_key` that identifies a binding in RabbitMQ's management API.

    It is made from the routing key and the arguments, and tells apart bindings between the same two objects.
    """
    key = quote(binding.key, safe="").replace("~", "%7E")
    return f"{key}~{sha256(binding.arguments.encode()).hexdigest()[:12]}" if binding.arguments else key or "~"


async def _exchange(request: Request) -> Json:
    return _describe_exchange(request, _visible_exchange(request))


async def _of_queue(request: Request) -> list[Json]:
    name = visible_queue(request).spec.name
    return await _describe_all(request, [_implicit(name), *request.session.broker.topology.bindings_to(name)])


async def _from_exchange(request: Request) -> list[Json]:
    name, broker = _visible_exchange(request).name, request.session.broker
    if split(name)[1]:
        return await _describe_all(request, broker.topology.bindings_from(name))
    return await _describe_all(request, map(_implicit, broker.queue_names()))


async def _to_exchange(request: Request) -> list[Json]:
    name = _visible_exchange(request).name
    return await _describe_all(request, request.session.broker.topology.bindings_to(name, exchange=True))


async def _list_between(request: Request) -> list[Json]:
    return await _describe_all(request, _between(request))


async def _binding(request: Request) -> Json:
    return _describe_binding(request, named_binding(request))


def _between(request: Request) -> list[Binding]:
    found = request.session.broker.topology.bindings_to(request.name(), exchange=is_to_exchange(request))
    return [binding for binding in found if binding.source == request.name("source")]


def _visible_exchange(request: Request) -> ExchangeSpec:
    spec = request.session.broker.topology.exchanges.get(request.name())
    if spec is None or not request.shows(spec.name):
        raise NotFoundError(f"the exchange {request.path['name']!r} does not exist, or the user may not see it")
    return spec


def _implicit(queue: str) -> Binding:
    host, name = split(queue)
    return Binding(qualify(host, ""), queue, name)


def _describe_exchange(request: Request, spec: ExchangeSpec) -> Json:
    exchange = arguments.exchange_message(spec)
    host, name = split(spec.name)
    policies = request.session.broker.policies.of_exchange(spec.name)
    return {
        "name": name,
        "vhost": host,
        "type": exchange.type,
        "durable": exchange.durable,
        "auto_delete": exchange.auto_delete,
        "internal": exchange.internal,
        "arguments": arguments.parse(exchange.arguments),
        **{"operator_policy" if policy.spec.operator else "policy": policy.name for policy in policies},
    }


async def _describe_all(request: Request, bindings: Iterable[Binding]) -> list[Json]:
    def describe(binding: Binding) -> Json | None:
        return _describe_binding(request, binding) if request.shows(binding.destination) else None

    return list(filter(None, await map_in_turns(describe, sorted(bindings))))


def _describe_binding(request: Request, binding: Binding) -> Json:
    return {
        "source": split(binding.source)[1],
        "vhost": split(binding.source)[0],
        "destination": split(binding.destination)[1],
        "destination_type": "exchange" if binding.to_exchange else "queue",
        "routing_key": binding.key,
        "arguments": json.loads(binding.arguments) if binding.arguments else {},
        "properties_key": properties_key(binding),
        **({"suspended": True} if request.session.broker.topology.is_suspended(binding) else {}),
    }


ROUTES = (
    Route("GET", "exchanges", list_exchanges),
    Route("GET", "exchanges/{host}", list_exchanges),
    Route("GET", "exchanges/{host}/{name}", _exchange),
    Route("GET", "exchanges/{host}/{name}/bindings/source", _from_exchange),
    Route("GET", "exchanges/{host}/{name}/bindings/destination", _to_exchange),
    Route("GET", "queues/{host}/{name}/bindings", _of_queue),
    Route("GET", "bindings", list_bindings),
    Route("GET", "bindings/{host}", list_bindings),
    Route("GET", BETWEEN, _list_between),
    Route("GET", BETWEEN + "/{key}", _binding),
)
