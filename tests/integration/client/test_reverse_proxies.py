"""The streams of all services through nginx and HAProxy, with the manual's configurations and shortened timeouts."""

import asyncio
from contextlib import AsyncExitStack
from dataclasses import replace
from functools import partial

import grpc
import pytest
from grpc_health.v1.health_pb2 import HealthCheckRequest
from grpc_health.v1.health_pb2_grpc import HealthStub

from forebay.client import NotStoredError, OutfeedClient, Store
from forebay.client.channels import open_channel
from forebay.client.conduitservice import ConduitClient
from forebay.client.errors import OversizedError
from forebay.client.router import Process, RouterClient
from forebay.client.settings import OfferSettings, PublishSettings
from forebay.client.store import long_jobs
from forebay.client.store.messages import make_message
from forebay.common.backoff import BackoffSettings
from forebay.common.errors import ServiceError
from forebay.common.grpc import heartbeats
from forebay.common.grpc.heartbeats import HeartbeatWriter
from forebay.pb.outfeed.v1 import outfeed_pb2
from forebay.pb.router.v1 import router_pb2
from forebay.pb.router.v1.router_pb2_grpc import RouterServiceStub
from support.client import proxied_services
from support.client.proxied_services import URI, Services, collect
from support.common.eventually import eventually
from support.common.ports import free_port
from support.outfeed.articles import compose_article
from support.peers.reverse_proxies import INGRESSES, PROXIES, SHORT_HEARTBEAT_SECONDS, run_proxy, with_short_heartbeats
from support.router.server import SETTINGS
from support.store.pods import StorePods
from support.store.server import StoreServer

pytestmark = pytest.mark.slow

TIMEOUT = "4s"
QUICK_RETRIES = BackoffSettings(0.01, 0.05)

services = proxied_services.services


async def outlast_timeout(proxy):
    """Open a stream that has no heartbeats, and wait until the proxy cuts it. All earlier streams are then older."""
    channel = open_channel(*proxy)
    call = HealthStub(channel.get()).Watch(HealthCheckRequest())
    await call.read()
    with pytest.raises(grpc.aio.AioRpcError):
        await call.read()
    await channel.close()


async def long_job_and_idle_publisher_keep_their_streams(services, proxy):
    store = await services.enter(Store.connect(*proxy, retry_timeout=0))
    publisher = await services.enter(store.publisher())
    await publisher.publish(make_message("jobs", "render", exchange=""))
    consumer = await services.enter(store.consume("jobs"))
    [job] = await consumer.read()
    await outlast_timeout(proxy)
    job.ack()
    assert await consumer.flush()
    await publisher.publish(make_message("jobs", "next", exchange=""))
    assert [each.body for each in await consumer.read()] == [b"next"]


async def idle_offer_and_slow_watch_keep_their_streams(services, proxy):
    async def articles():
        await outlast_timeout(proxy)
        yield compose_article("late").content

    client, snapshots = await services.enter(OutfeedClient.connect(*proxy)), []
    watching = services.background(collect(client.watch(interval=3600), snapshots))
    await eventually(lambda: snapshots)
    verdicts = [each async for each in client.offer(articles(), OfferSettings(retry_timeout=0))]
    assert [each.count for each in verdicts] == [1]
    assert (watching.done(), len(snapshots)) == (False, 1)


async def idle_attachment_keeps_its_streams(services, proxy):
    async def answer(query):
        return []

    client = await services.enter(ConduitClient.connect(*proxy))
    await client.create_subscription("archive", URI)
    attachment = await services.enter(client.attach("test"))
    subscription, publisher = await attachment.subscribe(URI), await attachment.publisher(URI)
    await attachment.answer(URI, answer)
    consumer = await services.enter(client.consume("archive", timeout=0))
    await publisher.publish([b"first"])
    await consumer.read()
    reading = services.background(consumer.read())
    changes = []
    watching = services.background(collect(client.watch_peers(), changes))
    await outlast_timeout(proxy)
    assert (await publisher.publish([b"second"])).accepted == 1
    assert [list(each.samples) for each in await reading] == [[b"second"]]
    assert [list((await anext(subscription)).samples) for _ in range(2)] == [[b"first"], [b"second"]]
    assert (attachment.attachments, watching.done(), changes) == (1, False, [[]])


async def idle_process_subscriber_and_watches_keep_their_streams(services, proxy):
    client = await services.enter(RouterClient.connect(*proxy))
    settings = replace(SETTINGS, sockets=False)
    process = await services.enter(Process.connect(proxy.address, "idle", tls=proxy.tls, settings=settings))
    seen = []
    watches = [services.background(collect(each, seen)) for each in (client.watch_alarms(), client.trace("nobody"))]
    stub = RouterServiceStub(client._channel.get())
    call = stub.Subscribe()
    requests = await services.enter(HeartbeatWriter(call.write))
    await requests.write(router_pb2.SubscribeRequest(start=router_pb2.Subscription(name="inbox")))
    requests.start(router_pb2.SubscribeRequest)
    await call.read()
    await outlast_timeout(proxy)
    sending = stub.Send(router_pb2.SendRequest(recipient="inbox", messages=[router_pb2.Message(name="hello")]))
    while not (deliveries := (await call.read()).deliveries):
        pass
    await requests.write(router_pb2.SubscribeRequest(acks=[router_pb2.Ack(id=deliveries[0].id)]))
    await sending
    assert process._stream.attachments == 1
    assert not any(each.done() for each in watches)
    assert seen == [router_pb2.TraceResponse()]


@pytest.mark.parametrize("name", PROXIES)
async def test_idle_streams_outlast_the_timeouts_of_a_proxy(services, name):
    scenarios = {
        long_job_and_idle_publisher_keep_their_streams: await services.store(),
        idle_offer_and_slow_watch_keep_their_streams: await services.outfeed(),
        idle_attachment_keeps_its_streams: await services.conduit(),
        idle_process_subscriber_and_watches_keep_their_streams: await services.router(),
    }
    proxies = {run: await services.proxy(name, server, timeouts=TIMEOUT) for run, server in scenarios.items()}
    async with asyncio.TaskGroup() as group:
        for run, proxy in proxies.items():
            group.create_task(run(services, proxy))


class StoreWithShortHeartbeats(StoreServer):
    def factory(self):
        return partial(with_short_heartbeats, super().factory())


@pytest.mark.long("an idle period in real time")
async def test_heartbeats_pass_through_a_mirror(tmp_path, monkeypatch):
    monkeypatch.setattr(heartbeats, "HEARTBEAT_SECONDS", SHORT_HEARTBEAT_SECONDS)
    pods = StorePods(tmp_path, server=StoreWithShortHeartbeats)
    pods.queue("jobs")
    async with AsyncExitStack() as stack:
        stack.push_async_callback(pods.close)
        await pods.start()
        await pods.wait_in_sync()
        services = Services(tmp_path, stack)
        # A client that uses TLS cannot follow a referral to these pods, so the mirror forwards its streams.
        proxy = await services.proxy("nginx", pods.mirrors()[0], timeouts=TIMEOUT)
        await long_job_and_idle_publisher_keep_their_streams(services, proxy)


@pytest.mark.parametrize("name", [*PROXIES, *(pytest.param(each, marks=pytest.mark.extended) for each in INGRESSES)])
async def test_configuration_of_the_manual_passes_a_large_message(services, name):
    store = await services.enter(Store.connect(*await services.proxy(name, await services.store()), retry_timeout=0))
    await store.publish("jobs", bytes(3 << 20), exchange="")
    consumer = await services.enter(store.consume("jobs"))
    assert [len(each.body) for each in await consumer.read()] == [3 << 20]


async def test_only_the_message_above_the_size_limit_of_a_proxy_fails(services):
    server = await services.store()
    proxy = await services.proxy("nginx", server, size_limit="1m")
    store = await services.enter(Store.connect(*proxy, publish_settings=PublishSettings(backoff=QUICK_RETRIES)))
    sizes = [*[50_000] * 60, 2 << 20, *[50_000] * 60]
    publishing = (store.publish("jobs", b"%03d" % at + bytes(size), exchange="") for at, size in enumerate(sizes))
    results = await asyncio.gather(*publishing, return_exceptions=True)
    [(position, error)] = [(at, each) for at, each in enumerate(results) if isinstance(each, Exception)]
    assert (position, type(error)) == (60, OversizedError)
    assert "client_max_body_size" in str(error)
    direct = await services.enter(server.client())
    consumer, stored = await services.enter(direct.consume("jobs")), []
    while len(stored) < 120:
        stored += [int(each.body[:3]) for each in await consumer.read()]
    assert stored == [*range(60), *range(61, 121)]


async def test_no_message_of_publish_many_overtakes_one_above_the_size_limit_of_a_proxy(services):
    server = await services.store()
    proxy = await services.proxy("nginx", server, size_limit="1m")
    store = await services.enter(Store.connect(*proxy, publish_settings=PublishSettings(backoff=QUICK_RETRIES)))
    direct = await services.enter(server.client())
    await direct.declare_queue("events", arguments={"x-ordering-key": "address"})
    messages = [make_message("events", body, exchange="") for body in (b"first", bytes(2 << 20), b"last")]
    messages.append(make_message("jobs", b"no key", exchange=""))
    with pytest.raises(NotStoredError, match="client_max_body_size") as refusal:
        await store.publish_many(messages, name="bank")
    assert refusal.value.count == 2
    assert [(await direct.queue(name)).status.messages for name in ("events", "jobs")] == [1, 1]
    await direct.publish_many(messages, name="bank")
    consumer = await services.enter(direct.consume("events"))
    for message in messages[:3]:
        [event] = await consumer.read()
        assert len(event.body) == len(message.body)
        event.ack()


async def test_only_the_article_above_the_size_limit_of_a_proxy_is_rejected(services):
    proxy = await services.proxy("nginx", await services.outfeed(), size_limit="1m")
    client = await services.enter(OutfeedClient.connect(*proxy))
    lines = [*[500] * 40, 15_000, *[500] * 40]
    articles = [compose_article(f"a{at}", (b"x" * 98 + b"\r\n") * count).content for at, count in enumerate(lines)]
    verdicts = [each async for each in client.offer(articles, OfferSettings(backoff=QUICK_RETRIES))]
    [rejection] = [each for each in verdicts if each.outcome == outfeed_pb2.OUTCOME_REJECTED]
    assert (rejection.first, rejection.count, sum(each.count for each in verdicts)) == (40, 1, 81)
    assert "client_max_body_size" in rejection.reason


async def test_only_the_samples_above_the_size_limit_of_a_proxy_are_refused(services):
    proxy = await services.proxy("nginx", await services.conduit(), size_limit="1m")
    client = await services.enter(ConduitClient.connect(*proxy))
    publisher = await (await services.enter(client.attach("test"))).publisher(URI)
    calls = (publisher.publish([bytes(1000)] * count) for count in (600, 2000, 600, 600))
    first, error, *rest = await asyncio.gather(*calls, return_exceptions=True)
    assert [each.accepted for each in (first, *rest)] == [600] * 3
    assert isinstance(error, ValueError)
    assert "client_max_body_size" in str(error)


async def test_only_the_message_of_a_process_above_the_size_limit_of_a_proxy_fails(services):
    server, received = await services.router(), []

    async def keep(thread, message):
        received.append(int(message.name))

    await (await services.enter(server.process("direct"))).thread("sink", keep)
    proxy = await services.proxy("nginx", server, size_limit="1m")
    process = await services.enter(Process.connect(proxy.address, "proxied", tls=proxy.tls, settings=SETTINGS))
    source = await process.thread("source")
    sizes = [*[50_000] * 40, 2 << 20, *[50_000] * 4, 900_000, *[50_000] * 40]
    sending = (source.send_confirmed("sink", str(at), bytes(size), handled=False) for at, size in enumerate(sizes))
    results = await asyncio.gather(*sending, return_exceptions=True)
    [(position, error)] = [(at, each) for at, each in enumerate(results) if each]
    assert position == 40
    assert "client_max_body_size" in str(error)
    await eventually(lambda: len(received) == len(sizes) - 1)
    assert received == [*range(40), *range(41, len(sizes))]


async def test_long_job_finishes_although_short_ones_exhaust_the_size_limit_of_a_proxy(services, monkeypatch):
    monkeypatch.setattr(long_jobs, "MIN_LIMIT_BYTES", 1000)
    server = await services.store()
    direct = await services.enter(server.client())
    await asyncio.gather(*(direct.publish("jobs", body, exchange="") for body in ["long", *["short"] * 3000]))
    proxy = await services.proxy("nginx", server, size_limit="4k")
    store = await services.enter(Store.connect(*proxy))
    consumer, held = await services.enter(store.consume("jobs", prefetch=2)), []

    async def work():
        async for job in consumer:
            if job.body == b"long":
                held.append(job)
            else:
                job.ack()
                await consumer.flush()

    services.background(work())
    await eventually(lambda: consumer._stream._long_jobs._held_credit)
    held[-1].ack()
    assert await consumer.flush()


@pytest.mark.long("an idle period in real time")
async def test_job_that_a_proxy_always_interrupts_ends_at_the_retry_timeout(services):
    server = await services.store(short_heartbeats=False)
    direct = await services.enter(server.client())
    await direct.publish("jobs", "render", exchange="")
    proxy = await services.proxy("nginx", server, timeouts="1s")
    store = await services.enter(Store.connect(*proxy, retry_timeout=2))
    with pytest.raises(ServiceError, match="proxy"):
        await collect(store.consume("jobs"), [])


@pytest.mark.parametrize("name", PROXIES)
async def test_error_names_a_proxy_that_cannot_reach_the_service(services, tmp_path, name):
    proxy = await services.enter(run_proxy(name, tmp_path, f"127.0.0.1:{free_port()}"))
    store = await services.enter(Store.connect(*proxy))
    with pytest.raises(ServiceError, match="a proxy cannot reach the service"):
        await store.queues()
