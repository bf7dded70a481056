"""`deliver` repeats exactly the samples that may not have reached a subscriber. The node is a fake."""

import asyncio
from unittest.mock import Mock

import pytest
from grpc import StatusCode

from forebay.client.conduitservice import SamplesLostError
from forebay.common.errors import PermissionDeniedError
from forebay.common.grpc.cancellation import failed
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.protocols.conduit.deliver_call import NOT_STORED, DeliverCall
from support.client.scripted_conduit import SHUTDOWN_ERROR
from support.common.eventually import eventually
from support.common.fake_clock import settle
from unit.client.conduitservice.fake_node import FakeStream

SAMPLES = [b"a", b"b", b"c"]


@pytest.fixture
async def publisher(attachment):
    return await attachment.publisher("/a")


async def test_nothing_is_sent_until_there_is_a_subscriber(node, publisher):
    node.status = pb.GetPublisherResponse(matched=False)
    delivering = asyncio.create_task(publisher.deliver(SAMPLES))
    await eventually(lambda: node.status_calls > 2 or node.batches, every=0)
    assert node.batches == []
    node.status = pb.GetPublisherResponse(matched=True)
    assert (await delivering, node.batches) == (1, [b"abc"])


async def test_subscriber_of_a_node_that_has_restarted_since_does_not_count(node, attachment, publisher):
    node.status = pb.GetPublisherResponse(matched=True)
    node.results.append({"refused": 3, "reason": "NO_AUDIENCE"})
    node.reports_status.clear()
    delivering = asyncio.create_task(publisher.deliver(SAMPLES))
    await eventually(lambda: node.status_calls, every=0)
    node.batches.clear()
    await node.restart(attachment)
    node.status = pb.GetPublisherResponse(matched=False)
    node.reports_status.set()
    await eventually(lambda: node.status_calls > 2 or node.batches, every=0)
    assert node.batches == []
    node.status = pb.GetPublisherResponse(matched=True)
    await delivering


@pytest.mark.parametrize(
    ("result", "drained", "repeats", "attempts"),
    [
        pytest.param({"accepted": 3}, {"taken": 3}, [], 1, id="all taken"),
        pytest.param({"accepted": 3}, {"taken": 1}, [b"b", b"c"], 2, id="the subscriber left"),
        pytest.param({"accepted": 3}, {"taken": 3, "lost": 1}, [b"abc"], 2, id="a session ended"),
        pytest.param({"accepted": 1, "refused": 2, "reason": "WINDOW_FULL"}, {"taken": 9}, [b"bc"], 1, id="no room"),
        pytest.param({"accepted": 1, "expired": 2}, {"taken": 1}, [b"bc"], 2, id="expired"),
        pytest.param({"accepted": 3, "unmatched": 1}, {"taken": 2}, [b"c"], 2, id="unmatched"),
    ],
)
async def test_samples_are_repeated_from_the_first_in_doubt(node, publisher, result, drained, repeats, attempts):
    node.results.append(result)
    node.drain_results.append(drained)
    assert await publisher.deliver(SAMPLES) == attempts
    assert node.batches == [b"abc", *repeats]


@pytest.mark.parametrize(
    ("result", "taken"), [({"refused": 3, "reason": "WINDOW_FULL"}, 0), ({"accepted": 3}, 0), ({"accepted": 3}, 1)]
)
async def test_failed_attempt_is_followed_by_a_pause(node, publisher, monkeypatch, result, taken):
    monkeypatch.setattr("forebay.client.conduitservice.publisher.POLL_INTERVAL", 600)
    node.results.append(result)
    node.drain_results.append({"taken": taken})
    delivering = asyncio.create_task(publisher.deliver(SAMPLES))
    await eventually(lambda: node.drains, every=0)
    await settle()
    assert node.batches == [b"abc"]
    delivering.cancel()


@pytest.mark.parametrize("accepted", [0, 1])
async def test_sample_that_is_too_large_ends_the_delivery_after_the_earlier_ones(node, publisher, accepted):
    node.results += [{"accepted": accepted, "refused": 2, "reason": "SAMPLE_TOO_LARGE", "problem": "too large"}] * 2
    _, verdict = await publisher.attempt(DeliverCall(SAMPLES, durable=False, skip_suspended=False))
    assert verdict.delivered == accepted
    with pytest.raises(ValueError, match="too large"):
        await publisher.deliver(SAMPLES)
    assert len(node.drains) == 2 * accepted


async def test_confirmation_that_times_out_is_requested_again_without_repeating_samples(node, publisher):
    node.drain_results.append(failed("no answer", StatusCode.DEADLINE_EXCEEDED))
    assert await publisher.deliver(SAMPLES) == 1
    assert (node.batches, len(node.drains)) == ([b"abc"], 2)


async def test_loss_of_a_skipped_peer_causes_no_repetition(node, publisher):
    node.drain_results.append({"taken": 3, "lost": 3, "suspended_peer": b""})
    assert await publisher.deliver(SAMPLES, skip_suspended=True) == 1


async def test_samples_that_a_skipped_peer_owes_are_lost_with_the_attachment(node, attachment, publisher):
    node.drain_results.append({"taken": 3, "suspended_peer": b"oven"})
    await publisher.deliver(SAMPLES, skip_suspended=True)
    await node.restart(attachment)
    with pytest.raises(SamplesLostError, match="3 samples"):
        await publisher.drained()


async def test_each_resend_counts_as_an_attempt(node, attachment, publisher):
    node.results += [None] * 4
    delivering = asyncio.create_task(publisher.deliver(SAMPLES))
    for sent in range(1, 5):
        await eventually(lambda sent=sent: len(node.batches) == sent, every=0)
        await node.restart(attachment)
    assert await delivering == len(node.batches) == 6
    assert all(request.stop_at_unmatched for stream in node.streams for request in stream.written if request.samples)


async def test_durable_delivery_logs_once_why_it_is_repeated(node, publisher, caplog):
    node.status = pb.GetPublisherResponse(matched=True, durable=True)
    node.drain_results += [{"taken": 0}] * 2
    assert await publisher.deliver(SAMPLES, durable=True) == 3
    assert caplog.text.count(NOT_STORED) == 1


async def test_attempt_does_not_overtake_merged_calls(node, attachment):
    publisher = await attachment.publisher("/a", merge=True)
    await settle()
    await publisher.send([b"first"])
    await publisher.deliver([b"second"])
    assert node.batches == [b"first", b"second"]


async def test_each_discarded_sample_counts_once_also_across_attachments(node, attachment, publisher):
    node.drain_results += [{"discarded": 2}, {"discarded": 2}, {"discarded": 1}]
    await publisher.drained()
    await publisher.drained()
    await node.restart(attachment)
    await publisher.drained()
    assert publisher.unmatched == 3


async def test_unanswered_opening_request_is_not_resent_on_the_next_stream(node, attachment, publisher, monkeypatch):
    await publisher.deliver(SAMPLES)
    with monkeypatch.context() as patch:
        patch.setattr(node, "report", lambda **_: None)
        await node.restart(attachment)
        await eventually(lambda: len(node.streams) == 2 and node.streams[1].written, every=0)
    await node.restart(attachment)
    await publisher.deliver(SAMPLES)
    assert [request.client for request in node.streams[2].written if request.client] == [b"2"]


async def test_drained_raises_the_error_of_a_refused_call_instead_of_repeating_it(node, publisher):
    await publisher.publish(SAMPLES)
    node.drain_results.append(failed("no rule allows DrainPublisher", StatusCode.PERMISSION_DENIED))
    with pytest.raises(PermissionDeniedError):
        await publisher.drained()
    assert len(node.drains) == 1


async def test_samples_wait_for_the_new_attachment_instead_of_using_the_old_stream(node, publisher):
    reattaching = FakeStream()
    node.Attach = Mock(return_value=reattaching)
    node.attaches[-1].send(SHUTDOWN_ERROR)
    await eventually(lambda: node.Attach.called, every=0)
    publishing = asyncio.create_task(publisher.publish(SAMPLES))
    await settle()
    assert node.batches == []
    reattaching.send(pb.AttachResponse(client=b"new", peer_id=b"node"))
    assert ((await publishing).accepted, node.batches) == (3, [b"abc"])
