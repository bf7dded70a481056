"""When the recorded `CC` and `BCC` keys of a message apply."""

from unittest.mock import Mock, call

import pytest

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.store.copy_keys import COPIES_HEADER, copies_of, record_copies
from forebay.store.grpc.publish_checks import CheckedBatches
from forebay.store.queueing.dead_letters.deaths import EXPIRED, make_dead_letter
from forebay.store.queueing.publishing.messages import Messages, PublishBatch


@pytest.fixture
def message():
    message = pb.Message(exchange="shop", address="orders", amqp_properties=b"\0\0")
    record_copies(message, ["audit"])
    return message


def test_a_dead_letter_keeps_its_copies_only_with_its_routing_key(message):
    assert copies_of(message) == ["audit"]
    assert copies_of(make_dead_letter(message.SerializeToString(), "q", EXPIRED, None, 0, "dead")) == ["audit"]
    assert not copies_of(make_dead_letter(message.SerializeToString(), "q", EXPIRED, "orders", 0, "shop"))


@pytest.mark.parametrize(
    "text", ["", "1", '["shop", "orders", 1]', '["shop", "other", "audit"]', "[" * 100_000], ids=len
)
def test_any_other_header_routes_nothing(message, text):
    message.headers[COPIES_HEADER] = text
    assert not copies_of(message)


async def test_a_grpc_publisher_needs_the_permission_for_each_key(message):
    async def batches():
        yield PublishBatch("", 1, Messages.of([message]))

    session = Mock()
    async for _ in CheckedBatches(batches(), session):
        pass
    assert call("shop", "audit") in session.check_publish.mock_calls
