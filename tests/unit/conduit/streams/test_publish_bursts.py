"""The batches of a shared request are spaced if a subscriber may overflow. The publisher is a fake."""

from unittest.mock import AsyncMock, Mock

import pytest

from forebay.conduit.streams.outcomes import BatchOutcome
from forebay.conduit.streams.publish_stream import PublishStream
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.runtime.errors import UnavailableError
from support.common.fake_clock import settle


def start(batches, *, may_overflow):
    publisher = Mock(handle=Mock(lost=0, may_overflow=may_overflow), publish=AsyncMock(return_value=BatchOutcome(1)))
    stream = PublishStream(publisher)
    request = pb.PublishRequest(samples=[b"17"], more=[pb.PublishRequest(samples=[b"17"])] * (batches - 1))
    return stream, stream.run(request, AsyncMock()), publisher.publish


def answered(response):
    return sum(each.count for each in response.results)


async def test_batches_are_answered_together_if_no_subscriber_may_overflow():
    _, responses, _ = start(50, may_overflow=False)
    assert [answered(each) async for each in responses] == [50]


async def test_each_batch_waits_until_the_outcome_of_the_last_is_written():
    _, responses, publish = start(3, may_overflow=True)
    for number in 1, 2, 3:
        assert answered(await anext(responses)) == 1
        await settle()
        assert publish.await_count == number
    assert await anext(responses, None) is None


async def test_stream_that_ends_between_batches_publishes_no_more():
    stream, responses, publish = start(3, may_overflow=True)
    assert answered(await anext(responses)) == 1
    stream.end()
    with pytest.raises(UnavailableError):
        await anext(responses)
    assert publish.await_count == 1
