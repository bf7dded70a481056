"""The consumer of a durable subscription acknowledges no more samples than it is told to."""

from unittest.mock import AsyncMock

import pytest

from forebay.client.conduitservice.consumer import Consumer, DurableDelivery

DELIVERY = DurableDelivery("first", 10, b"peer", 1, "/press", [b"a", b"b", b"c"])


@pytest.mark.parametrize(("count", "position"), [(0, 9), (2, 11), (None, 12)])
async def test_acknowledgement_ends_at_the_counted_sample(count, position):
    stub = AsyncMock()
    await Consumer(stub, "archive").ack(DELIVERY, count)
    (request,) = stub.Acknowledge.call_args.args
    assert request.position == position
    assert request.incarnation == "first"


async def test_count_beyond_the_delivery_acknowledges_nothing():
    stub = AsyncMock()
    with pytest.raises(ValueError, match="count is 4"):
        await Consumer(stub, "archive").ack(DELIVERY, 4)
    stub.Acknowledge.assert_not_called()
