"""The Announcer's senders. Each call returns with its answer, so they buffer nothing."""

from forebay.client import AnnouncerClient
from forebay.client.sync import SyncAnnouncerClient
from forebay.pb.announcer.v1 import announcer_pb2 as pb
from integration.endings.command_row import CommandRow
from integration.endings.program import Ending
from integration.endings.row import Row
from support.announcer.server import AnnouncerServer


def info_hash(item):
    return item.ljust(20)


class AnnouncerRow(Row):
    async def prepare(self):
        await self.serve(AnnouncerServer(self.directory))

    async def collect(self):
        async with self.server.client() as client:
            swarms = await client.scrape(*map(info_hash, self.journal.read("sent")))
        self.journal.note("kept", *(swarm.info_hash.rstrip() for swarm in swarms if swarm.complete))


class Announces(AnnouncerRow):
    covers = ("announcer.AnnouncerClient",)
    may_lose = ()

    @staticmethod
    async def program(run):
        peer = {"peer_id": b"p" * 20, "port": 6881, "left": 0}
        async with AnnouncerClient.connect(run.address) as client:
            await client.announce([pb.ClientAnnounce(info_hash=info_hash(item), **peer) for item in run.items])
            run.journal.note("sent", *run.items)
            await run.end()


class BlockingAnnounces(Announces):
    covers = ("sync.announcer.SyncAnnouncerClient",)
    usual = ()

    @staticmethod
    def program(run):
        peer = {"peer_id": b"p" * 20, "port": 6881, "left": 0}
        with SyncAnnouncerClient(run.address) as client:
            client.announce([pb.ClientAnnounce(info_hash=info_hash(item), **peer) for item in run.items])
            run.journal.note("sent", *run.items)
            run.end_blocking()


class AnnounceCommand(CommandRow, AnnouncerRow):
    covers = ("announcer announce",)
    endings = (Ending.RETURN,)
    count = 1

    async def arguments(self, run):
        self.journal.note("sent", *run.items)
        return [info_hash(run.items[0]).hex(), "--left", 0]


ROWS = [Announces, BlockingAnnounces, AnnounceCommand]
EXEMPT = {"it holds no announces": tuple(f"announcer {name}" for name in ("scrape", "forwarders", "queue", "swarms"))}
