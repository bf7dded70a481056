"""Pages of real services: a failover, router links, conduit sessions and a shovel's dead letters."""

import asyncio
import re
from contextlib import AsyncExitStack, nullcontext

import pytest
from yarl import URL

from forebay.client import Store
from forebay.client.router import FlowSettings, Process, ProcessSettings, QueueLimits
from forebay.common.network.address import Address
from forebay.console import watcher
from forebay.console.kinds import conduit
from forebay.console.server import ConsoleServer
from forebay.console.source import Endpoint, Pod, Ref, Resource
from integration.shovel.conftest import DEAD_LETTER, ShovelDeployment, messages, publish, until_depth
from support.common.console import console_session
from support.common.harness import NAMESPACE
from support.common.ports import free_port
from support.conduit.server import ConduitServer
from support.peers.valkey import run_valkey
from support.router.server import RouterServer
from support.router.threads import Inbox
from support.store.pods import StorePods

pytestmark = pytest.mark.slow


class FakeSource:
    """Lists the servers that a test has started, in place of a cluster or `forebay up`."""

    title = "test"
    interval = 0.1

    def __init__(self):
        self.servers = {}
        self.pods = ()
        self.spec = {}

    def add(self, name, server):
        self.servers[Ref(server.kind, NAMESPACE, name)] = server

    async def resources(self):
        return [Resource(ref, self.spec, pods=self.pods) for ref in self.servers]

    def connect(self, service):
        return nullcontext(Endpoint(self.servers[service].address))

    def diagnose(self, service):
        return "Restart it."


@pytest.fixture
async def deployment(tmp_path):
    async with AsyncExitStack() as stack:
        yield ShovelDeployment(tmp_path, stack)


@pytest.fixture
def source():
    return FakeSource()


@pytest.fixture
async def console(deployment, source, monkeypatch):
    monkeypatch.setattr(watcher, "POLL_SECONDS", 0.2)
    server = ConsoleServer(Address("127.0.0.1", 0), lambda: source)
    async with server, console_session(await server.start()) as visitor:
        yield visitor


def page(kind, name):
    return f"/r/{kind}/{NAMESPACE}/{name}"


async def test_a_store_is_shown_and_usable_after_a_failover(deployment, source, console):
    pods = StorePods(deployment.directory(), mirrors=1, storage={"freeLimit": "64MiB"})
    pods.queue("orders")
    deployment.stack.push_async_callback(pods.close)
    await pods.start()
    await pods.wait_in_sync()
    first, [second] = pods.holder, set(pods.names) - {pods.holder}
    source.pods = [Pod(name, "Running", True, 0) for name in pods.names]
    source.add("main", pods.primary)
    store, queue = page("Store", "main"), page("StoreQueue", "orders")
    await console.sees(store, f"{first} primary in sync", f"{second} mirror in sync")
    assert (await console.submit(f"{queue}/publish", address="orders", body="before"))[0] == 200

    await pods.primary.kill()
    await console.sees(store, "unreachable", "Restart it.")
    source.add("main", await pods.wait_for_failover(first))
    await console.sees(store, f"{second} primary in sync", f"{first} mirror not in sync", "MirrorsMissing")
    assert (await console.submit(f"{queue}/publish", address="orders", body="after"))[0] == 200
    await console.sees(f"{queue}/browse", "before", "after")


async def test_a_router_link_shows_its_other_end_and_its_failure(deployment, source, console):
    west = await deployment.run("", RouterServer(deployment.directory(), "west", domain="west"))
    east = RouterServer(deployment.directory(), "east", domain="east")
    east.link("to-west", "west", west.address)
    source.add("east", await deployment.run("", east))
    source.add("west", west)
    await console.sees(page("RouterLink", "to-west"), "to-west up", "Remote domain west", "Remote router west")
    await console.sees(page("Router", "east"), "Routes 1", "Neighbors 1")
    await west.stop()
    await console.sees(page("RouterLink", "to-west"), "to-west down", "LinkDown", "Check that the other router")
    await console.sees(page("Router", "east"), "east degraded", "LinkDown RouterLink to-west")
    await console.sees("/", "LinkDown RouterLink to-west", "Unreachable Router west")


async def test_a_conduit_node_lists_its_sessions_and_the_declarations_of_its_peers(deployment, source, console):
    press = await deployment.run("", ConduitServer(deployment.directory(), "press"))
    oven = await deployment.run("", ConduitServer(deployment.directory(), "oven", peers=[press.locator]))
    source.add("press", press)
    source.add("oven", oven)
    # Nothing has been acknowledged yet, so the round trip is unknown.
    await console.sees(page("ConduitNode", "press"), "Sessions 1", "UTC – 0")
    async with oven.client() as client, client.attach("test") as attachment:
        await attachment.publisher("/plant/oven/temp")
        peer = (await client.node()).peer_id.hex()
        await console.sees(page("ConduitNode", "press"), "Sessions 1", f"{oven.udp_port} {peer}", "/plant/oven/temp")
    await console.sees("/", "No problems")
    await oven.stop()
    await console.sees(page("ConduitNode", "press"), "No peer is connected.")


async def test_a_conduit_node_that_started_without_redis_is_not_unreachable(deployment, source, console):
    redis = f"redis://127.0.0.1:{free_port()}"
    source.spec = {"spillRef": {"name": "spill"}}
    source.add("press", await deployment.run("", ConduitServer(deployment.directory(), "press", redis)))
    await console.sees(page("ConduitNode", "press"), "No peer is connected.", "Check that Redis is running")
    assert "Unreachable" not in await console.sees("/", "SpillUnavailable")


async def test_the_page_of_a_spill_names_its_largest_backlog(deployment, source, console, monkeypatch):
    async with run_valkey() as valkey:
        press = await deployment.run("", ConduitServer(deployment.directory(), "press", valkey.url))
        async with press.client() as client, client.attach("test") as attachment:
            await client.create_subscription("billing", "/meters/**")
            await (await attachment.publisher("/meters/one")).deliver([bytes(1000)], durable=True)
        node = Ref("ConduitNode", NAMESPACE, "press")

        async def resources():
            return [Resource(node, {"spillRef": {"name": "main"}}), Resource(node.sibling("Spill", "main"), {})]

        monkeypatch.setattr(source, "resources", resources)
        source.add("press", press)
        await console.sees(page("Spill", "main"), "Largest backlogs", "subscription billing press ConduitNode")


async def test_full_subscription_is_counted_and_named_to_a_publisher(deployment, source, console, monkeypatch):
    monkeypatch.setattr(conduit, "PUBLISH_SECONDS", 1.0)
    async with run_valkey() as valkey:
        press = await deployment.run("", ConduitServer(deployment.directory(), "press", valkey.url))
        async with press.client() as client, client.attach("test") as attachment:
            await client.create_subscription("billing", "/meters/**", max_samples=2)
            await (await attachment.publisher("/meters/one")).deliver([b"a", b"b"], durable=True)
        source.add("press", press)
        node = page("ConduitNode", "press")
        await console.sees(node, "In Redis 2")
        status, text = await console.submit(f"{node}/publish", uri="/meters/one", body="c")
        assert (status, "subscription billing: " in text) == (400, True), text
        assert "`" not in await console.sees("/problems", "SubscriptionBlocked", "see the table Subscriptions")


async def test_stalled_thread_is_marked_in_its_row(deployment, source, console):
    async def keep_sending(thread):
        while True:
            thread.send("frozen", "news")
            await thread.drain()
            await asyncio.sleep(0.01)

    router = await deployment.run("", RouterServer(deployment.directory(), "east"))
    source.add("east", router)
    flow = FlowSettings(block_limit=0.2)
    settings = ProcessSettings(queue=QueueLimits(high=2, low=1), flow=flow, shutdown_timeout=0.1)
    async with Process.connect(router.address, "one", settings=settings) as process:
        await process.thread("frozen", Inbox(stalled=True))
        hub = await process.thread("hub")
        sending = asyncio.create_task(keep_sending(hub))
        text = await console.sees(page("Router", "east"), "stalled since", "see the table Alarms")
        sending.cancel()
    assert re.findall(r"(\w+)@local [^@]*? UTC stalled since", text) == ["frozen"]


async def test_consumer_links_to_its_connection(deployment, source, console):
    server = await deployment.store("main", {"orders": {}})
    source.add("main", server)
    async with Store.connect(server.address) as store, store.consume("orders"):
        await console.sees(page("StoreQueue", "orders"), "Consumers 1")
        async with console.session.get(page("StoreQueue", "orders")) as response:
            link = re.search(r'href="([^"]*)#table-connections"', await response.text())[1]
        [consumer] = (await store.queue("orders")).consumers
        assert "Nothing matches" not in await console.sees(URL(link, encoded=True), f"{consumer.connection} gRPC")


async def test_the_dead_letters_of_a_shovel_are_replayed_through_it(deployment, source, console):
    branch = await deployment.store("source", {"in": {"bindings": ["in.#"]}, "dead": {}})
    office = await deployment.store("target", {})
    source.add("source", branch)
    source.add("mover", await deployment.shovel(destination={"store": {"name": "target"}}, deadLetter=DEAD_LETTER))
    await publish(branch, [b"sale"], "in.north", headers={"k": "v"})
    await console.sees(page("Shovel", "mover"), "MessagesDeadLettered", "Total dead-lettered 1")
    office.queue("out", bindings=["in.#"])
    await office.applied()
    await console.sees(page("StoreQueue", "dead"), "Replay")
    assert "Replayed: 1." in (await console.submit(f"{page('StoreQueue', 'dead')}/replay?count=", expected="1"))[1]
    [moved] = await messages(office, "out", 1)
    assert (moved.address, moved.body, dict(moved.headers)) == ("in.north", b"sale", {"k": "v", "x-shovel-hops": "1"})
    await until_depth(branch, "dead", 0)
