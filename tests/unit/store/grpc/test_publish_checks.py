"""The checks of gRPC publishes."""

from types import SimpleNamespace

import pytest

from forebay.store.broker.session import Session
from forebay.store.grpc.publish_checks import CheckedBatches
from forebay.store.queueing.publishing.messages import Messages, PublishBatch


@pytest.mark.parametrize(("restricted", "expected"), [(False, "orders"), (True, "a%2Fb/orders")])
async def test_only_a_restricted_user_has_publisher_names_of_its_own(restricted, expected):
    async def batches():
        yield PublishBatch("orders", 1, Messages.of([]))

    fake_user = SimpleNamespace(name="a/b", restricted=restricted)
    checked = CheckedBatches(batches(), Session(None, fake_user))
    assert [batch.publisher async for batch in checked] == [expected]
