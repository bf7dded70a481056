"""Follows the promises of docs/guarantees.md to the receiver, through crashes.

Unlike most tests, these shorten no timer: each runs `forebay serve`, and only ports and addresses are configured.
"""

import asyncio
from contextlib import AsyncExitStack, suppress
from email.utils import formatdate
from itertools import count

import pytest

from forebay.client import AnnouncerClient, NotStoredError, OutfeedClient, Store, UnavailableError
from forebay.client.conduit import ConduitNodeSettings, Node
from forebay.client.conduitservice import ConduitClient
from forebay.client.router import Dropped, Process
from forebay.pb.outfeed.v1.outfeed_pb2 import OUTCOME_ACCEPTED
from forebay.pb.store.v1.store_pb2 import Message
from support.announcer.announce_requests import announce
from support.announcer.trackers import GOOD, HttpTracker, Reply
from support.common.eventually import eventually
from support.common.harness import ServiceHarness
from support.common.link_model import Link
from support.common.lossy_proxy import HOST, LossyProxy, TcpProxy
from support.common.ports import free_port
from support.conduit.readings import consume
from support.peers.recording_peer import RecordingPeer
from support.peers.valkey import run_valkey

pytestmark = pytest.mark.slow

BODIES = [b"%d" % number for number in range(200)]
MESSAGE_IDS = [b"<%s@example.com>" % body for body in BODIES]
URI = "/plant/press"

further_promise = pytest.mark.long("a promise that also has a quicker test, with overrides")


class Served(ServiceHarness):
    """A service named `main`. Its `listeners`, apart from gRPC and health, share `port`."""

    def __init__(self, directory, kind, redis, listeners):
        super().__init__(directory, "main", redis, {}, command=True)
        self.kind, self.port, self._listeners = kind, free_port(), listeners

    def ports(self):
        return super().ports() | dict.fromkeys(self._listeners, self.port)

    def add(self, kind, name, **spec):
        self.child_kind = kind
        self.children[name] = {f"{self.kind.lower()}Ref": {"name": self.name}, **spec}

    async def crash(self):
        await self.kill()
        await self.start()


@pytest.fixture
async def stack():
    async with AsyncExitStack() as stack:
        yield stack


@pytest.fixture
async def redis(stack):
    return await stack.enter_async_context(run_valkey())


@pytest.fixture
def service(tmp_path, stack):
    def make(kind, redis="", listeners=()):
        served = Served(tmp_path, kind, redis, listeners)
        stack.push_async_callback(served.close)
        return served

    return make


async def test_store_hands_confirmed_messages_to_a_worker_once_and_in_order(service):
    server, handled = service("Store"), []
    await server.start()
    messages = [Message(address="jobs", body=body) for body in BODIES]

    async def publish(total):
        async with Store.connect(server.address) as store, store.publisher("loader", first=1) as publisher:
            await store.declare_queue("jobs")
            await store.bind("amq.topic", "jobs", "jobs")
            await publisher.send(messages[:total])

    async def handle(job):
        handled.append(job.body)

    await publish(100)
    await server.crash()
    await publish(200)
    await server.crash()
    async with Store.connect(server.address) as store, store.worker("jobs", handle):
        await eventually(lambda: BODIES[-1] in handled)
    assert handled == BODIES


async def test_store_repeats_a_failed_job_but_not_a_get_or_a_message_id(service):
    server, handled = service("Store"), []
    server.add("StoreQueue", "jobs", deduplicationWindow="10m")
    await server.start()

    async def fail_once(job):
        handled.append(job.body)
        if len(handled) == 1:
            raise ConnectionError

    async with Store.connect(server.address) as store:
        await store.publish("jobs", b"taken", message_id="1")
        assert [each.message.body for each in await store.get("jobs")] == [b"taken"]
        await store.publish("jobs", b"job")
    await server.crash()
    async with Store.connect(server.address) as store:
        await store.publish("jobs", b"copy", message_id="1")
        await store.publish("jobs", b"last")
        async with store.worker("jobs", fail_once):
            await eventually(lambda: len(handled) >= 3)
    assert sorted(handled) == [b"job", b"job", b"last"]


@further_promise
async def test_store_reports_unrouted_messages_and_delivers_by_priority_at_most_once_without_acks(service):
    server, handled = service("Store"), []
    server.add("StoreQueue", "jobs", maxPriority=1)
    await server.start()
    async with Store.connect(server.address) as store:
        with pytest.raises(NotStoredError):
            await store.publish("nowhere", b"unrouted")
        for number, body in enumerate(BODIES[:6]):
            await store.publish("jobs", body, priority=number % 2)
        async with store.consume("jobs", no_ack=True) as consumer:
            while len(handled) < 6:
                handled += await consumer.read()
        await store.publish("jobs", b"last")
    await server.crash()
    async with Store.connect(server.address) as store, store.worker("jobs", handled.append):
        await eventually(lambda: handled[-1].body == b"last")
    assert [job.body for job in handled] == [b"1", b"3", b"5", b"0", b"2", b"4", b"last"]


@further_promise
async def test_worker_keeps_its_job_and_the_order_of_its_key_through_a_crash_of_the_store(service):
    server, events, finish = service("Store"), [], asyncio.Event()
    server.add("StoreQueue", "jobs", orderingKey="address")
    await server.start()

    async def handle(job):
        events.append(("start", job.body))
        await finish.wait()
        await asyncio.sleep(0.01)
        events.append(("end", job.body))

    bodies = BODIES[:5]
    async with Store.connect(server.address) as store:
        for body in bodies:
            await store.publish("jobs", body)
        async with store.worker("jobs", handle, concurrency=3):
            await eventually(lambda: events)
            async with store.worker("jobs", handle):
                await server.crash()
                finish.set()
                await eventually(lambda: ("end", bodies[-1]) in events)
    assert events == [(event, body) for body in bodies for event in ("start", "end")]


async def when_available(call):
    """Like `eventually`, but also retry after UNAVAILABLE, as the manual tells clients to."""

    async def attempt():
        with suppress(UnavailableError):
            return await call()

    return await eventually(attempt)


async def offer_articles(server, message_ids):
    headers = f"Path: a\r\nFrom: a@example.com\r\nNewsgroups: misc.test\r\nSubject: a\r\nDate: {formatdate()}\r\n"
    articles = [b"%sMessage-ID: %s\r\n\r\ntext\r\n" % (headers.encode(), each) for each in message_ids]
    async with OutfeedClient.connect(server.address) as client:
        assert {verdict.outcome async for verdict in client.offer(articles)} == {OUTCOME_ACCEPTED}


async def test_outfeed_feeds_unreachable_and_paused_peers_although_redis_lost_its_data(service, stack, redis):
    server, peers = service("Outfeed", redis.url, ["nntp"]), {"down": RecordingPeer(), "paused": RecordingPeer()}
    for name, peer in peers.items():
        await peer.start()
        stack.push_async_callback(peer.stop)
        server.add("Peerfeed", name, hosts=[HOST], port=peer.port, pause=name == "paused")
    await peers["down"].stop()
    await server.start()
    await offer_articles(server, MESSAGE_IDS)

    await server.kill()
    await redis.command("FLUSHALL")
    await peers["down"].start()
    server.children["paused"]["pause"] = False
    await server.start()
    await eventually(lambda: all(set(peer.articles) == set(MESSAGE_IDS) for peer in peers.values()))


@further_promise
async def test_outfeed_keeps_a_failing_article_through_a_crash_until_it_is_replayed(service, stack, redis):
    server, peer = service("Outfeed", redis.url, ["nntp"]), RecordingPeer()
    peer.check_reply = b"501"
    await peer.start()
    stack.push_async_callback(peer.stop)
    server.add("Peerfeed", "east", hosts=[HOST], port=peer.port)
    await server.start()

    async def dead_letters():
        async with OutfeedClient.connect(server.address) as client:
            return [each async for each in client.dead_letters("east")]

    await offer_articles(server, MESSAGE_IDS[:1])
    await when_available(dead_letters)
    # An Outfeed serves before it has loaded its backlogs, and must not answer meanwhile that there are no dead letters.
    redis.freeze()
    await server.crash()
    with pytest.raises(UnavailableError, match="peer east"):
        await dead_letters()
    redis.thaw()
    await when_available(dead_letters)
    peer.check_reply = b""
    async with OutfeedClient.connect(server.address) as client:
        assert await when_available(lambda: client.replay("east")) == 1
    await eventually(lambda: list(peer.articles) == MESSAGE_IDS[:1])


async def test_router_delivers_once_and_in_order_or_tells_the_sender(service):
    server, handled, events = service("Router"), [], []
    await server.start()

    async def handle(_, message):
        handled.append(message.body)

    async def on_event(_, event):
        events.append(event)

    async with Process.connect(server.address, "one") as one, Process.connect(server.address, "two") as two:
        await two.thread("bob", handle)
        alice = await one.thread("alice", on_event=on_event)
        for body in BODIES[:100]:
            alice.send("bob", "m", body)
        await eventually(lambda: handled)
        server.freeze()
        for body in BODIES[100:]:
            alice.send("bob", "m", body)
        await server.crash()
        await eventually(lambda: BODIES[-1] in handled)
        marker = alice.send("nobody", "m")
        await eventually(lambda: any(isinstance(each, Dropped) and each.original_marker == marker for each in events))
    assert handled == BODIES


@further_promise
async def test_router_repeats_no_broadcast_after_a_crash(service, stack):
    server, handled = service("Router"), {"bob": [], "carol": []}
    await server.start()
    proxy = await stack.enter_async_context(TcpProxy((HOST, server.grpc_port), forward=Link(), backward=Link()))

    async def start_thread(name, address):
        async def handle(_, message):
            handled[name].append(message.body)

        process = await stack.enter_async_context(Process.connect(address, name))
        return await process.thread(name, handle)

    for name in handled:
        member = await start_thread(name, proxy.address)
        member.join("news")
    alice = await start_thread("alice", server.address)
    numbers = count()

    def reaches_all(phase):
        alice.multicast("news", "m", b"%s %d" % (phase, next(numbers)))
        return all(sum(body.startswith(phase) for body in bodies) >= 20 for bodies in handled.values())

    await eventually(lambda: reaches_all(b"before"))
    await server.crash()
    await eventually(lambda: reaches_all(b"after"))
    # A Router that is still recovering replays its broadcasts to each returning member, so these get copies.
    proxy.cut()
    await eventually(lambda: reaches_all(b"last"))
    for bodies in handled.values():
        assert len(set(bodies)) == len(bodies)


async def test_conduit_keeps_samples_from_a_lossy_network_for_an_absent_application(service, stack, redis):
    server = service("ConduitNode", redis.url, ["udp"])
    await server.start()
    async with ConduitClient.connect(server.address) as client:
        await client.create_subscription("archive", URI)
    path = await stack.enter_async_context(LossyProxy((HOST, server.port), loss=0.1))
    samples = [body.ljust(1000) for body in BODIES]
    async with Node(ConduitNodeSettings(listen=f"udp/{HOST}:0", peers=(path.locator,))) as device:
        await device.publisher(URI).deliver(samples, durable=True)
        await server.crash()
    async with ConduitClient.connect(server.address) as client, asyncio.timeout(60):
        assert await consume(client, len(samples)) == samples
    assert path.lost


@further_promise
async def test_conduit_repeats_samples_whose_outcome_a_crash_left_unknown(service):
    server, handled = service("ConduitNode", listeners=["udp"]), []
    await server.start()
    settings = ConduitNodeSettings(listen=f"udp/{HOST}:0", peers=(f"udp/{HOST}:{server.port}",))
    async with (
        Node(settings) as device,
        ConduitClient.connect(server.address) as client,
        client.attach("press") as press,
    ):
        subscription = device.subscribe(URI)
        publisher = await press.publisher(URI)
        # The device cannot queue them all, so the batch is unfinished until it reads on.
        samples = [b"%d" % number for number in range(3 * settings.queue_samples)]
        delivering = asyncio.ensure_future(publisher.deliver(samples))
        delivering.add_done_callback(lambda _: subscription.close())
        first = await anext(subscription)
        handled += first.payloads
        await server.crash()
        async for delivery in subscription:
            handled += delivery.payloads
        await delivering
    assert handled.count(samples[0]) > 1
    assert list(dict.fromkeys(handled)) == samples


async def test_announcer_retries_forwarding_and_keeps_its_snapshot(service, stack, redis):
    server, upstream = service("Announcer", redis.url, ["http", "udp"]), HttpTracker()
    server.url = lambda: f"http://{HOST}:{server.port}/announce"
    await upstream.start()
    stack.push_async_callback(upstream.stop)
    server.add("Forwarder", "upstream", url=upstream.url())
    await server.start()
    await announce(server, torrent="known", peer="before", port=1001)
    await eventually(lambda: upstream.requests)
    await server.stop()
    await server.start()

    async def has_scheduled_job():
        async with AnnouncerClient.connect(server.address) as client:
            return (await client.queue()).scheduled and await redis.command("KEYS", "*/jobs}:T")

    upstream.replies["/announce"] = Reply(status=503)
    await announce(server, torrent="retried")
    await eventually(has_scheduled_job)
    await server.kill()
    upstream.replies["/announce"] = GOOD
    upstream.requests.clear()
    await server.start()
    await eventually(lambda: "retried" in str(upstream.requests), within=120)
    assert bytes([127, 0, 0, 1, 3, 233]) in (await announce(server, torrent="known", peer="after"))[b"peers"]
