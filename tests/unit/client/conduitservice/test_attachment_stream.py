"""Reattaching and redeclaring, against fake conduit services."""

import asyncio

import grpc
import pytest

from forebay.client.conduitservice import Attachment, attachment_stream
from forebay.client.conduitservice.attachment_stream import AttachmentStream
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.runtime import BackoffSettings, UnavailableError
from forebay.runtime.grpc.cancellation import failed
from support.common.eventually import eventually

SHUTDOWN_ERROR = failed("the service is shutting down: attach again")


class QuietCall:
    """A stream that sends the client ID, and then nothing until it is canceled."""

    def __init__(self) -> None:
        self.sent_id = False
        self.cancelled = asyncio.Event()

    async def read(self) -> pb.AttachResponse:
        if not self.sent_id:
            self.sent_id = True
            return pb.AttachResponse(client=b"me", peer_id=b"node")
        await self.cancelled.wait()
        raise asyncio.CancelledError

    def cancel(self) -> None:
        self.cancelled.set()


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


class ScriptedCall(QuietCall):
    """A stream whose responses the test supplies."""

    def __init__(self, *responses) -> None:
        super().__init__()
        self.written = []
        self.responses = asyncio.Queue()
        for each in responses:
            self.responses.put_nowait(each)

    async def write(self, request) -> None:
        self.written.append(request)

    async def read(self):
        response = await self.responses.get()
        if isinstance(response, Exception):
            raise response
        return response

    async def __aiter__(self):
        while True:
            yield await self.read()


class ScriptedService:
    """A stub that records its calls. Declarations wait while `responding` is clear."""

    def __init__(self) -> None:
        self.attaches, self.streams, self.undeclared, self.drains = [], [], [], []
        self.declaring, self.responding = asyncio.Event(), asyncio.Event()
        self.responding.set()

    def Attach(self, request):  # noqa: N802
        self.attaches.append(ScriptedCall(pb.AttachResponse(client=b"%d" % len(self.attaches))))
        return self.attaches[-1]

    async def DeclareToken(self, request, **_):  # noqa: N802
        self.declaring.set()
        await self.responding.wait()
        return pb.DeclareTokenResponse(declaration=7)

    def Publish(self):  # noqa: N802
        self.streams.append(ScriptedCall())
        return self.streams[-1]

    async def DeclarePublisher(self, request, **options):  # noqa: N802
        number = (await self.DeclareToken(request, **options)).declaration
        return pb.DeclarePublisherResponse(declaration=number, reads_more=self.reads_more)

    reads_more = False
    DeclareSubscriber = DeclareToken
    Answer = Publish

    def Subscribe(self, request):  # noqa: N802
        return ScriptedCall()

    async def Undeclare(self, request, **_):  # noqa: N802
        self.undeclared.append((request.client, request.declaration))

    async def DrainPublisher(self, request):  # noqa: N802
        self.drains.append(request)
        return pb.DrainPublisherResponse()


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
