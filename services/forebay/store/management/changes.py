"""The management API routes that create and delete queues, exchanges and bindings, and purge queues.

The same permissions and limits apply as for AMQP clients, because both use a `Session`.
"""

import json
from http import HTTPStatus
from urllib.parse import quote

from forebay.common.errors import invalid_field
from forebay.common.qualified_names import qualify
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.broker import arguments
from forebay.store.management.exchanges import BETWEEN, is_to_exchange, named_binding, properties_key
from forebay.store.management.routes import Reply, Request, Route, flag
from forebay.store.tenancy import repairs

DONE, CREATED = Reply(HTTPStatus.NO_CONTENT), Reply(HTTPStatus.CREATED)


async def _declare_queue(request: Request) -> Reply:
    if flag(request.body, "exclusive"):
        raise invalid_field("exclusive", "needs an AMQP connection: use auto_delete or x-expires")
    declaration = pb.QueueDeclaration(
        name=qualify(request.path["host"], request.path["name"]),
        durable=flag(request.body, "durable", default=True),
        auto_delete=flag(request.body, "auto_delete"),
        arguments=_arguments(request),
    )
    existed = request.session.broker.has_queue(declaration.name)
    await request.session.declare_queue(declaration)
    return DONE if existed else CREATED


async def _delete_queue(request: Request) -> Reply:
    repairs.require_queue(request.session, request.name())
    await request.session.delete_queue(
        request.name(), if_unused=flag(request.query, "if-unused"), if_empty=flag(request.query, "if-empty")
    )
    return DONE


async def _purge_queue(request: Request) -> Reply:
    queue = request.session.queue(request.name())
    await queue.catch_up()
    await request.session.purge(queue)
    return DONE


async def _declare_exchange(request: Request) -> Reply:
    exchange = pb.Exchange(
        name=request.name(),
        type=arguments.short_text("type", request.body.get("type", "direct")),
        durable=flag(request.body, "durable", default=True),
        auto_delete=flag(request.body, "auto_delete"),
        internal=flag(request.body, "internal"),
        arguments=_arguments(request),
    )
    existed = exchange.name in request.session.broker.topology.exchanges
    await request.session.declare_exchange(exchange)
    return DONE if existed else CREATED


async def _delete_exchange(request: Request) -> Reply:
    repairs.require_exchange(request.session, request.name())
    await request.session.delete_exchange(request.name(), if_unused=flag(request.query, "if-unused"))
    return DONE


async def _bind(request: Request) -> Reply:
    key = arguments.short_text("routing_key", request.body.get("routing_key", ""))
    binding = _binding(request, key, _arguments(request))
    await request.session.bind(binding)
    parts = request.path["name"], properties_key(arguments.binding_of(binding))
    return Reply(HTTPStatus.CREATED, location="/".join(quote(part, safe="") for part in parts))


async def _unbind(request: Request) -> Reply:
    found = named_binding(request)
    await request.session.unbind(_binding(request, found.key, found.arguments))
    return DONE


def _binding(request: Request, key: str, stated: str) -> pb.Binding:
    return pb.Binding(
        exchange=request.name("source"),
        destination=request.name(),
        to_exchange=is_to_exchange(request),
        routing_key=key,
        arguments=stated,
    )


def _arguments(request: Request) -> str:
    return arguments.dump(arguments.parse(json.dumps(request.body.get("arguments") or {})))


ROUTES = (
    Route("PUT", "queues/{host}/{name}", _declare_queue),
    Route("DELETE", "queues/{host}/{name}", _delete_queue),
    Route("DELETE", "queues/{host}/{name}/contents", _purge_queue),
    Route("PUT", "exchanges/{host}/{name}", _declare_exchange),
    Route("DELETE", "exchanges/{host}/{name}", _delete_exchange),
    Route("POST", BETWEEN, _bind),
    Route("DELETE", BETWEEN + "/{key}", _unbind),
)
