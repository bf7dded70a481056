"""An Outfeed's client."""

from contextlib import aclosing, asynccontextmanager
from itertools import count

from forebay.client import OfferStream, OutfeedClient
from integration.cancellation.matrix import Rows, World, open_calls
from support.common.ports import free_port
from support.outfeed.articles import compose_article
from support.outfeed.server import OutfeedServer

ROWS = Rows()


class OutfeedWorld(World):
    def __init__(self, server, client):
        self.server, self.client = server, client
        self._numbers = count()

    async def state(self):
        return await open_calls(self.server)

    async def bystander(self):
        article = compose_article(f"bystander-{next(self._numbers)}").content
        assert [each.count for each in await self.client.offer([article])] == [1]


@asynccontextmanager
async def world(directory, redis):
    server = OutfeedServer(directory, redis, watch=False)
    server.peer("away", free_port())
    await server.start()
    try:
        async with OutfeedClient.connect(server.address) as client:
            yield OutfeedWorld(server, client)
    finally:
        await server.close()


@ROWS.add(OutfeedClient.offer, OfferStream.__aiter__)
async def offer(world):
    return [each.count async for each in world.client.offer([compose_article(world.name).content])]


@ROWS.add(OutfeedClient.offer, OfferStream.__await__)
async def awaited_offer(world):
    return [each.count for each in await world.client.offer([compose_article(world.name).content])]


@ROWS.add(OutfeedClient.close)
async def own_client(world):
    async with OutfeedClient.connect(world.server.address) as client:
        await client.offer([compose_article(world.name).content])


@ROWS.add(OutfeedClient.watch)
async def watch(world):
    async with aclosing(world.client.watch()) as updates:
        await anext(updates)


ROWS.single("client", OutfeedClient.explain, compose_article("explained").content)
ROWS.single("client", OutfeedClient.explain_stored, "<absent@example.com>")
ROWS.single("client", OutfeedClient.withdraw, "<absent@example.com>")
for call in (
    OutfeedClient.refusals,
    OutfeedClient.peers,
    OutfeedClient.pause,
    OutfeedClient.resume,
    OutfeedClient.flush,
    OutfeedClient.dead_letters,
    OutfeedClient.replay,
    OutfeedClient.purge_dead_letters,
):
    ROWS.single("client", call, "away")
