"""The rule for retrying and giving up, in the clients of each service, on bad links and behind a fake ingress."""

import asyncio
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from dataclasses import replace

import grpc
import pytest

from forebay.client import (
    OfferSettings,
    OutfeedClient,
    Store,
    UnauthenticatedError,
    UnavailableError,
    UnimplementedError,
    handshake,
    make_message,
    request_writer,
)
from forebay.client.conduitservice import ConduitClient, attachment_stream
from forebay.client.outfeed import offer_stream
from forebay.client.router import Process, stream
from forebay.client.settings import ConsumeSettings, PublishSettings
from forebay.common.backoff import BackoffSettings
from forebay.common.grpc import heartbeats
from forebay.pb.outfeed.v1 import outfeed_pb2
from forebay.pb.router.v1 import router_pb2
from forebay.pb.store.v1 import store_pb2
from integration.client.scripted_outfeed import ScriptedOutfeed, listening
from integration.client.scripted_store import ScriptedStore, serving
from support.common.eventually import eventually
from support.common.forwarder import forwarder
from support.common.servers import stop_server
from support.conduit.server import ConduitServer
from support.router.server import SETTINGS, RouterServer

pytestmark = pytest.mark.slow

QUICK = BackoffSettings(0.01, 0.05)


class FakeServer(grpc.GenericRpcHandler):
    """Serves every method with one function, and counts the calls."""

    def __init__(self, serve):
        self.calls = 0
        self.address = ""
        self._serve = serve

    def service(self, details):
        self.calls += 1
        return grpc.stream_stream_rpc_method_handler(self._serve)


async def has_no_route(requests, context):
    """End a call as gRPC reports the HTTP status 404."""
    await context.read()
    await context.abort(grpc.StatusCode.UNIMPLEMENTED, "Received http2 header with status: 404")


async def never_answers(requests, context):
    await asyncio.Event().wait()


class Rig:
    """Starts servers, and stops them at the end of the test."""

    def __init__(self, directory, stack):
        self.enter = stack.enter_async_context
        self._directory = directory
        self._stack = stack

    async def service(self, harness):
        server = harness(self._directory, "main")
        self._stack.push_async_callback(server.close)
        await server.start()
        return server

    async def fake(self, serve):
        fake = FakeServer(serve)
        server = grpc.aio.server(handlers=[fake])
        fake.address = f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}"
        await server.start()
        self._stack.push_async_callback(server.stop, 0)
        return fake

    async def withdraw_route(self, ingress, during=None):
        """Let an ingress answer several calls with status 404. Returns the task of `during`."""
        fake, target = await self.fake(has_no_route), ingress.target
        ingress.target = fake.address
        ingress.abort()
        task = during and asyncio.ensure_future(during)
        await eventually(lambda: fake.calls >= 4)
        ingress.target = target
        ingress.abort()
        return task


@pytest.fixture
async def rig(tmp_path, monkeypatch):
    monkeypatch.setattr(attachment_stream, "BACKOFF", QUICK)
    async with AsyncExitStack() as stack:
        yield Rig(tmp_path, stack)


async def verdict_counts(client, **settings):
    return [each.count async for each in client.offer([b"article"], OfferSettings(backoff=QUICK, **settings))]


async def test_consumer_and_new_publisher_outlast_a_missing_route(rig):
    scripted = ScriptedStore()
    ingress = await rig.enter(forwarder(f"127.0.0.1:{await rig.enter(serving(scripted))}"))
    store = await rig.enter(Store.connect(ingress.address, publish_settings=PublishSettings(backoff=QUICK)))
    consumer = await rig.enter(store.consume("jobs", settings=ConsumeSettings(backoff=QUICK)))
    await eventually(lambda: consumer.active)
    scripted.queue.append(b"job")
    await (await rig.withdraw_route(ingress, store.publish("jobs", "during")))
    assert [each.body for each in await consumer.read()] == [b"job"]
    assert scripted.stored == [b"during"]


async def test_offer_outlasts_a_missing_route(rig):
    ingress = await rig.enter(forwarder(f"127.0.0.1:{await rig.enter(listening(ScriptedOutfeed()))}"))
    client = await rig.enter(OutfeedClient.connect(ingress.address))
    await client.flush("east")
    assert await (await rig.withdraw_route(ingress, verdict_counts(client))) == [1]


async def test_process_outlasts_a_missing_route(rig):
    ingress = await rig.enter(forwarder((await rig.service(RouterServer)).address))
    process = await rig.enter(Process.connect(ingress.address, "far", settings=SETTINGS))
    await rig.withdraw_route(ingress)
    await eventually(lambda: process.attached)


async def test_attachment_outlasts_a_missing_route(rig):
    ingress = await rig.enter(forwarder((await rig.service(ConduitServer)).address))
    attachment = await rig.enter((await rig.enter(ConduitClient.connect(ingress.address))).attach("test"))
    publisher = await attachment.publisher("/a")
    await rig.withdraw_route(ingress)
    assert (await publisher.publish([b"after"])).accepted == 1


async def publish_large(address):
    async with Store.connect(address) as store, store.publisher(settings=PublishSettings(backoff=QUICK)) as publisher:
        await publisher.send([make_message("jobs", bytes(1 << 20))])
        await publisher.flush()


async def offer_large(address):
    async with OutfeedClient.connect(address) as client:
        async for _ in client.offer([bytes(1 << 20)], OfferSettings(backoff=QUICK)):
            pass


@pytest.mark.parametrize("send", [publish_large, offer_large])
async def test_large_message_is_kept_while_a_proxy_cannot_reach_the_service(rig, send):
    async def has_no_upstream(requests, context):
        await context.read()
        if fake.calls > 15:
            await context.abort(grpc.StatusCode.UNAUTHENTICATED, "the end of the test")
        # This is how gRPC reports an error page that arrives during an upload.
        await context.abort(grpc.StatusCode.INTERNAL, "Stream removed (Data frame with END_STREAM flag received)")

    fake = await rig.fake(has_no_upstream)
    with pytest.raises(UnauthenticatedError):
        await send(fake.address)


async def test_client_that_has_never_worked_reports_a_missing_route_at_once(rig):
    fake = await rig.fake(has_no_route)
    store = await rig.enter(Store.connect(fake.address))
    with pytest.raises(UnimplementedError, match="no route to the service: check the address"):
        await store.publish("jobs", "first")
    assert fake.calls == 1


async def test_process_ends_its_side_of_the_call_that_offers_sockets(rig, monkeypatch):
    monkeypatch.setattr(stream, "LEAVE_SECONDS", 3600)

    async def attach(requests, context):
        """End each call only after the client has, as some proxies do."""
        if router_pb2.AttachRequest.FromString(await context.read()).hello.wants_socket:
            response = router_pb2.AttachResponse(sockets={"grpc_port": 1})
        else:
            response = router_pb2.AttachResponse(welcome={"domain": "main", "heartbeat_ms": 60_000})
        await context.write(response.SerializeToString())
        while await context.read() is not grpc.aio.EOF:
            pass

    async with asyncio.timeout(60), Process.connect((await rig.fake(attach)).address, "far") as process:
        assert process.attached


async def test_idle_streams_soon_notice_an_end_that_a_proxy_holds_back(rig, monkeypatch):
    monkeypatch.setattr(heartbeats, "HEARTBEAT_SECONDS", 3600)
    monkeypatch.setattr(request_writer, "PROXIED_HEARTBEAT_SECONDS", 0.01)

    async def end_at_next_heartbeat(requests, context):
        await context.send_initial_metadata([("date", "Thu, 01 Jan 2026 00:00:00 GMT")])
        await context.write(b"")
        while await context.read():
            pass
        await context.abort(grpc.StatusCode.UNAVAILABLE, "the primary has changed")

    fakes = [await rig.fake(end_at_next_heartbeat) for _ in range(2)]
    consuming, publishing = [await rig.enter(Store.connect(each.address)) for each in fakes]
    await rig.enter(consuming.consume("jobs", settings=ConsumeSettings(backoff=QUICK)))
    await rig.enter(publishing.publisher(settings=PublishSettings(backoff=QUICK)))
    await eventually(lambda: all(each.calls > 2 for each in fakes))


async def publish(rig, address):
    await (await rig.enter(Store.connect(address, retry_timeout=0))).publish("jobs", "first")


async def consume(rig, address):
    store = await rig.enter(Store.connect(address, retry_timeout=0))
    await (await rig.enter(store.consume("jobs"))).read()


async def attach_process(rig, address):
    await rig.enter(Process.connect(address, "far", settings=replace(SETTINGS, retry_timeout=0)))


async def attach_to_conduit(rig, address):
    await rig.enter((await rig.enter(ConduitClient.connect(address))).attach("test"))


async def consume_samples(rig, address):
    await rig.enter((await rig.enter(ConduitClient.connect(address))).consume("archive"))


@pytest.mark.parametrize("start", [publish, consume, attach_process, attach_to_conduit, consume_samples])
async def test_stream_without_a_first_response_fails(rig, monkeypatch, start):
    monkeypatch.setattr(handshake, "HANDSHAKE_SECONDS", 0.05)
    fake = await rig.fake(never_answers)
    with pytest.raises(UnavailableError, match="no response within"):
        await start(rig, fake.address)


async def test_first_delivery_may_take_longer_than_a_handshake(rig, monkeypatch):
    limits = []

    @asynccontextmanager
    async def recorded_handshake():
        async with handshake.handshake() as limit:
            limits.append(limit)
            yield limit
        limits.remove(limit)

    async def deliver_slowly(requests, context):
        await context.send_initial_metadata(())
        await context.read()
        await eventually(lambda: not limits)
        delivery = store_pb2.Delivery(number=1, message=store_pb2.Message(body=b"large"))
        await context.write(store_pb2.ConsumeResponse(deliveries=[delivery]).SerializeToString())
        while await context.read() is not grpc.aio.EOF:
            pass

    monkeypatch.setattr("forebay.client.store.consume_stream.handshake", recorded_handshake)
    store = await rig.enter(Store.connect((await rig.fake(deliver_slowly)).address, retry_timeout=0))
    [delivery] = await (await rig.enter(store.consume("jobs", no_ack=True))).read()
    assert delivery.body == b"large"


async def test_offer_ends_although_its_stream_stays_open_after_the_last_verdict(rig, monkeypatch):
    monkeypatch.setattr(offer_stream, "CLOSE_SECONDS", 0)

    async def offer(requests, context):
        await context.read()
        verdict = outfeed_pb2.Verdict(count=1, outcome=outfeed_pb2.OUTCOME_ACCEPTED)
        await context.write(outfeed_pb2.OfferResponse(verdicts=[verdict]).SerializeToString())
        await never_answers(requests, context)

    client = await rig.enter(OutfeedClient.connect((await rig.fake(offer)).address))
    assert await verdict_counts(client) == [1]


class BadLink:
    """A TCP link whose first connections break in the middle of a large upload."""

    def __init__(self, target):
        self.outages_left = 10
        self._target = target.split(":")
        self._connections = []

    def abort(self):
        for writer in self._connections:
            writer.transport.abort()

    async def serve(self, reader, writer):
        self._connections.append(writer)
        upstream_reader, upstream = await asyncio.open_connection(*self._target)
        downloading = asyncio.ensure_future(self._copy(upstream_reader, writer, breaks=False))
        try:
            await self._copy(reader, upstream, breaks=self.outages_left > 0)
        finally:
            downloading.cancel()
            writer.transport.abort()
            upstream.transport.abort()

    async def _copy(self, reader, writer, *, breaks):
        size = 0
        with suppress(OSError):
            while (data := await reader.read(1 << 14)) and not writer.is_closing():
                size += len(data)
                if breaks and size > 100_000:
                    self.outages_left -= 1
                    return
                writer.write(data)
                await writer.drain()


@asynccontextmanager
async def bad_link_to(server):
    link = BadLink(server.address)
    listener = await asyncio.start_server(link.serve, "127.0.0.1", 0)
    try:
        yield link, f"127.0.0.1:{listener.sockets[0].getsockname()[1]}"
    finally:
        # gRPC keeps the connection of a closed channel until its calls are garbage collected.
        await stop_server(listener, link.abort)


async def test_large_message_of_a_process_outlasts_a_bad_link(rig):
    router, received = await rig.service(RouterServer), []

    async def keep(thread, message):
        received.append(len(message.body))

    await (await rig.enter(router.process("near"))).thread("sink", keep)
    link, address = await rig.enter(bad_link_to(router))
    source = await (await rig.enter(Process.connect(address, "far", settings=SETTINGS))).thread("source")
    await source.send_confirmed("sink", "picture", bytes(4 << 20))
    assert (received, link.outages_left) == ([4 << 20], 0)


async def test_large_batch_of_samples_outlasts_a_bad_link(rig):
    link, address = await rig.enter(bad_link_to(await rig.service(ConduitServer)))
    attachment = await rig.enter((await rig.enter(ConduitClient.connect(address))).attach("test"))
    result = await (await attachment.publisher("/a")).publish([bytes(1000)] * 4000)
    assert (result.accepted, result.refused) == (4000, 0)
    assert link.outages_left <= 0
