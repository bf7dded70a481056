"""Concurrent calls share requests, and each keeps its own outcome. The node is a fake."""

import asyncio
from functools import partial
from unittest.mock import AsyncMock, Mock

import pytest

from forebay.client.conduitservice import ClosedError, batch_writer, drain_calls
from forebay.common.errors import ResourceExhaustedError
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.protocols.conduit.deliver_call import NOT_STORED
from forebay.protocols.conduit.errors import SamplesLostError
from forebay.shovel.conduit import SampleWriter
from support.client.scripted_conduit import stall
from support.common.eventually import eventually
from support.common.fake_clock import settle

SAMPLES = [b"a", b"b", b"c"]


@pytest.fixture
async def publisher(node, attachment):
    publisher = await attachment.publisher("/a")
    await settle()
    node.streams[-1].written.clear()
    return publisher


@pytest.fixture
def shared_drains(monkeypatch):
    """Make all callers share their DrainPublisher calls, as in a burst."""
    monkeypatch.setattr(drain_calls, "MAX_SEPARATE_CALLS", 0)


def start(call, samples=SAMPLES):
    return [asyncio.create_task(call([sample])) for sample in samples]


async def test_batches_keep_their_order_and_outcomes(node, publisher):
    node.results += [{"accepted": 1}, {"refused": 1, "reason": "WINDOW_FULL"}, {"dropped": 1}]
    results = await asyncio.gather(*start(publisher.publish))
    assert [(each.accepted, each.refused, each.dropped) for each in results] == [(1, 0, 0), (0, 1, 0), (0, 0, 1)]
    assert node.batches == SAMPLES
    assert sum(bool(each.samples) for each in node.streams[-1].written) == 1


async def test_large_batches_do_not_share_a_request(node, publisher):
    await asyncio.gather(*start(publisher.publish, [bytes(40_000)] * 3))
    assert [len(each.more) for each in node.streams[-1].written] == [0, 0, 0]


async def test_invalid_or_cancelled_call_affects_no_other(node, publisher):
    may_write = stall(publisher._writer._requests, "write")
    writing = start(publisher.publish, [b"1", b"2"])
    await settle()
    waiting = start(publisher.publish, [b"3", b"4"])
    with pytest.raises(TypeError):
        await publisher.publish([17])
    await settle()
    writing[0].cancel()
    waiting[0].cancel()
    may_write.set()
    assert [(await each[1]).accepted for each in (writing, waiting)] == [1, 1]
    assert node.batches == [b"1", b"2", b"4"]


@pytest.mark.slow
async def test_call_that_is_cancelled_just_before_its_write_sends_nothing(node, publisher):
    cancelled, other = start(publisher.publish, [b"1", b"2"])
    await asyncio.sleep(0)
    cancelled.cancel()
    assert (await other).accepted == 1
    assert node.batches == [b"2"]


@pytest.mark.parametrize("merge", [False, True])
async def test_batch_above_the_size_limit_of_grpc_fails_alone(node, attachment, monkeypatch, merge):
    monkeypatch.setattr(batch_writer, "LARGE_MESSAGE_LIMIT", 2003)  # A request adds three bytes to a sample.
    publisher = await attachment.publisher("/a", merge=merge)
    outcome = await publisher.send([bytes(2001)])
    with pytest.raises(ResourceExhaustedError, match=r"2004 vs\. 2003"):
        await outcome
    with pytest.raises(ResourceExhaustedError):
        await publisher.deliver([bytes(2001)])
    assert (await publisher.publish([bytes(2000)])).accepted == 1
    assert (node.batches, attachment.attachments) == ([bytes(2000)], 1)


@pytest.mark.parametrize("merge", [False, True])
@pytest.mark.parametrize("reason", ["SAMPLE_TOO_LARGE", "TOO_MANY_SAMPLES"])
async def test_invalid_batch_raises_and_drained_reports_it_only_after_send(node, attachment, merge, reason):
    publisher = await attachment.publisher("/b", merge=merge)
    node.results += [{"refused": 1, "reason": reason, "problem": "raise largest_sample"}] * 3
    for call in (publisher.deliver, publisher.publish):
        with pytest.raises(ValueError, match="raise largest_sample"):
            await call([b"large"])
    await publisher.drained()
    outcome = await publisher.send([b"large"])
    with pytest.raises(SamplesLostError, match="too large"):
        await publisher.drained()
    with pytest.raises(ValueError, match="raise largest_sample"):
        await outcome
    assert (await publisher.publish([b"small"])).accepted == 1
    await publisher.drained()


async def test_batches_that_shared_a_request_are_resent_once_each(node, attachment, publisher):
    node.results += [None] * 3
    publishing = start(publisher.publish)
    await eventually(lambda: node.batches, every=0)
    await node.restart(attachment)
    assert [result.again for result in await asyncio.gather(*publishing)] == [True] * 3
    assert node.batches == SAMPLES * 2


async def test_late_result_from_the_previous_stream_settles_no_resent_batch(node, attachment, publisher):
    node.results += [None, None]
    [publishing] = start(publisher.publish, [b"a"])
    await eventually(lambda: node.batches, every=0)
    previous = node.streams[-1]
    await node.restart(attachment)
    await eventually(lambda: len(node.batches) == 2, every=0)
    previous.send(pb.PublishResponse(results=[pb.BatchResult(count=1, accepted=1)]))
    await settle()
    node.report(dropped=1)
    result = await publishing
    assert (result.accepted, result.dropped) == (0, 1)


async def test_closing_does_not_wait_for_a_call_that_was_cancelled_during_its_write(publisher):
    stall(publisher._writer._requests, "write")
    [publishing] = start(publisher.publish, [b"a"])
    await settle()
    publishing.cancel()
    await settle()
    finishing = asyncio.create_task(publisher.finish())
    await settle()
    assert finishing.done()


async def test_failure_ends_the_wait_for_batches_that_were_not_written(publisher):
    publisher.lost()
    waiting = start(publisher.publish)
    await settle()
    finishing = asyncio.create_task(publisher.finish())
    await settle()
    publisher.fail(ClosedError("the attachment has ended"))
    await asyncio.gather(*waiting, return_exceptions=True)
    await settle()
    assert finishing.done()


async def test_close_fails_the_calls_that_were_not_written(publisher):
    publisher.lost()
    waiting = start(publisher.publish)
    await settle()
    await publisher.close()
    assert [type(each) for each in await asyncio.gather(*waiting, return_exceptions=True)] == [ClosedError] * 3


async def test_confirmation_in_the_stream_covers_only_the_samples_that_were_taken(node, publisher):
    node.results += [None] * 3
    delivering = start(publisher.deliver)
    await eventually(lambda: node.batches, every=0)
    results, drained = [pb.BatchResult(count=3, accepted=3, position=5)], pb.DrainPublisherResponse(taken=2)
    node.streams[-1].send(pb.PublishResponse(results=results, drained=drained, drained_position=5))
    assert await asyncio.gather(*delivering) == [1, 1, 1]
    assert ([each.position for each in node.drains], node.status_calls) == ([7], 0)


async def test_samples_that_the_stream_has_confirmed_are_not_lost_with_the_attachment(node, attachment, publisher):
    node.results.append(None)
    [delivering] = start(publisher.deliver, [b"a"])
    await eventually(lambda: node.batches, every=0)
    results = [pb.BatchResult(count=1, accepted=1)]
    node.streams[-1].send(pb.PublishResponse(results=results, drained=pb.DrainPublisherResponse(taken=1)))
    await delivering
    await node.restart(attachment)
    await publisher.drained()
    await publisher.deliver([b"at the same position"])
    assert len(node.drains) == 2


async def test_delivery_does_not_wait_for_the_confirmation_or_the_batch_of_another(node, publisher):
    answer_drain, is_first = node.DrainPublisher, True

    async def never_answer_the_first(request):
        nonlocal is_first
        if is_first:
            is_first = False
            await asyncio.Event().wait()
        return await answer_drain(request)

    node.DrainPublisher = never_answer_the_first
    node.results += [{"accepted": 1}, {"accepted": 1}, None]
    unconfirmed, delivering, unanswered = start(publisher.deliver)
    await settle()
    assert delivering.result() == 1
    unconfirmed.cancel()
    unanswered.cancel()


async def test_burst_of_deliveries_shares_its_confirmations(node, publisher):
    may_answer = stall(node, "DrainPublisher")
    delivering = start(publisher.deliver, [b"a"] * 500)
    await settle()
    may_answer.set()
    assert await asyncio.gather(*delivering) == [1] * 500
    assert len(node.drains) == drain_calls.MAX_SEPARATE_CALLS + 1


@pytest.mark.usefixtures("shared_drains")
@pytest.mark.parametrize(("taken", "positions"), [(3, [0]), (2, [0, 2]), (1, [0, 1, 2])])
async def test_shared_call_confirms_only_the_samples_that_were_taken(node, publisher, taken, positions):
    node.drain_results.append({"taken": taken})
    assert await asyncio.gather(*start(publisher.deliver)) == [1, 1, 1]
    assert [request.position for request in node.drains] == positions


@pytest.mark.usefixtures("shared_drains")
@pytest.mark.parametrize(("skip_suspended", "positions"), [(False, [0, 0]), (True, [0, 1, 2, 0])])
async def test_deliveries_share_the_wait_for_a_suspended_peer_unless_they_skip_it(
    node, publisher, monkeypatch, skip_suspended, positions
):
    monkeypatch.setattr("forebay.client.conduitservice.publisher.POLL_INTERVAL", 0)
    node.drain_results.append({"waiting": True, "suspended_peer": b"p"})
    delivering = start(partial(publisher.deliver, skip_suspended=skip_suspended))
    assert await asyncio.gather(*delivering) == [1, 1, 1]
    assert [request.position for request in node.drains] == positions


@pytest.mark.usefixtures("shared_drains")
async def test_shared_call_ends_with_its_last_caller_and_takes_no_later_one(node, publisher):
    responses = []

    async def answer_later(_):
        responses.append(asyncio.get_running_loop().create_future())
        return await responses[-1]

    node.DrainPublisher = answer_later
    first, *others = start(publisher.deliver)
    await eventually(lambda: responses)
    [later] = start(publisher.deliver, [b"d"])
    await eventually(lambda: len(responses) == 2)
    first.cancel()
    later.cancel()
    await settle()
    assert [response.cancelled() for response in responses] == [False, True]
    responses[0].set_result(pb.DrainPublisherResponse(taken=3))
    assert await asyncio.gather(*others) == [1, 1]


@pytest.mark.usefixtures("shared_drains")
async def test_caller_that_is_cancelled_before_its_shared_call_leaves_nothing_to_join():
    calls = drain_calls.DrainCalls(AsyncMock(return_value=pb.DrainPublisherResponse(taken=1)), pb.SUSPENDED_REPORT)
    cancelled = asyncio.create_task(calls.outcome(0, 1))
    await asyncio.sleep(0)
    cancelled.cancel()
    await asyncio.wait([cancelled])
    assert (await calls.outcome(1, 1)).taken == 1


async def test_answer_proves_nothing_about_a_later_batch_or_for_another_mode(node, publisher):
    await publisher.deliver([b"a"])
    await asyncio.gather(publisher.deliver([b"b"], skip_suspended=True), publisher.deliver([b"c"]))
    assert [each.position for each in node.drains] == [0, 1, 2]


async def test_cancelling_one_delivery_leaves_the_others(node, publisher):
    may_answer = stall(node, "DrainPublisher")
    first, *others = start(publisher.deliver)
    await settle()
    first.cancel()
    await settle()
    may_answer.set()
    assert (await asyncio.gather(*others), node.batches) == ([1, 1], SAMPLES)


async def test_refused_delivery_waits_for_its_audience_without_sending(node, publisher):
    node.status = pb.GetPublisherResponse(matched=True)
    delivering = asyncio.create_task(publisher.deliver([b"a"], durable=True))
    await eventually(lambda: node.status_calls > 2, every=0)
    assert [each.audience.durable for each in node.streams[-1].written] == [True]
    node.status = pb.GetPublisherResponse(matched=True, durable=True)
    assert await delivering == 1


async def test_resent_delivery_still_needs_its_audience(node, attachment, publisher):
    node.results += [None, {"refused": 1, "reason": "NO_AUDIENCE"}]
    [delivering] = start(publisher.deliver, [b"a"])
    await eventually(lambda: node.batches, every=0)
    await node.restart(attachment)
    assert await delivering == 2
    assert all(each.HasField("audience") for each in node.streams[-1].written if each.samples)


async def test_drained_waits_for_the_calls_that_began_before_it(node, publisher):
    node.results.append(None)
    both = asyncio.gather(publisher.publish([b"a"]), publisher.drained())
    await settle()
    assert (node.batches, node.drains) == ([b"a"], [])
    node.streams[-1].send(pb.PublishResponse(results=[pb.BatchResult(count=1, accepted=1)]))
    await both
    assert len(node.drains) == 1


async def test_durable_shovel_sends_its_audience_and_backs_off_if_nothing_is_stored(node, publisher):
    node.status = pb.GetPublisherResponse(matched=True, durable=True)
    node.drain_results.append({"taken": 0})
    batch = [Mock(message=Mock(body=b"a"))]
    outcome = await SampleWriter(publisher, durable=True).send(batch, lambda _: None)
    assert (outcome.retry, outcome.problem) == (batch, NOT_STORED)
    assert [request.audience.durable for request in node.streams[-1].written] == [True]


async def test_drained_does_not_ask_the_node_until_the_publisher_is_declared_again(node, attachment, publisher):
    publisher.lost()
    draining = asyncio.create_task(publisher.drained())
    await settle()
    assert node.drains == []
    await node.restart(attachment)
    await draining
    assert [request.client for request in node.drains] == [b"1"]


async def test_drained_waits_quietly_for_the_batch_of_a_cancelled_call(node, publisher, monkeypatch):
    node.results.append(None)
    (await publisher.send([b"a"])).cancel()
    wait = Mock(side_effect=asyncio.wait)
    monkeypatch.setattr(asyncio, "wait", wait)
    draining = asyncio.create_task(publisher.drained())
    await settle()
    assert (node.drains, wait.call_count) == ([], 1)
    node.report(accepted=1)
    await draining
