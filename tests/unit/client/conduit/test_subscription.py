"""The queue of an embedded node's subscription."""

import pytest

from forebay.client.conduit.subscription import Subscription
from forebay.protocols.conduit.subscribers import Delivery


@pytest.mark.parametrize(("max_bytes", "accepted"), [(1, 1), (30, 3), (31, 4), (1000, 8)])
def test_queue_takes_a_large_delivery_up_to_the_sample_that_reaches_its_limit(max_bytes, accepted):
    subscription = Subscription(8, lambda _: None, max_bytes=max_bytes)
    delivery = Delivery(b"peer", 1, "/a", [bytes(10)] * 20)
    assert [subscription.take(delivery) for _ in range(2)] == [accepted, 0]
