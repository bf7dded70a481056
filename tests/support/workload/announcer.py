"""An Announcer on a small volume, with a healthy forwarder, a silent one and one that refuses connections.

A burst is a number of torrents, each with so many clients.
"""

import asyncio
from contextlib import suppress

import aiohttp

from forebay.announcer.frontends.announce_handler import OVERLOAD_INTERVAL
from support.announcer.announce_requests import announce
from support.announcer.server import AnnouncerServer
from support.announcer.trackers import V4, HttpTracker, bencoded_reply
from support.common.mounts import small_volume
from support.common.ports import free_port
from support.workload.base import Workload

VOLUME = 1 << 20
CONCURRENT_CLIENTS = 30


class Upstream(HttpTracker):
    """Has one peer for every torrent, and honors `numwant=0`."""

    def request(self, data, connection):
        request = super().request(data, connection)
        peers = b"" if request.parameters.get("numwant") == "0" else V4
        self.replies["/announce"] = bencoded_reply(interval=1800, complete=1, peers=peers)
        return request


class AnnouncerWorkload(Workload):
    bursts = ((1, 2), (100, 2), (3, 40))
    faults = ("stall_upstream", "fill_volume", "idle_clients")
    lasting = frozenset({"ForwarderUnavailable", "SpillDataLost", "SnapshotFailed"})

    async def start(self):
        self.server = AnnouncerServer(self.directory, self.redis.url)
        self.stack.enter_context(small_volume(self.server.data, VOLUME))
        self.stack.push_async_callback(self.server.close)
        self.upstream = Upstream()
        silent = HttpTracker()
        for tracker in (self.upstream, silent):
            await tracker.start()
            self.stack.push_async_callback(tracker.stop)
        self.server.forwarder("healthy", self.upstream.url())
        self.server.forwarder("silent", silent.url("/silent"))
        self.server.forwarder("refusing", f"http://127.0.0.1:{free_port()}/announce")
        self.torrents = {}
        """The number of clients of each."""
        self.slots = asyncio.Semaphore(CONCURRENT_CLIENTS)
        await self.server.start()

    async def _announce(self, torrent, client, **fields):
        async with self.slots:
            while True:
                with suppress(aiohttp.ClientError):
                    response = await announce(self.server, torrent, f"client{client}", port=1000 + client, **fields)
                    assert b"interval" in response, response
                    return response
                await asyncio.sleep(0.3)

    async def _ask_for_peers(self, torrent, client, **fields):
        response = await self._announce(torrent, client, **fields)
        has_peers = V4 in response[b"peers"]
        assert has_peers or response[b"interval"] <= OVERLOAD_INTERVAL, f"a client was sent away with {response}"
        return has_peers

    async def _join(self, torrent, clients):
        await self._announce(torrent, 0, numwant=0)
        await asyncio.gather(*(self._ask_for_peers(torrent, each, event="started") for each in range(1, clients)))

    async def burst(self, step):
        torrents = [f"torrent{len(self.torrents) + index}" for index in range(step.count)]
        self.torrents |= dict.fromkeys(torrents, step.size)
        await asyncio.gather(*(self._join(torrent, step.size) for torrent in torrents))

    async def check_round(self, step):
        async def return_until_served(torrent):
            while not await self._ask_for_peers(torrent, 1):  # noqa: ASYNC110 - as a client does, only faster
                await asyncio.sleep(0.3)

        await asyncio.gather(*map(return_until_served, self.torrents))
        blamed = [each for each in await self.server.degradations() if each.name == "healthy"]
        assert not blamed, blamed

    async def check_end(self):
        clients = [(torrent, client) for torrent, count in self.torrents.items() for client in range(count)]
        await asyncio.gather(*(self._announce(*client, event="stopped") for client in clients))
        async with self.server.client() as client:
            queue = await client.queue()
        assert (queue.peers, queue.dropped_full) == (0, 0), queue
        return f"{len(clients)} clients"

    async def stall_upstream(self):
        self.upstream.gate.clear()
        await asyncio.sleep(3)
        self.upstream.gate.set()

    async def fill_volume(self):
        """Restart while another file takes all free space."""
        other = self.server.data / "other"
        with suppress(OSError):
            other.write_bytes(bytes(VOLUME))
        await self.restart()
        other.unlink()

    async def idle_clients(self):
        for _ in range(100):
            _, writer = await asyncio.open_connection("127.0.0.1", self.server.port)
            self.stack.callback(writer.close)
            writer.write(b"GET /announce?info_hash=")
