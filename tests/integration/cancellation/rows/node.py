"""An embedded conduit node, and the bridge."""

import asyncio
from contextlib import asynccontextmanager
from unittest.mock import patch

from forebay.client.bridge import Bridge, BridgeSettings, ZenohSettings
from forebay.client.conduit import ConduitNodeSettings, Node, Publisher, Subscription
from integration.cancellation.matrix import Rows, World

ROWS = Rows()


class NodeWorld(World):
    def __init__(self, node, peer):
        self.node, self.peer = node, peer
        self.received = peer.subscribe("/shared")
        self.publisher = node.publisher("/shared")

    async def state(self):
        return set(self.peer.peers)

    async def bystander(self):
        await self.publisher.deliver([b"bystander"])
        while b"bystander" not in (await anext(self.received)).payloads:
            pass
        assert self.node.lost_samples == 0


def settings(*peers, **options):
    # A session that outlasts its node must not just expire.
    addresses = tuple("udp/{}:{}".format(*each.address) for each in peers)
    return ConduitNodeSettings("udp/127.0.0.1:0", peers=addresses, scout_interval=0.1, lease=600, **options)


@asynccontextmanager
async def world(_directory, _redis=""):
    async with Node(settings()) as peer, Node(settings(peer)) as node:
        yield NodeWorld(node, peer)


async def ignore(_event):
    await asyncio.sleep(0)


@ROWS.add(Node.__aenter__, Node.__aexit__, Node.discovered, Node.until, Node.drained, Publisher.write)
async def own_node(world):
    async with Node(settings(world.peer), on_peer=ignore) as node:
        node.subscribe(f"/{world.name}", ignore)
        await node.discovered()
        publisher = node.publisher("/shared")
        await node.until(lambda: publisher.matched)
        await publisher.write([b"17"])
        await node.drained()


@ROWS.add(Node.resource)
async def resource(world):
    (await world.node.resource(f"/{world.name}")).close()


@ROWS.add(Subscription.__anext__)
async def subscription(world):
    subscription = world.node.subscribe("/shared")
    try:
        await world.publisher.write([b"17"])
        await anext(subscription)
    finally:
        subscription.close()


class FakeZenohSession:
    def __init__(self, *_):
        pass

    async def run(self):
        await asyncio.Event().wait()


@ROWS.add(Bridge.run)
async def bridge(world):
    with patch("forebay.client.bridge.bridge.ZenohSession", FakeZenohSession):
        bridge = Bridge(BridgeSettings(), settings(world.peer), ZenohSettings())
    bridge.stop()
    await bridge.run()


ROWS.single("publisher", Publisher.deliver, [b"17"])
