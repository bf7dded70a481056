"""A subscription returns or counts every sample that the node has handed over. The node is a fake."""

import asyncio

import grpc
import pytest

from forebay.client.conduitservice import subscription as subscription_module
from forebay.client.conduitservice.subscription import UNCOUNTED
from forebay.common.errors import PermissionDeniedError
from forebay.common.grpc.cancellation import failed
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.protocols.conduit.unmatched import UNREAD
from support.common.eventually import eventually
from support.common.fake_clock import settle

END = grpc.aio.EOF


@pytest.fixture
async def subscription(attachment):
    return await attachment.subscribe("/a")


def response(*samples, missed=0):
    return pb.SubscribeResponse(deliveries=[pb.Delivery(samples=samples)], missed=missed)


async def read(subscription, count):
    return [sample for _ in range(count) for sample in (await anext(subscription)).samples]


@pytest.mark.parametrize("is_reading", [False, True])
async def test_rest_of_a_lost_stream_comes_before_the_next_stream(node, attachment, subscription, is_reading):
    reading = asyncio.create_task(read(subscription, 3)) if is_reading else read(subscription, 3)
    await settle()
    await node.restart(attachment)
    earlier, later = node.subscribers
    later.send(response(b"3"))
    await settle()
    earlier.send(response(b"1"), response(b"2"), END)
    assert await reading == [b"1", b"2", b"3"]
    assert (subscription.unread, subscription.interruptions, attachment.attachments) == (0, 1, 2)
    assert earlier.cancelled.is_set()


async def test_sample_of_a_lost_stream_is_returned_before_that_ends(node, attachment, subscription):
    await node.restart(attachment)
    reading = asyncio.create_task(read(subscription, 1))
    await settle()
    node.subscribers[0].send(response(b"1"))
    await settle()
    assert reading.result() == [b"1"]


@pytest.mark.parametrize("ending", [END, pb.SubscribeResponse(last=True), failed("the connection was lost")])
async def test_stream_that_ends_is_opened_again(node, subscription, ending):
    node.subscribers[0].send(response(b"1"), ending)
    reading = asyncio.create_task(read(subscription, 2))
    await eventually(lambda: len(node.subscribers) == 2, every=0)
    node.subscribers[1].send(response(b"2"))
    assert await reading == [b"1", b"2"]
    assert node.subscribers[0].cancelled.is_set() == isinstance(ending, pb.SubscribeResponse)


async def test_end_of_an_earlier_stream_leaves_the_next_alone(node, attachment, subscription):
    reading = asyncio.create_task(read(subscription, 1))
    await settle()
    await node.restart(attachment)
    node.subscribers[0].send(END, END)
    await settle()
    node.subscribers[1].send(response(b"1"))
    assert (await reading, attachment.attachments) == ([b"1"], 2)


async def test_permanent_error_follows_the_samples(node, subscription):
    node.subscribers[0].send(response(b"1"), failed("revoked", grpc.StatusCode.PERMISSION_DENIED))
    assert await read(subscription, 1) == [b"1"]
    with pytest.raises(PermissionDeniedError):
        await anext(subscription)


async def test_rest_beyond_the_memory_limit_counts_as_missed(node, attachment, subscription, monkeypatch, caplog):
    monkeypatch.setattr(subscription_module, "MAX_KEPT_BYTES", response(b"1").ByteSize())
    await node.restart(attachment)
    node.subscribers[0].send(response(b"1"), response(b"2", b"3", missed=4), END)
    node.subscribers[1].send(response(b"next"))
    assert await read(subscription, 2) == [b"1", b"next"]
    assert subscription.missed == 6
    assert f"{UNREAD}: uri='/a' samples=6" in caplog.text


async def test_lost_stream_that_falls_silent_is_given_up(node, attachment, subscription, monkeypatch, caplog):
    monkeypatch.setattr(subscription_module, "CHECK_SECONDS", 0)
    await node.restart(attachment)
    node.subscribers[1].send(response(b"next"))
    assert await read(subscription, 1) == [b"next"]
    assert "fell silent" in caplog.text


async def test_lost_stream_is_read_for_as_long_as_it_delivers(node, attachment, subscription, monkeypatch, caplog):
    monkeypatch.setattr(subscription_module, "CHECK_SECONDS", 0)  # Silence is then counted in turns of the loop.
    subscription.lost()
    for _ in range(3 * subscription_module.SILENT_CHECKS):
        node.subscribers[0].send(response(b"1"))
        await asyncio.sleep(0)
    node.subscribers[0].send(END)
    for _ in range(2 * subscription_module.SILENT_CHECKS):
        await asyncio.sleep(0)
    assert subscription.unread == 3 * subscription_module.SILENT_CHECKS
    assert "fell silent" not in caplog.text


@pytest.mark.parametrize(
    ("ending", "taken", "unread", "warning"),
    [
        pytest.param([END], None, 2, UNREAD, id="the stream ends"),
        pytest.param([], None, 2, UNCOUNTED, id="it stalls"),
        pytest.param([], 9, 7, UNREAD, id="it stalls, but the node has counted"),
    ],
)
async def test_close_counts_and_logs_the_unread_samples_once(
    node, subscription, caplog, monkeypatch, ending, taken, unread, warning
):
    monkeypatch.setattr(subscription_module, "CLOSE_SECONDS", 600 if ending else 0.01)
    node.undeclare_response = pb.UndeclareResponse(taken=taken)
    node.subscribers[0].send(response(b"read", missed=1), response(b"1", b"2"), *ending)
    await read(subscription, 1)
    for _ in range(2):
        await subscription.close()
        await settle()
    assert (await anext(subscription, None), subscription.unread) == (None, unread)
    [line] = caplog.messages
    assert line.startswith(f"{warning}: uri='/a' samples={unread}")
    assert node.subscribers[0].cancelled.is_set()


async def test_close_ends_a_waiting_iteration_and_warns_if_it_cannot_count(node, subscription, caplog):
    reading = asyncio.ensure_future(anext(subscription, None))
    await settle()
    await subscription.close()
    assert reading.result() is None
    assert UNCOUNTED in caplog.text


async def test_close_after_the_last_sample_logs_nothing(node, subscription, caplog):
    node.undeclare_response = pb.UndeclareResponse(taken=1)
    node.subscribers[0].send(response(b"1"))
    await read(subscription, 1)
    await subscription.close()
    assert caplog.text == ""


async def test_count_of_the_node_covers_only_the_current_attachment(node, attachment, subscription):
    await node.restart(attachment)
    node.subscribers[0].send(response(b"earlier"), END)
    await read(subscription, 1)
    node.undeclare_response = pb.UndeclareResponse(taken=3)
    await subscription.close()
    assert subscription.unread == 3


@pytest.mark.parametrize(
    ("peer_id", "uri", "is_logged"), [(b"node", "/a", True), (b"node", "/other", False), (b"peer", "/a", False)]
)
async def test_only_the_refusal_of_an_own_declaration_is_logged(
    node, attachment, subscription, caplog, peer_id, uri, is_logged
):
    event = pb.DeclarationEvent(declaration=pb.Declaration(peer_id=peer_id, uri=uri))
    node.attaches[0].send(pb.AttachResponse(events=[event]))
    assert await anext(attachment.events()) == event
    assert ("a declaration was refused" in caplog.text) == is_logged


async def test_reattaching_ends_the_earlier_attachment(node, attachment):
    await node.restart(attachment)
    assert [each.cancelled.is_set() for each in node.attaches] == [True, False]
