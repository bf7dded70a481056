"""An Announcer on a small volume, with a healthy forwarder, a silent one and one that refuses connections.

A burst is a number of torrents, each with so many clients.
"""

import asyncio
from contextlib import suppress

import aiohttp

from forebay.announcer.frontends.announce_handler import OVERLOAD_INTERVAL
from support.announcer.announce_client import udp_announce
from support.announcer.announce_requests import announce, padded_id
from support.announcer.server import AnnouncerServer
from support.announcer.trackers import V4, HttpTracker, Reply, bencoded_reply
from support.common.eventually import eventually
from support.common.mounts import small_volume
from support.common.ports import free_port
from support.workload.base import Round, Workload

VOLUME = 1 << 20
CONCURRENT_CLIENTS = 30
RETRY_SECONDS = 0.5
"""Replaces a client's announce interval."""


class Upstream(HttpTracker):
    """Has one peer for every torrent, and honors `numwant=0`."""

    failing = None
    """The info hash of a torrent whose announces get an error."""

    def request(self, data, connection):
        request = super().request(data, connection)
        peers = b"" if request.parameters.get("numwant") == "0" else V4
        self.replies["/announce"] = bencoded_reply(interval=1800, complete=1, peers=peers)
        if request.raw_bytes("info_hash") == self.failing:
            self.replies["/announce"] = Reply(status=503)
        return request


class AnnouncerWorkload(Workload):
    bursts = ((1, 2), (100, 2), (3, 40))
    faults = ("stall_upstream", "fill_volume", "idle_clients", "restart_with_upstream_error")
    fixed_plan = (
        Round(100, 2, "kill", 0.2, packing=True),
        Round(1, 2, "restart_with_upstream_error", 0),
        Round(3, 40, "start_without_redis", 0),
        Round(1, 2, "fill_volume", 0),
    )
    lasting = frozenset({"ForwarderUnavailable", "SpillDataLost", "SnapshotFailed"})

    async def start(self):
        self.server = AnnouncerServer(self.directory, self.redis_url)
        self.stack.enter_context(small_volume(self.server.data, VOLUME))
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
        self.udp_torrents = []
        self.slots = asyncio.Semaphore(CONCURRENT_CLIENTS)
        self.stack.push_async_callback(self.server.close)
        await self.server.start()

    async def _announce(self, torrent, client, **fields):
        async def attempt():
            with suppress(aiohttp.ClientError):
                return await announce(self.server, torrent, f"client{client}", port=1000 + client, **fields)

        async with self.slots:
            response = await eventually(attempt, every=RETRY_SECONDS)
        assert b"interval" in response, response
        return response

    async def _announce_udp(self, torrent, event):
        url = self.server.url("udp")
        return await asyncio.to_thread(udp_announce, url, padded_id(torrent), padded_id("udp"), 999, 1, event)

    async def _ask_for_peers(self, torrent, client, **fields):
        response = await self._announce(torrent, client, **fields)
        has_peers = V4 in response[b"peers"]
        assert has_peers or response[b"interval"] <= OVERLOAD_INTERVAL, f"a client was sent away with {response}"
        return has_peers

    async def _join(self, torrent, clients):
        await self._announce(torrent, 0, numwant=0)
        await asyncio.gather(*(self._ask_for_peers(torrent, each, event="started") for each in range(1, clients)))

    def _new_torrent(self, clients):
        torrent = f"torrent{len(self.torrents)}"
        self.torrents[torrent] = clients
        return torrent

    async def burst(self, step):
        torrents = [self._new_torrent(step.size) for _ in range(step.count)]
        await asyncio.gather(*(self._join(torrent, step.size) for torrent in torrents))

    async def check_round(self, step):
        async def return_until_served(torrent):
            # Not `eventually`, which would retry after a wrong response too.
            while not await self._ask_for_peers(torrent, 1):  # noqa: ASYNC110
                await asyncio.sleep(RETRY_SECONDS)

        await asyncio.gather(*map(return_until_served, self.torrents))
        blamed = [each for each in await self.server.degradations() if each.name == "healthy"]
        assert not blamed, blamed

    async def check_end(self):
        clients = [(torrent, client) for torrent, count in self.torrents.items() for client in range(count)]
        await asyncio.gather(*(self._announce(*client, event="stopped") for client in clients))
        for torrent in self.udp_torrents:
            await self._announce_udp(torrent, "stopped")
        async with self.server.client() as client:
            queue = await client.queue()
        assert (queue.peers, queue.dropped_full) == (0, 0), queue
        return f"{len(clients)} clients"

    async def stall_upstream(self):
        """Withhold the responses for longer than a new client waits for them."""
        self.upstream.gate.clear()
        assert not await self._ask_for_peers(self._new_torrent(2), 1, event="started")
        self.upstream.gate.set()

    async def restart_with_upstream_error(self):
        """Let known clients return over HTTP and UDP while the first announce after a restart is retried."""
        torrent = self._new_torrent(2)
        self.udp_torrents.append(torrent)
        await self._join(torrent, 2)
        await self._announce_udp(torrent, "started")
        self.upstream.failing = padded_id(torrent)
        await self.restart()
        for _ in range(2):
            await self._ask_for_peers(torrent, 1)
            response = await self._announce_udp(torrent, "")
            assert response["interval"] <= OVERLOAD_INTERVAL, f"a UDP client was sent away with {response}"
        self.upstream.failing = None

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
