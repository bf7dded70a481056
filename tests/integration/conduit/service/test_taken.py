"""What a publisher was told is delivered reaches a subscriber's application, or is counted."""

import asyncio
import gc
import time
from contextlib import suppress

import pytest

from forebay.client import ResourceExhaustedError
from forebay.client.conduit import ConduitNodeSettings, Node
from forebay.conduit.streams.subscribe_stream import SubscribeStream
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.pb.conduit.v1.conduit_pb2_grpc import ConduitServiceStub
from forebay.pb.store.v1.store_pb2 import Message
from forebay.protocols.conduit.reliability.receive import ReceiveConduit
from forebay.protocols.conduit.unmatched import DISCARDED
from forebay.shovel.conduit import SampleWriter
from forebay.shovel.endpoints import Envelope, Stream
from integration.conduit.service.waiting import collect, numbered
from support.common.direct import insecure_channel
from support.common.eventually import eventually
from support.conduit.calls import attached

pytestmark = pytest.mark.slow
URI = "/plant/press/force"


@pytest.fixture
async def gateway(make_node):
    gateway = make_node("gateway")
    await gateway.start()
    return gateway


@pytest.fixture
async def application(gateway, attach):
    return await attach(gateway)


@pytest.fixture(params=["same node", "merging", "linked node", "device"])
async def publisher(request, gateway, make_node, attach, outside):
    if request.param == "device":
        return (await outside(gateway.locator)).publisher(URI)
    node = gateway
    if request.param == "linked node":
        node = make_node(peers=[gateway.locator])
        await node.start()
    return await (await attach(node)).publisher(URI, merge=request.param == "merging")


async def read_until_overflow(subscription):
    samples = []
    with pytest.raises(ResourceExhaustedError):  # noqa: PT012
        async for delivery in subscription:
            samples += delivery.samples
    return samples


async def test_concurrent_batches_above_an_explicit_limit_complete(application, publisher):
    batches, seen = [numbered(25), numbered(25, 25)], set()
    delivering = asyncio.gather(*map(publisher.deliver, batches))
    while len(seen) < 50:
        with suppress(ResourceExhaustedError):
            async for delivery in await application.subscribe(URI, slow=pb.SLOW_END, queued_samples=10):
                seen.update(delivery.samples)
                if len(seen) == 50:
                    break
    await application.subscribe(URI)  # for repeats
    assert max(await delivering) > 1
    assert seen == set(numbered(50))


@pytest.mark.parametrize(
    "publisher",
    [*(pytest.param(each, marks=pytest.mark.quick) for each in ("same node", "device")), "linked node"],
    indirect=True,
)
async def test_successor_gets_only_the_rest_of_a_batch(application, publisher):
    first = await application.subscribe(URI, slow=pb.SLOW_END, queued_samples=10)
    delivering = asyncio.create_task(publisher.deliver(numbered(25)))
    assert await read_until_overflow(first) == numbered(10)
    await eventually(lambda: publisher.unmatched == 15)
    assert await collect(await application.subscribe(URI), 15) == numbered(15, 10)
    await delivering


@pytest.mark.parametrize("source", [pytest.param("linked node", marks=pytest.mark.quick), "device"])
async def test_rest_of_a_long_batch_is_not_sent_after_its_subscriber_left(
    gateway, application, make_node, attach, outside, monkeypatch, source
):
    discarded, discard = [], ReceiveConduit.discard

    def count(conduit, first, stop):
        discarded.append(stop - first)
        discard(conduit, first, stop)

    monkeypatch.setattr(ReceiveConduit, "discard", count)
    if source == "device":
        publisher, samples = (await outside(gateway.locator)).publisher(URI), [each * 50 for each in numbered(20_000)]
    else:
        # One window must overflow the queue, however fast that is read.
        node = make_node(peers=[gateway.locator], conduits=[{"window": {"samples": 32}}])
        await node.start()
        publisher, samples = await (await attach(node)).publisher(URI), numbered(200)
    first = await application.subscribe(URI, slow=pb.SLOW_END, queued_samples=10)
    delivering = asyncio.create_task(publisher.deliver(samples))
    rest = samples[len(await read_until_overflow(first)) :]
    await eventually(lambda: publisher.unmatched == len(rest))
    assert sum(discarded) < len(rest) / 2
    assert await collect(await application.subscribe(URI, slow=pb.SLOW_HOLD), len(rest)) == rest
    await delivering


async def test_overflow_beside_a_healthy_subscriber_causes_no_repeat(application, publisher):
    healthy = await application.subscribe(URI)
    small = await application.subscribe(URI, slow=pb.SLOW_END, queued_samples=10)
    assert await publisher.deliver(numbered(25)) == 1
    assert await collect(healthy, 25) == numbered(25)
    assert await read_until_overflow(small) == numbered(10)
    assert publisher.unmatched == 0


async def test_largest_batch_and_the_next_sample_do_not_end_a_default_subscriber(application, publisher):
    samples = numbered(65_537)
    reading = asyncio.create_task(collect(await application.subscribe(URI), len(samples)))
    assert [await publisher.deliver(samples[:-1]), await publisher.deliver(samples[-1:])] == [1, 1]
    assert await reading == samples


async def test_shovel_keeps_the_messages_that_no_subscriber_took(application):
    await application.subscribe(URI, slow=pb.SLOW_END, queued_samples=2)
    content = Message(body=b"order").SerializeToString()
    batch = [Envelope(content, "", Stream(b"", ordered=True), number, None) for number in range(5)]
    outcome = await SampleWriter(await application.publisher(URI)).send(batch, print)
    assert [each.number for each in outcome.retry] == [2, 3, 4]


@pytest.mark.quick
async def test_late_discard_is_counted_but_changes_no_outcome(gateway, application):
    await application.subscribe(URI, slow=pb.SLOW_END, queued_samples=10)
    publisher = await application.publisher(URI)
    assert (await publisher.publish(numbered(25))).accepted == 25
    await publisher.drained()
    assert (publisher.unmatched, publisher.lost_samples, await publisher.matched()) == (15, 0, False)
    async with gateway.client() as client:
        assert (await client.node()).unmatched == 15


@pytest.mark.parametrize("slow", [pb.SLOW_UNSPECIFIED, pb.SLOW_HOLD])
async def test_subscriber_that_is_behind_gets_its_queue_after_a_restart(make_node, attach, slow, monkeypatch):
    gateway = make_node("gateway")
    gateway.drain_seconds = 120  # A busy machine cannot hand over the queue within the harness's default.
    await gateway.start()
    application = await attach(gateway)
    # One request, as from a plain stub. Further parts would wait for the subscriber.
    monkeypatch.setattr("forebay.client.conduitservice.batch_writer.SPLIT_BYTES", 1 << 30)
    subscription, publisher = await application.subscribe(URI, slow=slow), await application.publisher(URI)
    await publisher.deliver([b"first"])
    await anext(subscription)
    # More than gRPC buffers, and more than the queue takes.
    samples = [each * 100 for each in numbered(40_000)]
    await publisher.publish(samples)
    await gateway.stop()
    await gateway.start()
    await eventually(lambda: subscription.interruptions)
    assert await collect(subscription, len(samples)) == samples


async def test_client_counts_and_logs_the_samples_that_it_closes_unread(application, caplog):
    subscription, publisher = await application.subscribe(URI), await application.publisher(URI)
    for sample in numbered(5):
        await publisher.deliver([sample])
    read = len((await anext(subscription)).samples)
    await subscription.close()
    assert read + subscription.unread == 5
    assert "unread samples" in caplog.text
    assert URI in caplog.text


async def test_client_counts_the_samples_that_are_in_transit_when_it_closes(application, caplog, monkeypatch):
    run, in_transit = SubscribeStream.run, asyncio.Event()

    async def stall(stream):
        async for response in run(stream):
            if response.deliveries:
                in_transit.set()
                await asyncio.Event().wait()
            yield response

    monkeypatch.setattr(SubscribeStream, "run", stall)
    subscription = await application.subscribe(URI)
    await (await application.publisher(URI)).deliver(numbered(5))
    await in_transit.wait()
    await subscription.close()
    assert subscription.unread == 5
    assert URI in caplog.text


async def test_cancelled_program_counts_all_its_unread_samples(application):
    subscription, publisher = await application.subscribe(URI), await application.publisher(URI)
    for sample in numbered(50):
        await publisher.deliver([sample])
    with suppress(TimeoutError):
        async with asyncio.timeout(0):
            try:
                await asyncio.Event().wait()
            finally:
                await subscription.close()
    assert subscription.unread == 50


@pytest.mark.long("a handler that blocks for longer than the handover may be silent, in real time")
async def test_blocking_handler_gets_its_queue_after_a_restart(gateway, application):
    subscription, publisher = await application.subscribe(URI), await application.publisher(URI)
    for sample in numbered(200):
        await publisher.deliver([sample])
    stopping = asyncio.create_task(gateway.stop())
    await eventually(lambda: subscription.unread, every=0)
    time.sleep(11)  # noqa: ASYNC251
    assert await collect(subscription, 200) == numbered(200)
    await stopping


async def test_small_queue_does_not_get_the_whole_rest_of_a_batch_each_time(application):
    publisher, seen = await application.publisher(URI), []
    delivering = asyncio.create_task(publisher.deliver(numbered(100)))
    while len(seen) < 100:
        with suppress(ResourceExhaustedError):
            async for delivery in await application.subscribe(URI, slow=pb.SLOW_END, queued_samples=10):
                seen += delivery.samples
                if len(seen) == 100:
                    break
    await delivering
    assert seen == numbered(100)
    assert publisher.unmatched < 200


@pytest.mark.quick
async def test_embedded_node_counts_what_its_own_subscribers_have_not_taken(caplog):
    async with Node(ConduitNodeSettings(listen="udp/127.0.0.1:0", queue_samples=10)) as node:
        subscription, publisher = node.subscribe(URI), node.publisher(URI)
        await publisher.write(numbered(25))
    assert (subscription.unread, publisher.unmatched) == (10, 15)
    assert "unread samples" in caplog.text
    assert DISCARDED in caplog.text


async def test_embedded_subscription_that_is_closed_and_dropped_logs_its_unread_samples(outside, caplog):
    node = await outside()
    subscriptions = [node.subscribe(URI)]
    await node.publisher(URI).deliver(numbered(5))
    await eventually(lambda: subscriptions[0].unread)
    subscriptions.pop().close()
    gc.collect()
    assert "unread samples" in caplog.text


@pytest.mark.quick
async def test_publish_stream_that_begins_during_a_shutdown_is_unavailable(gateway):
    async with insecure_channel(gateway.address) as channel, attached(channel) as client:
        request = pb.DeclarePublisherRequest(client=client.client, uri=URI)
        number = (await client.stub.DeclarePublisher(request)).declaration
        servicer = gateway.service._servicer
        find_client = servicer._client
        servicer._client = lambda *arguments: servicer.end() or find_client(*arguments)
        call = client.stub.Publish()
        await call.write(pb.PublishRequest(client=client.client, publisher=number, samples=[b"late"]))
        assert (await call.code()).name == "UNAVAILABLE"
    assert gateway.service.node.counters.accepted == 0, "its publisher repeats the sample"


async def test_node_counts_the_queue_of_a_stub_that_detaches(gateway, application):
    async with insecure_channel(gateway.address) as channel, attached(channel) as client:
        await ConduitServiceStub(channel).DeclareSubscriber(pb.DeclareSubscriberRequest(client=client.client, uri=URI))
        await (await application.publisher(URI)).deliver(numbered(5))

    async def is_counted():
        return await gateway.metric("forebay_conduit_missed_total") == 5

    await eventually(is_counted)
