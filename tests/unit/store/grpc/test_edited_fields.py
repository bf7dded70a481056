"""A field that a gRPC publisher has edited wins over `amqp_properties`."""

import pytest
from pika.spec import BasicProperties

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.store.copy_keys import record_copies
from forebay.store.amqp_codec.edited_fields import apply_edits
from forebay.store.amqp_codec.stored_fields import translate
from support.store.socketless import SocketlessStore

HEADERS = {"attempt": 1, "token": "private", "urgent": False, "route": {"hops": [1, 2]}}
ORIGINAL = {"content_type": "text/xml", "headers": HEADERS, "priority": 3, "expiration": "5000", "app_id": "till"}


def encoded(**properties):
    return b"".join(BasicProperties(**properties).encode())


def delivered(**properties):
    message = pb.Message.FromString(translate(encoded(**properties))[0])
    message.taken_ms = 1
    return message


def properties_of(message):
    properties = BasicProperties().decode(message.amqp_properties)
    return {name: value for name, value in vars(properties).items() if value is not None}


def test_unedited_message_keeps_its_bytes():
    message = delivered(**ORIGINAL)
    record_copies(message, ["copy"])
    assert not apply_edits(message)
    assert message.amqp_properties == encoded(**ORIGINAL)


@pytest.mark.parametrize(
    ("field", "value", "changes"),
    [
        ("content_type", "application/json", {"content_type": "application/json"}),
        ("content_encoding", "gzip", {"content_encoding": "gzip"}),
        ("correlation_id", b"7", {"correlation_id": "7"}),
        ("reply_to", "answers", {"reply_to": "answers"}),
        ("message_id", "m", {"message_id": "m"}),
        ("priority", 9, {"priority": 9}),
        ("ttl_ms", 0, {"expiration": "0"}),
        ("transient", False, {"delivery_mode": 2}),
    ],
)
def test_edited_field_changes_only_its_property(field, value, changes):
    message = delivered(**ORIGINAL)
    setattr(message, field, value)
    assert apply_edits(message)
    assert properties_of(message) == ORIGINAL | changes


def test_cleared_fields_of_a_delivered_message_are_removed():
    message = delivered(**ORIGINAL)
    for field in ("content_type", "headers", "priority", "ttl_ms"):
        message.ClearField(field)
    assert apply_edits(message)
    assert properties_of(message) == {"headers": {}, "app_id": "till"}


def test_built_message_gets_the_fields_that_it_left_out():
    message = pb.Message(amqp_properties=encoded(**ORIGINAL))
    apply_edits(message)
    assert message.amqp_properties == encoded(**ORIGINAL)
    assert (message.content_type, message.headers["attempt"]) == ("text/xml", "1")


async def test_store_keeps_edited_headers_with_their_types(tmp_path):
    message = delivered(headers=HEADERS)
    message.address = "jobs"
    message.headers.update(attempt="2", urgent="true", added="3")
    del message.headers["token"]
    store = SocketlessStore(tmp_path)
    store.add("StoreQueue", "jobs")
    async with store.running():
        await store.publish(message)
        [stored] = (await store.call("Browse", queue="jobs")).deliveries
    expected = {"attempt": 2, "urgent": True, "added": "3", "route": {"hops": [1, 2]}}
    assert properties_of(stored.message) == {"headers": expected}
