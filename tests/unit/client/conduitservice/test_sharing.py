"""Concurrent calls share requests, and each keeps its own outcome. The node is a fake."""

import asyncio

import pytest

from forebay.client.conduitservice import ClosedError
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from support.common.eventually import eventually
from support.common.fake_clock import settle
from unit.client.conduitservice.test_cancellation import stall

SAMPLES = [b"a", b"b", b"c"]


@pytest.fixture
async def publisher(node, attachment):
    node.reads_more = True
    publisher = await attachment.publisher("/a")
    await settle()
    node.streams[-1].written.clear()
    return publisher


def start(call, samples=SAMPLES):
    return [asyncio.create_task(call([sample])) for sample in samples]


@pytest.mark.parametrize(("reads_more", "requests"), [(True, 1), (False, 3)], ids=["current", "0.9.0"])
async def test_batches_keep_their_order_and_outcomes(node, attachment, publisher, reads_more, requests):
    node.reads_more = reads_more
    await node.restart(attachment)
    node.results += [{"accepted": 1}, {"refused": 1, "reason": "SAMPLE_TOO_LARGE"}, {"dropped": 1}]
    results = await asyncio.gather(*start(publisher.publish))
    assert [(each.accepted, each.refused, each.dropped) for each in results] == [(1, 0, 0), (0, 1, 0), (0, 0, 1)]
    assert node.batches == SAMPLES
    assert sum(bool(each.samples) for each in node.streams[-1].written) == requests


async def test_large_batches_do_not_share_a_request(node, publisher):
    await asyncio.gather(*start(publisher.publish, [bytes(40_000)] * 3))
    assert [len(each.more) for each in node.streams[-1].written] == [0, 0, 0]


async def test_invalid_or_cancelled_call_affects_no_other(node, publisher):
    may_write = stall(publisher._requests, "write")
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


@pytest.mark.parametrize(("taken", "positions"), [(3, [0]), (1, [0, 1])])
async def test_one_call_confirms_the_deliveries_that_it_reaches(node, publisher, taken, positions):
    node.drain_results.append({"taken": taken})
    assert await asyncio.gather(*start(publisher.deliver)) == [1, 1, 1]
    assert [each.position for each in node.drains] == positions


async def test_answer_proves_nothing_about_a_later_batch_or_for_another_mode(node, publisher):
    await publisher.deliver([b"a"])
    await asyncio.gather(publisher.deliver([b"b"], skip_suspended=True), publisher.deliver([b"c"]))
    assert [each.position for each in node.drains] == [0, 1, 2]


async def test_cancelling_the_caller_of_a_shared_confirmation_leaves_the_others(node, publisher):
    may_answer = stall(node, "DrainPublisher")
    first, *others = start(publisher.deliver)
    await settle()
    first.cancel()
    await settle()
    may_answer.set()
    assert (await asyncio.gather(*others), node.batches) == ([1, 1], SAMPLES)


async def test_refused_delivery_waits_for_its_audience_without_sending(node, publisher):
    node.status = pb.GetPublisherResponse(matched=True)
    node.results.append({"refused": 1, "reason": "NO_AUDIENCE"})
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


async def test_unwritten_delivery_is_checked_by_the_client_after_a_rollback(node, attachment, publisher):
    [delivering] = start(publisher.deliver, [b"a"])
    await asyncio.sleep(0)
    publisher.lost()
    node.reads_more, node.status = False, pb.GetPublisherResponse(matched=False)
    await node.restart(attachment)
    await eventually(lambda: node.status_calls or node.batches, every=0)
    assert node.batches == []
    node.status = pb.GetPublisherResponse(matched=True)
    assert await delivering == 1


async def test_drained_waits_for_the_calls_that_began_before_it(node, publisher):
    node.results.append(None)
    both = asyncio.gather(publisher.publish([b"a"]), publisher.drained())
    await settle()
    assert (node.batches, node.drains) == ([b"a"], [])
    node.streams[-1].send(pb.PublishResponse(results=[pb.BatchResult(count=1, accepted=1)]))
    await both
    assert len(node.drains) == 1
