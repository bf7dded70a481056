"""Adds the caller's virtual host to the queue and exchange names in gRPC requests.

This applies to calls that choose a virtual host, so that handlers see only fully qualified names. The virtual host is
removed again from the names in responses, except in delivered messages or if the call asks for qualified names.
"""

from collections.abc import Callable, Iterable, Iterator
from functools import cache, partial
from typing import Any

import grpc
from google.protobuf.descriptor import Descriptor, FieldDescriptor
from google.protobuf.message import DecodeError, Message

from forebay.common.errors import InvalidArgumentError
from forebay.common.grpc.login_metadata import QUALIFIED_RESPONSES, read_virtual_host
from forebay.common.grpc.map_limit import with_map_limit
from forebay.common.qualified_names import DEFAULT_HOST, SEPARATOR, qualify, split
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.grpc.handlers import Handler, shape_of
from forebay.store.queueing.publishing.messages import PublishBatch
from forebay.store.queueing.publishing.topology import TOPIC_EXCHANGE

SERVICE = pb.DESCRIPTOR.services_by_name["StoreService"]
METHODS = {f"/{SERVICE.full_name}/{method.name}" for method in SERVICE.methods}
NAME_FIELDS = ("queue", "source_queue", "exchange", "destination")
"""Names of the protobuf string fields that hold a queue or exchange name, in any message."""
NAMED_MESSAGES = ("QueueDeclaration", "QueueStatus", "Exchange")
"""Protobuf messages whose `name` field holds a queue or exchange name."""


def with_chosen_host(call: grpc.HandlerCallDetails, handler: Handler) -> Handler:
    """Wrap a gRPC handler so that queue and exchange names are relative to the call's virtual host.

    The handler is returned unchanged if the call's metadata names no virtual host.
    """
    metadata = dict(call.invocation_metadata or ())
    host = read_virtual_host(metadata)
    if not host or call.method not in METHODS:
        return handler
    shape = shape_of(handler)
    read = partial(_read, host, with_map_limit(handler.request_deserializer or bytes))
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
    """Add the virtual host `host` to the queue and exchange names in a publish batch.

    Of the batch's `messages`, it parses only those that the Store would parse in any case. Raises `DecodeError`.
    """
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
    """Qualify the queue and exchange names in a gRPC request with the virtual host `host`, in place.

    Names that already state a virtual host are kept.
    """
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
    """Remove the client's own virtual host from the names in a response. Delivered messages keep qualified names."""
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
    return [item.name for item in descriptor.fields if item.name in names and item.type == FieldDescriptor.TYPE_STRING]


@cache
def _fields_with_names(descriptor: Descriptor) -> list[str]:
    """Return the fields of a protobuf type whose submessages may contain a queue or exchange name."""
    nested = {field.name: field.message_type for field in descriptor.fields if field.message_type}
    return [name for name, kind in nested.items() if not kind.GetOptions().map_entry and _has_names(kind, set())]


def _has_names(descriptor: Descriptor, seen: set[Descriptor]) -> bool:
    seen.add(descriptor)
    inner = (item.message_type for item in descriptor.fields if item.message_type and item.message_type not in seen)
    return bool(_name_fields(descriptor)) or any(_has_names(nested, seen) for nested in inner)


def _parts(message: Any) -> Iterator[Message]:
    """Yield the direct submessages of a protobuf message whose types can contain a queue or exchange name.

    Other submessages, such as acknowledgements and confirms, are skipped.
    """
    for field in _fields_with_names(message.DESCRIPTOR):
        value = getattr(message, field)
        if not isinstance(value, Message):
            yield from value
        elif message.HasField(field):
            yield value
