"""Translates the names in the calls of a client that has chosen a virtual host, so that handlers see qualified ones."""

from collections.abc import Callable, Iterable, Iterator
from functools import cache, partial
from typing import Any

import grpc
from google.protobuf.descriptor import Descriptor, FieldDescriptor
from google.protobuf.message import DecodeError, Message

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.errors import InvalidArgumentError
from forebay.runtime.grpc.handlers import Handler, shape_of
from forebay.runtime.grpc.login_metadata import QUALIFIED_RESPONSES, read_virtual_host
from forebay.store.queueing.publishing.messages import PublishBatch
from forebay.store.queueing.publishing.topology import TOPIC_EXCHANGE
from forebay.util.qualified_names import DEFAULT_HOST, SEPARATOR, qualify, split

SERVICE = pb.DESCRIPTOR.services_by_name["StoreService"]
METHODS = {f"/{SERVICE.full_name}/{method.name}" for method in SERVICE.methods}
NAME_FIELDS = ("queue", "source_queue", "exchange", "destination")
"""The text fields that name a queue or exchange, in any message."""
NAMED_MESSAGES = ("QueueDeclaration", "QueueStatus", "Exchange")
"""The messages whose `name` does."""


def with_chosen_host(call: grpc.HandlerCallDetails, handler: Handler) -> Handler:
    """Return a handler that translates names, if the call has chosen a virtual host."""
    metadata = dict(call.invocation_metadata or ())
    host = read_virtual_host(metadata)
    if not host or call.method not in METHODS:
        return handler
    shape = shape_of(handler)
    read = partial(_read, host, handler.request_deserializer or bytes)
    write = handler.response_serializer
    if write and QUALIFIED_RESPONSES not in metadata:
        write = partial(_write, host, write)
    translating: Handler = getattr(grpc, f"{shape}_rpc_method_handler")(getattr(handler, shape), read, write)
    return translating


def _read(host: str, deserialize: Callable[[bytes], Any], data: bytes) -> Any:
    try:
        request = deserialize(data)
        if isinstance(request, PublishBatch):
            return qualify_batch(host, request)
    except DecodeError:
        raise InvalidArgumentError("the request cannot be parsed: send the method's request message") from None
    qualify_request(host, request)
    return request


def _write(host: str, serialize: Callable[[Any], bytes], response: Any) -> bytes:
    if isinstance(response, Message):
        shorten_response(host, response)
    return serialize(response)


def qualify_batch(host: str, batch: PublishBatch) -> PublishBatch:
    """Like `qualify_request`, but parse no message that the Store would not parse anyway. Raises `DecodeError`."""
    if batch.migration is not None:
        migration = pb.Migration.FromString(batch.migration.SerializeToString())
        qualify_request(host, migration)
        batch.migration.ParseFromString(migration.SerializeToString())
    messages = batch.messages
    if len(messages) > 1 and messages.plain_address is not None:
        if host != DEFAULT_HOST:
            messages.set_plain_exchange(qualify(host, TOPIC_EXCHANGE))
    else:
        _qualify_messages(host, messages.read)
        messages.serialize_again()
    return batch


def _qualify_messages(host: str, messages: Iterable[pb.Message]) -> None:
    default = "" if host == DEFAULT_HOST else qualify(host, TOPIC_EXCHANGE)
    given, meant = None, ""
    for message in messages:
        if message.HasField("exchange"):
            if (exchange := message.exchange) != given:
                given, meant = exchange, _full_name(host, exchange)
            message.exchange = meant
        elif default:
            message.exchange = default
        if message.only_queue:
            message.only_queue = _full_name(host, message.only_queue)


def qualify_request(host: str, request: Any) -> None:
    """Put the names of a request into a virtual host, unless they state their own."""
    if isinstance(request, pb.Message):
        _qualify_messages(host, [request])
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


@cache
def _fields_with_names(descriptor: Descriptor) -> list[str]:
    """Return the fields that hold messages in which there may be a name."""
    nested = {each.name: each.message_type for each in descriptor.fields if each.message_type}
    return [name for name, kind in nested.items() if not kind.GetOptions().map_entry and _has_names(kind, set())]


def _has_names(descriptor: Descriptor, seen: set[Descriptor]) -> bool:
    seen.add(descriptor)
    inner = (each.message_type for each in descriptor.fields if each.message_type and each.message_type not in seen)
    return bool(_name_fields(descriptor)) or any(_has_names(each, seen) for each in inner)


def _parts(message: Any) -> Iterator[Message]:
    """Yield the messages directly inside one that may have a name. Settlements and confirms are thus skipped."""
    for field in _fields_with_names(message.DESCRIPTOR):
        value = getattr(message, field)
        if not isinstance(value, Message):
            yield from value
        elif message.HasField(field):
            yield value
