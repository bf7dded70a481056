"""With default settings, a subscriber that reads slows its publishers, and one that hangs is ended."""

import asyncio
import time

import pytest

from forebay.client import ResourceExhaustedError
from forebay.client.conduit import NodeClosedError
from forebay.client.conduitservice import progress_reporter
from forebay.conduit.streams import subscriber_queue
from forebay.conduit.streams.declarations import Subscriber
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.protocols.conduit.errors import UnknownPublisherError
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


@pytest.fixture(params=["same node", "device"])
async def publisher(request, gateway, attach, outside):
    if request.param == "device":
        return (await outside(gateway.locator)).publisher(URI)
    return await (await attach(gateway)).publisher(URI)


class Clock:
    """Replaces the clock of a node's first subscriber queue, and stands still unless the test moves it."""

    def __init__(self, gateway):
        declared = (item for client in gateway.service.node.attachments for item in client.declared.values())
        self.queue = next(item.queue for item in declared if isinstance(item, Subscriber))
        self.now = time.monotonic()
        self.queue._now = lambda: self.now


async def test_subscriber_that_is_outrun_gets_every_sample_once(gateway, application, publisher):
    subscription = await application.subscribe(URI, queued_samples=5000)
    clock = Clock(gateway)
    samples = [each * 50 for each in numbered(60_000)]
    delivering = asyncio.create_task(publisher.deliver(samples))
    # Whether the queue stays full depends on how much gRPC buffers.
    await eventually(lambda: clock.queue.is_behind or delivering.done())
    assert await collect(subscription, len(samples)) == samples
    assert (await delivering, subscription.missed) == (1, 0)


async def test_hung_subscriber_delays_the_others_only_until_it_is_ended(gateway, application, publisher):
    async with insecure_channel(gateway.address) as channel, attached(channel) as hung:
        request = pb.DeclareSubscriberRequest(client=hung.client, uri=URI, queued_samples=10)
        number = (await hung.stub.DeclareSubscriber(request)).declaration
        clock = Clock(gateway)
        healthy = await application.subscribe(URI)
        delivering = asyncio.create_task(publisher.deliver(numbered(100)))
        await eventually(lambda: clock.queue.is_behind)
        assert not delivering.done()
        clock.now += 31
        assert await collect(healthy, 100) == numbered(100)
        assert await delivering == 1
        call = hung.stub.Subscribe(pb.SubscribeRequest(client=hung.client, subscriber=number))
        await call.read()
        assert [sample for each in (await call.read()).deliveries for sample in each.samples] == numbered(10)
        assert (await call.code()).name == "RESOURCE_EXHAUSTED"
        assert "every 30 s" in await call.details()


async def test_handler_that_blocks_the_loop_shows_its_progress_while_its_stream_stands_still(
    gateway, application, monkeypatch
):
    monkeypatch.setattr(progress_reporter, "REPORT_SECONDS", 0)
    monkeypatch.setattr(progress_reporter, "SEND_SECONDS", 60)
    subscription, publisher = await application.subscribe(URI), await application.publisher(URI)
    clock = Clock(gateway)
    await publisher.deliver(numbered(500))
    await anext(subscription)
    for _ in range(4):
        clock.now += 29
        await anext(subscription)
        assert clock.queue._stalled_since == clock.now


@pytest.mark.long("a handler that works for longer than a full queue may go unread, in real time")
async def test_slow_handler_outlasts_a_hung_one(gateway, application, attach):
    slow, hung = await application.subscribe(URI), await (await attach(gateway)).subscribe("/hung")
    samples, seen = [each * 100 for each in numbered(90_000)], []
    publishers = [await application.publisher(uri) for uri in (URI, "/hung")]
    batches = [samples[start : start + 30_000] for start in range(0, len(samples), 30_000)]
    publishing = asyncio.gather(*(each.publish(batch) for each in publishers for batch in batches))
    end = time.monotonic() + subscriber_queue.STALL_SECONDS + 10
    while time.monotonic() < end:
        seen += (await anext(slow)).samples
        await asyncio.sleep(5)
    assert seen + await collect(slow, len(samples) - len(seen)) == samples
    await publishing
    await publishers[1].drained()
    with pytest.raises(ResourceExhaustedError):
        await collect(hung, len(samples))


@pytest.mark.parametrize("history", [0, 1])
async def test_unreliable_samples_that_do_not_fit_are_counted(gateway, application, history):
    await (await application.publisher(URI, history=1)).publish([b"earlier"])
    subscription = await application.subscribe(URI, queued_samples=10, history=history)
    if history:
        assert await collect(subscription, 1) == [b"earlier"]
    await (await application.publisher(URI, reliable=False)).publish(numbered(25))
    assert await collect(subscription, 10) == numbered(10)
    assert (subscription.missed, await gateway.metric("forebay_conduit_missed_total")) == (15, 15)


async def test_embedded_deliver_waits_for_a_subscription_of_the_same_node(outside):
    node = await outside(queue_samples=10)
    subscription = node.subscribe(URI)
    delivering = asyncio.create_task(node.publisher(URI).deliver(numbered(15)))
    await eventually(lambda: subscription.unread == 10)
    assert not delivering.done()
    assert await collect(subscription, 10) == numbered(10)
    assert await delivering == 1
    subscription.close()
    assert await collect(subscription, 5) == numbered(5, 10)


async def test_embedded_deliver_repeats_what_a_closed_subscription_has_not_taken(outside):
    node = await outside(queue_samples=10)
    first, publisher = node.subscribe(URI), node.publisher(URI)
    delivering = asyncio.create_task(publisher.deliver(numbered(15)))
    await eventually(lambda: first.unread == 10)
    first.close()
    await eventually(lambda: publisher.unmatched == 5)
    assert await collect(first, 10) + await collect(node.subscribe(URI), 5) == numbered(15)
    assert await delivering == 2


@pytest.mark.parametrize("error", [UnknownPublisherError, NodeClosedError])
async def test_embedded_deliver_that_waits_for_its_own_node_ends_with_a_close(outside, stack, error):
    node = await outside(queue_samples=10)
    subscription, publisher = node.subscribe(URI), node.publisher(URI)
    delivering = asyncio.create_task(publisher.deliver(numbered(15)))
    await eventually(lambda: subscription.unread == 10)
    if error is NodeClosedError:
        await stack.aclose()
    else:
        publisher.close()
    with pytest.raises(error):
        await delivering


async def test_busy_publisher_does_not_starve_a_deliver_to_the_same_slow_subscription(outside):
    node = await outside(queue_samples=10)
    subscription, busy = node.subscribe(URI), node.publisher(URI)
    await busy.write(numbered(4000))
    await eventually(lambda: subscription.unread == 10)
    delivering = asyncio.create_task(node.publisher(URI).deliver([b"stop"]))
    seen = []
    while not delivering.done():
        seen += (await anext(subscription)).payloads
        node._runtime.core.deliver_locally(time.monotonic())
        await asyncio.sleep(0)
    assert b"stop" in seen + await collect(subscription, 1)
    assert len(seen) < 1000
