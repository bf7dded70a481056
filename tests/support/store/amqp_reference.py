"""A plain AMQP codec that decodes every value and builds protobuf objects. The one-pass codec must agree with it."""

import json

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.amqp_codec.deliveries import DeliveryEncoder
from forebay.store.amqp_codec.errors import AmqpError
from forebay.store.amqp_codec.frames import (
    CONTENT,
    MIN_FRAME_MAX,
    OVERHEAD,
    Method,
    body_frames,
    content_frames,
    method_frame,
)
from forebay.store.amqp_codec.properties import Properties, exchange_of, for_delivery, milliseconds
from forebay.store.amqp_codec.stored_fields import translate


def stored_message(data):
    """Return the message for encoded properties. Raises `AmqpError`."""
    properties = Properties.decode(data)
    headers = {
        name: value if isinstance(value, str) else json.dumps(value, separators=(",", ":"))
        for name, value in properties.headers().items()
    }
    expiration = properties.text("expiration")
    return pb.Message(
        amqp_properties=properties.encode(),
        headers=headers,
        transient=properties.get("delivery_mode") != b"\2",
        priority=properties.get("priority", b"\0")[0],
        correlation_id=properties.get("correlation_id", b"")[1:],
        ttl_ms=None if expiration is None else milliseconds("expiration", expiration),
        **{name: properties.text(name) for name in ("content_type", "content_encoding", "reply_to", "message_id")},
    )


def check_translation(data):
    """Assert that both codecs give the same message or reply code. Returns the message, if there is one."""
    expected = _outcome(stored_message, data)
    actual = _outcome(translate, data)
    if not isinstance(expected, pb.Message):
        assert actual == expected
        return None
    fields, attributes, found, has_routing_headers = actual
    assert pb.Message.FromString(fields) == expected
    assert len(fields) == expected.ByteSize()
    ttl_ms = expected.ttl_ms if expected.HasField("ttl_ms") else None
    assert attributes == pb.Message(transient=expected.transient, priority=expected.priority, ttl_ms=ttl_ms)
    assert found == Properties.decode(data)
    assert has_routing_headers == any(name in expected.headers for name in ("CC", "BCC", "x-forebay-delay"))
    return expected


def check_deliveries(messages, earlier, consumer_tag="worker", *, counted=True):
    """Assert that both codecs deliver messages with the same frames."""
    expected = []
    for tag, (message, count) in enumerate(zip(messages, earlier, strict=True), 5):
        fields = tag, count > 0, exchange_of(message), message.address
        method = (Method.BASIC_DELIVER, consumer_tag, *fields) if consumer_tag else (Method.BASIC_GET_OK, *fields, 9)
        properties = for_delivery(message, count if counted else 0, MIN_FRAME_MAX - OVERHEAD - CONTENT.size)
        expected += [method_frame(3, *method), *content_frames(3, properties, message.body, MIN_FRAME_MAX)]
    contents = [message.SerializeToString() for message in messages]
    encoder = DeliveryEncoder(3, MIN_FRAME_MAX, consumer_tag, 9)
    actual = []
    for frames, large_body in encoder.encode(contents, earlier, 5, 2 * MIN_FRAME_MAX, counted=counted):
        actual += [frames, *body_frames(3, large_body, MIN_FRAME_MAX)]
    assert b"".join(actual) == b"".join(expected)


def _outcome(codec, data):
    try:
        return codec(data)
    except AmqpError as error:
        return error.code
