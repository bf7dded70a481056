"""Reattaching and redeclaring, against fake conduit services."""

import asyncio

import grpc
import pytest

from forebay.client.conduitservice import Attachment, attachment_stream
from forebay.client.conduitservice.attachment_stream import AttachmentStream
from forebay.common.backoff import BackoffSettings
from forebay.common.errors import UnavailableError
from forebay.common.grpc.cancellation import failed
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from support.client.scripted_conduit import SHUTDOWN_ERROR, QuietCall, ScriptedService
from support.common.eventually import eventually


class QuietService:
    def Attach(self, request: pb.AttachRequest) -> QuietCall:  # noqa: N802
        return QuietCall()


async def test_error_on_another_stream_is_propagated_to_the_attachment():
    stream = AttachmentStream(QuietService(), "test", retry_timeout=0)
    await stream.begin()
    stream.cut(b"me", SHUTDOWN_ERROR)
    with pytest.raises(UnavailableError, match="the service is shutting down: attach again"):
        await anext(stream.events())
    await stream.close()


async def test_closing_keeps_the_error_that_ended_the_attachment():
    stream = AttachmentStream(QuietService(), "test", retry_timeout=0)
    await stream.begin()
    stream.cut(b"me", SHUTDOWN_ERROR)
    await eventually(lambda: stream.error)
    await stream.close()
    assert isinstance(stream.error, UnavailableError)


async def test_error_for_a_previous_client_id_does_not_break_the_attachment():
    stream = AttachmentStream(QuietService(), "test", retry_timeout=0)
    await stream.begin()
    stream.cut(b"another", SHUTDOWN_ERROR)
    assert await stream.attached() == b"me"
    assert stream.attachments == 1
    await stream.close()


class FailingDeclaration:
    """A declaration that blocks until it is canceled, and then fails with a gRPC error."""

    writes = last = over = False

    def __init__(self) -> None:
        self.begun = asyncio.Event()

    async def declare(self, stub: QuietService, client: bytes) -> None:
        self.begun.set()
        try:
            await asyncio.Event().wait()
        except asyncio.CancelledError:
            # As gRPC does when the call fails at that moment.
            raise failed("there is no such resource", grpc.StatusCode.NOT_FOUND) from None

    def lost(self) -> None:
        pass

    def fail(self, error: Exception) -> None:
        pass


async def test_attachment_closes_even_if_a_declaration_error_masks_cancellation():
    stream = AttachmentStream(QuietService(), "test")
    await stream.begin()
    stream.declarations[1] = declaration = FailingDeclaration()
    stream.cut(b"me", SHUTDOWN_ERROR)
    await declaration.begun.wait()
    await asyncio.wait_for(stream.close(), 5)


@pytest.fixture
def service(monkeypatch):
    monkeypatch.setattr(attachment_stream, "BACKOFF", BackoffSettings(0.001, 0.001))
    return ScriptedService()


async def run_ready_tasks():
    for _ in range(20):
        await asyncio.sleep(0)


@pytest.mark.parametrize("kind", ["token", "subscribe"])
async def test_declaration_withdrawn_during_redeclaration_is_undeclared(service, kind):
    async with Attachment(service, "test") as attached:
        declared = await getattr(attached, kind)("/a")
        service.declaring.clear()
        service.responding.clear()
        service.attaches[0].responses.put_nowait(SHUTDOWN_ERROR)
        await service.declaring.wait()
        await (attached.undeclare(declared) if kind == "token" else declared.close())
        service.responding.set()
        await attached.token("/b")
        assert service.undeclared == [(b"1", 7)]


@pytest.mark.parametrize("count", [0, 2])
async def test_reconnect_is_counted_by_each_subscription_and_logged_once(service, caplog, count):
    async with Attachment(service, "test") as attached:
        subscriptions = [await attached.subscribe("/a") for _ in range(count)]
        service.attaches[0].responses.put_nowait(SHUTDOWN_ERROR)
        await eventually(lambda: attached.attachments == 2)
        later = await attached.subscribe("/b")
        assert [each.interruptions for each in (*subscriptions, later)] == [1] * count + [0]
    assert caplog.text.count("samples may have been missed") == bool(count)


async def test_closing_an_attachment_does_not_report_its_declarations_as_lost(service, caplog):
    async with Attachment(service, "test") as attached:
        await attached.token("/a")
    assert "declaration lost" not in caplog.text


async def test_declaration_is_reported_as_lost_when_the_attachment_gives_up(service, caplog):
    async with Attachment(service, "test") as attached:
        await attached.token("/a")
        service.attaches[0].responses.put_nowait(failed("refused", grpc.StatusCode.PERMISSION_DENIED))
        await eventually(lambda: "declaration lost" in caplog.text)


async def test_a_responder_closed_while_it_is_redeclared_ends_its_stream(service):
    async with Attachment(service, "test") as attached:
        answering = asyncio.ensure_future(attached.answer("/a", None))
        await eventually(lambda: service.streams)
        service.streams[0].responses.put_nowait(pb.AnswerResponse())
        responder = await answering
        service.attaches[0].responses.put_nowait(SHUTDOWN_ERROR)
        await eventually(lambda: len(service.streams) == 2)
        await responder.close()
        service.streams[1].responses.put_nowait(pb.AnswerResponse())
        await attached.token("/b")
        assert service.streams[1].cancelled.is_set()


async def test_batch_is_resent_unchanged_after_the_caller_mutates_its_list(service):
    async with Attachment(service, "test") as attached:
        publisher, samples = await attached.publisher("/a"), [b"1"]
        await publisher.send(samples)
        samples.clear()
        service.attaches[0].responses.put_nowait(SHUTDOWN_ERROR)
        await eventually(lambda: len(service.streams) == 2 and any(each.samples for each in service.streams[1].written))
        assert service.streams[1].written[-1].samples == [b"1"]


async def test_publisher_asks_for_heartbeats_before_a_batch_can_block_its_stream(service):
    async with Attachment(service, "test") as attached:
        await (await attached.publisher("/a")).send([b"1"])
        assert service.streams[0].written[1:] == [pb.PublishRequest(), pb.PublishRequest(samples=[b"1"])]


async def test_drained_waits_for_a_batch_whose_caller_was_canceled(service):
    async with Attachment(service, "test") as attached:
        publisher = await attached.publisher("/a")
        (await publisher.send([b"1"])).cancel()
        draining = asyncio.ensure_future(publisher.drained())
        await run_ready_tasks()
        assert not service.drains
        service.streams[0].responses.put_nowait(pb.PublishResponse(results=[pb.BatchResult(count=3, accepted=1)]))
        await draining
