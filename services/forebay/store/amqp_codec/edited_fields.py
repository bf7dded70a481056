"""Reconciles the protobuf fields of a message published over gRPC with its encoded `amqp_properties`.

They differ if, for example, a client edits a header of a delivered message and publishes it again. No I/O.
"""

import re
from collections.abc import Mapping

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.store.copy_keys import COPIES_HEADER
from forebay.store.amqp_codec.properties import Properties
from forebay.store.amqp_codec.stored_fields import translate

_TEXTS = ("content_type", "content_encoding", "correlation_id", "reply_to", "message_id")
_PROPERTY_OF = {name: name for name in _TEXTS} | {
    "transient": "delivery_mode",
    "priority": "priority",
    "ttl_ms": "expiration",
}
_INTEGER = re.compile(r"0|-?[1-9][0-9]{0,17}")


def apply_edits(message: pb.Message) -> bool:
    """Update a message's `amqp_properties` where they differ from its protobuf fields.

    Returns whether the message changed. Raises `AmqpError`. If the client received the message as a delivery, an empty
    field clears the property. If the client built the message, an empty field counts as omitted.
    """
    original = pb.Message.FromString(translate(message.amqp_properties)[0])
    was_delivered = message.taken_ms > 0
    was_completed = not was_delivered and _complete(message, original)
    wanted = {name: value for name, value in _fields(message).items() if name in _PROPERTY_OF}
    present = _fields(original)
    edited = [name for name in (_PROPERTY_OF if was_delivered else wanted) if wanted.get(name) != present.get(name)]
    headers = _visible_headers(message)
    original_headers = _visible_headers(original)
    if not edited and headers == original_headers:
        return was_completed
    properties = Properties.decode(message.amqp_properties)
    message.ClearField("amqp_properties")
    from_fields = Properties.of(message)
    for name in map(_PROPERTY_OF.__getitem__, edited):
        properties.pop(name, None)
        if name in from_fields:
            properties[name] = from_fields[name]
    if headers != original_headers:
        _edit_headers(properties, original_headers, headers)
    message.amqp_properties = properties.encode()
    return True


def _fields(message: pb.Message) -> dict[str, object]:
    return {field.name: value for field, value in message.ListFields()}


def _visible_headers(message: pb.Message) -> dict[str, str]:
    return {name: text for name, text in message.headers.items() if name != COPIES_HEADER}


def _complete(message: pb.Message, original: pb.Message) -> bool:
    """Fill in the empty text fields of `message` from `original`, and also its headers if it has none.

    Return whether anything was copied.
    """
    missing = [name for name in _TEXTS if getattr(original, name) and not getattr(message, name)]
    for name in missing:
        setattr(message, name, getattr(original, name))
    headers = {} if _visible_headers(message) else _visible_headers(original)
    message.headers.update(headers)
    return bool(missing or headers)


def _edit_headers(properties: Properties, before: Mapping[str, str], after: Mapping[str, str]) -> None:
    typed = properties.headers()
    changed = {name: _like(typed.get(name), text) for name, text in sorted(after.items()) if before.get(name) != text}
    properties.change_headers(changed, before.keys() - after.keys())


def _like(previous: object, text: str) -> object:
    """Convert the text of an edited header to an integer or a boolean, if its previous value had that type.

    Text that is not a valid value of that type is returned unchanged.
    """
    if isinstance(previous, bool):
        return {"true": True, "false": False}.get(text, text)
    return int(text) if isinstance(previous, int) and _INTEGER.fullmatch(text) else text
