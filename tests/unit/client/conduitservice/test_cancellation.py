"""A cancellation does not wait for a node that has stalled, and its cleanup finishes later. The node is a fake."""

import asyncio

import anyio
import pytest

from forebay.client.conduitservice import Attachment
from forebay.common.errors import UnavailableError
from forebay.common.grpc.cancellation import failed
from support.client.scripted_conduit import stall
from support.common.fake_clock import settle


async def cancel(work):
    task = asyncio.ensure_future(work)
    await settle()
    task.cancel()
    await asyncio.wait([task])
    assert task.cancelled()


async def test_cancelled_declaration_is_withdrawn_before_the_next_one(node, attachment):
    may_answer = stall(node, "DeclareSubscriber")
    await cancel(attachment.subscribe("/a"))
    following = asyncio.create_task(attachment.token("/a"))
    await settle()
    assert not following.done()
    may_answer.set()
    await following
    assert len(node.undeclared) == 1


@pytest.mark.parametrize("kind", ["publisher", "subscribe"])
async def test_declaration_fails_if_its_attachment_gives_up_before_the_response_arrives(node, kind):
    may_answer = stall(node, "DeclarePublisher" if kind == "publisher" else "DeclareSubscriber")
    async with Attachment(node, "test", retry_timeout=0) as attachment:
        declaring = asyncio.create_task(getattr(attachment, kind)("/a"))
        await settle()
        node.attaches[0].send(failed("the connection was reset"))
        with pytest.raises(UnavailableError):
            await attachment.ended
        may_answer.set()
        assert (await declaring).over


async def test_block_in_a_cancelled_scope_ends_before_the_node_answers(node):
    may_answer = stall(node, "Undeclare")
    with anyio.CancelScope() as scope:
        async with Attachment(node, "test") as attachment:
            await attachment.subscribe("/a")
            scope.cancel()
            await asyncio.Event().wait()
    assert (scope.cancelled_caught, node.undeclared) == (True, [])
    may_answer.set()
    await node.attaches[0].cancelled.wait()
    assert len(node.undeclared) == 1


async def test_cancelled_write_completes_before_the_next_batch(node, attachment):
    publisher = await attachment.publisher("/a")
    await publisher.publish([b"first"])
    may_write = stall(publisher._writer._requests, "write")
    await cancel(publisher.publish([b"cancelled"]))
    following = asyncio.create_task(publisher.publish([b"a", b"b"]))
    await settle()
    assert publisher._writer._heartbeat() is None
    may_write.set()
    assert (await following).accepted == 2
    assert node.batches == [b"first", b"cancelled", b"ab"]


@pytest.mark.parametrize("method", ["GetPublisher", "DrainPublisher"])
async def test_delivery_is_cancelled_although_its_call_fails_at_that_moment(node, attachment, method):
    async def fail_when_cancelled(*_, **__):
        setattr(node, method, answer)
        try:
            await asyncio.Event().wait()
        except asyncio.CancelledError:
            raise failed("the node has stopped") from None

    publisher, answer = await attachment.publisher("/a"), getattr(node, method)
    node.status.matched = method != "GetPublisher"  # Only a delivery without subscribers asks for the status.
    setattr(node, method, fail_when_cancelled)
    await cancel(publisher.deliver([b"a"]))


@pytest.mark.parametrize(("is_exiting", "handover_seconds"), [(True, 600), (False, 0.01)])
async def test_cancelled_block_ends_although_the_node_does_not_answer(node, monkeypatch, is_exiting):
    async def use():
        async with Attachment(node, "test") as attachment:
            publisher = await attachment.publisher("/a")
            monkeypatch.setattr(publisher, "finish", asyncio.Event().wait)
            is_ready.set()
            if not is_exiting:
                await asyncio.Event().wait()

    is_ready, may_answer = asyncio.Event(), stall(node, "Undeclare")
    using = asyncio.create_task(use())
    await is_ready.wait()
    await cancel(using)
    may_answer.set()
    await node.attaches[0].cancelled.wait()
    assert len(node.undeclared) == 1


@pytest.mark.parametrize("handover_seconds", [600])
async def test_cancelled_close_of_a_publisher_ends_before_the_node_answers(node, attachment, monkeypatch):
    publisher = await attachment.publisher("/a")
    monkeypatch.setattr(publisher, "finish", asyncio.Event().wait)
    may_answer = stall(node, "Undeclare")
    await cancel(publisher.close())
    may_answer.set()
    await settle()
    assert len(node.undeclared) == 1
