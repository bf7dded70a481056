"""Follows the promises of docs/guarantees.md to the receiver, through crashes.

Unlike most tests, these shorten no timer: each runs `forebay serve`, and only ports and addresses are configured.
"""

import asyncio
from contextlib import AsyncExitStack
from email.utils import formatdate

import pytest

from forebay.client import AnnouncerClient, OutfeedClient, Store
from forebay.client.conduit import ConduitNodeSettings, Node
from forebay.client.conduitservice import ConduitClient
from forebay.client.router import Dropped, Process
from forebay.pb.outfeed.v1.outfeed_pb2 import OUTCOME_ACCEPTED
from forebay.pb.store.v1.store_pb2 import Message
from support.announcer.announce_requests import announce
from support.announcer.trackers import GOOD, HttpTracker, Reply
from support.common.eventually import eventually
from support.common.harness import ServiceHarness
from support.common.lossy_proxy import HOST, LossyProxy
from support.common.ports import free_port
from support.conduit.readings import consume
from support.peers.recording_peer import RecordingPeer
from support.peers.valkey import run_valkey

pytestmark = pytest.mark.slow

BODIES = [b"%d" % number for number in range(200)]
URI = "/plant/press"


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

    async def publish(count):
        async with Store.connect(server.address) as store, store.publisher("loader", first=1) as publisher:
            await store.declare_queue("jobs")
            await store.bind("amq.topic", "jobs", "jobs")
            await publisher.send(messages[:count])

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


async def test_outfeed_feeds_unreachable_and_paused_peers_although_redis_lost_its_data(service, stack, redis):
    server, peers = service("Outfeed", redis.url, ["nntp"]), {"down": RecordingPeer(), "paused": RecordingPeer()}
    for name, peer in peers.items():
        await peer.start()
        stack.push_async_callback(peer.stop)
        server.add("Peerfeed", name, hosts=[HOST], port=peer.port, pause=name == "paused")
    await peers["down"].stop()
    await server.start()
    ids = [b"<%s@example.com>" % body for body in BODIES]
    headers = f"Path: a\r\nFrom: a@example.com\r\nNewsgroups: misc.test\r\nSubject: a\r\nDate: {formatdate()}\r\n"
    articles = [b"%sMessage-ID: %s\r\n\r\ntext\r\n" % (headers.encode(), each) for each in ids]
    async with OutfeedClient.connect(server.address) as client:
        assert {verdict.outcome async for verdict in client.offer(articles)} == {OUTCOME_ACCEPTED}

    await server.kill()
    await redis.command("FLUSHALL")
    await peers["down"].start()
    server.children["paused"]["pause"] = False
    await server.start()
    await eventually(lambda: all(set(peer.articles) == set(ids) for peer in peers.values()))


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
