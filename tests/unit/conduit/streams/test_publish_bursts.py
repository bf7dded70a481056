"""How a Publish stream spaces and confirms the batches of a shared request. The publisher is a fake."""

import itertools
from unittest.mock import AsyncMock, Mock, call

import pytest

from forebay.common.errors import UnavailableError
from forebay.conduit.streams.outcomes import BatchOutcome
from forebay.conduit.streams.publish_stream import BATCHES_PER_TURN, PublishStream
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from support.common.fake_clock import settle


async def no_requests():
    for request in ():
        yield request


def start(batches, *, may_overflow):
    publisher = Mock(handle=Mock(lost=0, may_overflow=may_overflow), publish=AsyncMock(return_value=BatchOutcome(1)))
    stream = PublishStream(publisher)
    request = pb.PublishRequest(samples=[b"17"], more=[pb.PublishRequest(samples=[b"17"])] * (batches - 1))
    return stream, stream.run(request, no_requests()), publisher.publish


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


def deliver_request(batches, *, durable=False):
    batch = pb.PublishRequest(samples=[b"17"], audience={"durable": durable})
    return pb.PublishRequest(samples=batch.samples, audience=batch.audience, more=[batch] * (batches - 1))


def publisher_with_audience():
    """Return a fake publisher whose samples are accepted from position 5, and taken at once."""
    outcomes = (BatchOutcome(1, position=position) for position in itertools.count(5))
    publisher = Mock(handle=Mock(lost=0, discarded=0, may_overflow=False), publish=AsyncMock(side_effect=outcomes))
    publisher.check_audience.return_value = None
    publisher.blocks_for_storage = False
    publisher.taken_now = AsyncMock(side_effect=lambda position: 5 + publisher.publish.await_count - position)
    return publisher


@pytest.mark.parametrize("durable", [False, True])
async def test_only_a_durable_batch_must_be_stored_before_it_counts_as_taken(durable):
    publisher = publisher_with_audience()
    async for _ in PublishStream(publisher).run(deliver_request(2, durable=durable), no_requests()):
        pass
    assert publisher.handle.require_storage.call_args_list == ([call(5, 1), call(6, 1)] if durable else [])


async def test_each_response_to_a_long_request_has_the_confirmation_of_its_batches():
    responses = PublishStream(publisher_with_audience()).run(deliver_request(BATCHES_PER_TURN + 1), no_requests())
    assert [response.drained.taken async for response in responses] == [BATCHES_PER_TURN, BATCHES_PER_TURN + 1]


async def test_confirmation_that_is_not_sent_yet_is_extended_to_the_next_request():
    async def requests():
        yield deliver_request(1)

    responses = PublishStream(publisher_with_audience()).run(deliver_request(1), requests())
    assert [(response.drained_position, response.drained.taken) async for response in responses] == [(5, 2)]
