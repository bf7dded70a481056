"""Translates the names in the calls of a client that has chosen a virtual host, so that handlers see qualified ones."""

from collections.abc import Callable, Iterator
from functools import cache, partial
from typing import Any

import grpc
from google.protobuf.descriptor import Descriptor, FieldDescriptor
from google.protobuf.message import DecodeError, Message
from google.protobuf.message_factory import GetMessageClass

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.errors import InvalidArgumentError
from forebay.runtime.grpc.handlers import Handler, shape_of
from forebay.runtime.grpc.login_metadata import read_virtual_host
from forebay.store.queueing.publishing.topology import TOPIC_EXCHANGE
from forebay.util.qualified_names import DEFAULT_HOST, SEPARATOR, qualify, split

SERVICE = pb.DESCRIPTOR.services_by_name["StoreService"]
METHODS = {f"/{SERVICE.full_name}/{method.name}": method for method in SERVICE.methods}
NAME_FIELDS = ("queue", "source_queue", "exchange", "destination")
"""The text fields that name a queue or exchange, in any message."""
NAMED_MESSAGES = ("QueueDeclaration", "QueueStatus", "Exchange")
"""The messages whose `name` does."""


def with_chosen_host(call: grpc.HandlerCallDetails, handler: Handler) -> Handler:
    """Return a handler that translates names, if the call has chosen a virtual host."""
    host = read_virtual_host(dict(call.invocation_metadata or ()))
    if not host or call.method not in METHODS:
        return handler
    shape = shape_of(handler)
    request_type = GetMessageClass(METHODS[call.method].input_type)
    read = partial(_read, host, request_type, handler.request_deserializer or bytes)
    write = handler.response_serializer and partial(_write, host, handler.response_serializer)
    translating: Handler = getattr(grpc, f"{shape}_rpc_method_handler")(getattr(handler, shape), read, write)
    return translating


def _read(host: str, request_type: type[Message], deserialize: Callable[[bytes], Any], data: bytes) -> Any:
    return deserialize(_qualified(host, request_type, data))


def _qualified(host: str, request_type: type[Message], data: bytes) -> bytes:
    try:
        request = request_type.FromString(data)
    except DecodeError:
        raise InvalidArgumentError("the request cannot be parsed: send the method's request message") from None
    qualify_request(host, request)
    return request.SerializeToString()


def _write(host: str, serialize: Callable[[Any], bytes], response: Any) -> bytes:
    if isinstance(response, Message):
        shorten_response(host, response)
    return serialize(response)


def qualify_request(host: str, request: Any) -> None:
    """Put the names of a request into a virtual host, unless they state their own."""
    if isinstance(request, pb.Message):
        if request.HasField("exchange"):
            request.exchange = _full_name(host, request.exchange)
        elif host != DEFAULT_HOST:
            request.exchange = qualify(host, TOPIC_EXCHANGE)
        if request.only_queue:
            request.only_queue = _full_name(host, request.only_queue)
        return
    if isinstance(request, pb.DeleteRetainedRequest | pb.LoadMqttStateRequest):
        request.virtual_host = request.virtual_host or host
    if isinstance(request, pb.DeclareQueueRequest):
        request.queue.SetInParent()
    for field in _name_fields(request.DESCRIPTOR):
        # An empty name asks for a generated one. In the other fields, it means none.
        if (name := getattr(request, field)) or field == "name":
            setattr(request, field, _full_name(host, name))
    for part in _parts(request):
        qualify_request(host, part)


def shorten_response(host: str, response: Any) -> None:
    """Write the names of a response as the client would. Delivered messages keep their qualified names."""
    if not isinstance(response, pb.Message):
        for field in _name_fields(response.DESCRIPTOR):
            setattr(response, field, _short_name(host, getattr(response, field)))
        for part in _parts(response):
            shorten_response(host, part)


def _full_name(host: str, name: str) -> str:
    return qualify(*split(name)) if SEPARATOR in name else qualify(host, name)


def _short_name(host: str, qualified: str) -> str:
    own, name = split(qualified)
    return name if own == host and SEPARATOR not in name else f"{own}{SEPARATOR}{name}"


@cache
def _name_fields(descriptor: Descriptor) -> list[str]:
    names = (*NAME_FIELDS, "name") if descriptor.name in NAMED_MESSAGES else NAME_FIELDS
    return [each.name for each in descriptor.fields if each.name in names and each.type == FieldDescriptor.TYPE_STRING]


def _parts(message: Message) -> Iterator[Message]:
    """Yield the messages directly inside one."""
    for field, value in message.ListFields():
        if isinstance(value, Message):
            yield value
        elif field.message_type and not field.message_type.GetOptions().map_entry:
            yield from value
