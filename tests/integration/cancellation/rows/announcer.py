"""An Announcer's client."""

from contextlib import asynccontextmanager

from forebay.client import AnnouncerClient
from forebay.pb.announcer.v1 import announcer_pb2 as pb
from integration.cancellation.matrix import Rows, World, open_calls
from support.announcer.server import AnnouncerServer

ROWS = Rows()


class AnnouncerWorld(World):
    def __init__(self, server, client):
        self.server, self.client = server, client

    async def state(self):
        return await open_calls(self.server)

    async def bystander(self):
        assert len(await self.client.scrape(bytes(20))) == 1


@asynccontextmanager
async def world(directory, _redis=""):
    server = AnnouncerServer(directory)
    await server.start()
    try:
        async with server.client() as client:
            yield AnnouncerWorld(server, client)
    finally:
        await server.close()


ROWS.single("client", AnnouncerClient.announce, [pb.ClientAnnounce()])
ROWS.single("client", AnnouncerClient.scrape, bytes(20))
ROWS.single("client", AnnouncerClient.forwarders)
ROWS.single("client", AnnouncerClient.enable, "absent")
ROWS.single("client", AnnouncerClient.queue)
ROWS.single("client", AnnouncerClient.swarms)
