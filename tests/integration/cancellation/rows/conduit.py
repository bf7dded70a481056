"""The client of a ConduitNode."""

import asyncio
from contextlib import aclosing, asynccontextmanager, suppress

from forebay.client import ServiceError
from forebay.client.conduitservice import Attachment, ConduitClient, Consumer, Publisher, QueryResponder, Subscription
from integration.cancellation.matrix import Rows, World, open_calls
from support.conduit.server import ConduitProcess

ROWS = Rows()


class ConduitWorld(World):
    def __init__(self, server, client, attachment):
        self.server, self.client, self.attachment = server, client, attachment

    async def state(self):
        node = await self.client.node()
        declared = [(each.kind, each.uri) async for each in self.client.declarations() if each.uri != "/changing"]
        return node.clients, node.publishers, node.subscribers, declared, await open_calls(self.server)

    async def bystander(self):
        published, attempts = await asyncio.gather(
            self.publisher.publish([b"bystander"]), self.publisher.deliver([b"beside"])
        )
        assert (published.accepted, attempts) == (1, 1)
        while b"bystander" not in (await anext(self.subscription)).samples:
            pass
        assert (self.attachment.attachments, self.subscription.missed) == (1, 0)


@asynccontextmanager
async def world(directory, redis=""):
    server = ConduitProcess(directory, "main", redis)
    await server.start()
    try:
        async with server.client() as client, client.attach("shared") as attachment:
            shared = ConduitWorld(server, client, attachment)
            shared.subscription = await attachment.subscribe("/shared")
            shared.publisher = await attachment.publisher("/shared")
            if redis:
                await client.create_subscription("kept", "/kept")
                shared.kept = await attachment.publisher("/kept")
            yield shared
    finally:
        await server.close()


@asynccontextmanager
async def closing(opening):
    opened = await opening
    try:
        yield opened
    finally:
        await opened.close()


async def answer(query):
    return [(query.uri, b"17")]


@ROWS.add(ConduitClient.close, Attachment.__aenter__, Attachment.__aexit__)
async def own_client(world):
    async with world.server.client() as client, client.attach("own") as attachment:
        await attachment.subscribe(f"/{world.name}")
        await attachment.publisher(f"/{world.name}")


@ROWS.add(Attachment.__aenter__, Attachment.__aexit__)
async def own_attachment(world):
    async with world.client.attach("own") as attachment:
        subscription = await attachment.subscribe(f"/{world.name}")
        await attachment.answer(f"/{world.name}", answer)
        await (await attachment.publisher(f"/{world.name}", merge=True)).send([b"17"])
        await anext(subscription)


@ROWS.add(Attachment.subscribe, Subscription.__anext__, Subscription.close)
async def subscription(world):
    async with closing(world.attachment.subscribe("/shared")) as subscription:
        await world.publisher.send([b"17"])
        await anext(subscription)


@ROWS.add(Attachment.publisher, Publisher.send, Publisher.drained, Publisher.close)
async def publisher(world):
    async with closing(world.attachment.publisher("/shared")) as publisher:
        await publisher.send([b"17"])
        await publisher.drained()


@ROWS.add(Publisher.publish)
async def merging_publisher(world):
    async with closing(world.attachment.publisher("/shared", merge=True)) as publisher:
        await publisher.publish([b"17"])


@ROWS.add(Attachment.answer, QueryResponder.close)
async def responder(world):
    await (await world.attachment.answer(f"/{world.name}", answer)).close()


@ROWS.add(Attachment.token, Attachment.undeclare)
async def token(world):
    await world.attachment.undeclare(await world.attachment.token(f"/{world.name}"))


@ROWS.add(Attachment.resource)
async def resource(world):
    await world.attachment.undeclare((await world.attachment.resource(f"/{world.name}")).declaration)


@ROWS.add(Attachment.selection, Attachment.binding)
async def selection(world):
    selection = await world.attachment.selection(f"/{world.name}/*")
    try:
        await world.attachment.undeclare((await world.attachment.binding(selection.rid)).declaration)
    finally:
        await world.attachment.undeclare(selection.declaration)


@ROWS.add(Attachment.events)
async def events(world):
    with suppress(TimeoutError):
        async with asyncio.timeout(0):
            await anext(world.attachment.events())


@ROWS.add(ConduitClient.watch_peers)
async def watch_peers(world):
    async with aclosing(world.client.watch_peers()) as peers:
        await anext(peers)


@ROWS.add(ConduitClient.create_subscription, ConduitClient.delete_subscription)
async def durable_subscription(world):
    # The node finishes a cancelled change, and may refuse another until then.
    with suppress(ServiceError):
        await world.client.create_subscription("changing", "/changing")
        await world.client.delete_subscription("changing")


@ROWS.add(Consumer.__aenter__, Consumer.__aexit__, Consumer.__anext__, Consumer.read, Consumer.ack, Consumer.flush)
async def consumer(world):
    while (await world.client.subscription("kept")).consumed:  # The node may not have seen the last one end.
        pass
    await world.kept.publish([b"17"])
    async with world.client.consume("kept") as consumer:
        first = await anext(consumer)
        await world.kept.publish([b"18"])
        last = (await consumer.read())[-1]
        await consumer.ack(first, 0)
        await consumer.ack(first)
        await consumer.flush()
        await consumer.ack(last)


ROWS.single("publisher", Publisher.deliver, [b"17"])
ROWS.single("publisher", Publisher.publish, [b"17"])
ROWS.single("publisher", Publisher.matched)
ROWS.single("publisher", Publisher.obstacle)
ROWS.single("subscription", Subscription.pull)
ROWS.single("client", ConduitClient.node)
ROWS.single("client", ConduitClient.declarations)
ROWS.single("client", ConduitClient.query, "/state")
ROWS.single("client", ConduitClient.close_session, peer_id=b"absent")
ROWS.single("client", ConduitClient.subscription, "kept")
ROWS.single("client", ConduitClient.subscriptions)
