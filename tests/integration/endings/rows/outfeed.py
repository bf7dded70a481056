"""The Outfeed's senders. Its only peer is down, so it keeps what it has accepted."""

from contextlib import suppress

from forebay.client import NotFoundError, OfferSettings, OutfeedClient
from forebay.client.sync import SyncOutfeedClient
from integration.endings.command_row import CommandRow
from integration.endings.program import Ending
from integration.endings.row import Row
from support.common.ports import free_port
from support.outfeed.articles import compose_article
from support.outfeed.server import OutfeedServer
from support.peers.valkey import run_valkey


def articles(run):
    for item in run.items:
        run.journal.note("sent", item)
        yield compose_article(item.decode()).content


class OutfeedRow(Row):
    async def prepare(self):
        valkey = await self.stack.enter_async_context(run_valkey())
        server = OutfeedServer(self.directory, valkey.url, watch=False)
        server.peer("east", free_port())
        await self.serve(server)

    async def collect(self):
        async with OutfeedClient.connect(self.address) as client:
            for item in self.journal.read("sent"):
                with suppress(NotFoundError):
                    await client.explain_stored(compose_article(item.decode()).message_id.decode())
                    self.journal.note("kept", item)


class Offer(OutfeedRow):
    """An offer runs only while its verdicts are read, so `sys.exit` in that loop leaves the rest to the log."""

    covers = ("outfeed.client.OutfeedClient",)
    may_lose = (Ending.EXIT, Ending.ERROR, Ending.CTRL_C)

    @staticmethod
    async def program(run):
        async with OutfeedClient.connect(run.address) as client:
            async for verdict in client.offer(articles(run), OfferSettings(batch_articles=4, window_bytes=0)):
                if verdict.first == 0:
                    await run.end()


class BlockingOffer(OutfeedRow):
    covers = ("sync.outfeed.SyncOutfeedClient",)
    usual = may_lose = ()

    @staticmethod
    def program(run):
        with SyncOutfeedClient(run.address) as client:
            client.offer(articles(run))
            run.end_blocking()


class OfferCommand(CommandRow, OutfeedRow):
    """Its files remain, whatever interrupts it."""

    covers = ("outfeed offer",)
    endings = (Ending.RETURN, Ending.SERVICE_RESTART)
    usual = ()

    async def arguments(self, run):
        paths = [self.directory / item.decode() for item in run.items]
        for path, content in zip(paths, articles(run), strict=True):
            path.write_bytes(content)
        run.mark("busy")
        return paths


ROWS = [Offer, BlockingOffer, OfferCommand]
ADMINISTRATION = "peers top explain pause resume flush refusals dead-letters replay purge-dead-letters withdraw"
EXEMPT = {"it holds no articles": tuple(f"outfeed {name}" for name in ADMINISTRATION.split())}
