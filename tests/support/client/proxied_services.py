"""The services that tests reach through a reverse proxy."""

import asyncio
from contextlib import AsyncExitStack
from functools import partial

import pytest

from forebay.common.grpc import heartbeats
from support.conduit.server import ConduitProcess
from support.outfeed.server import OutfeedServer
from support.peers.reverse_proxies import SHORT_HEARTBEAT_SECONDS, run_proxy, with_short_heartbeats
from support.peers.valkey import run_valkey
from support.router.server import RouterProcess
from support.store.server import StoreServer

URI = "/plant/press"


class Services:
    """Starts services with frequent heartbeats, and proxies in front of them."""

    def __init__(self, directory, stack):
        self.enter = stack.enter_async_context
        self._directory = directory
        self._stack = stack

    async def store(self, *, short_heartbeats=True):
        server = StoreServer(self._place("store"))
        server.queue("jobs")
        return await self._start(server, short_heartbeats=short_heartbeats)

    async def outfeed(self):
        valkey = await self.enter(run_valkey())
        return await self._start(OutfeedServer(self._place("outfeed"), valkey.url, watch=False))

    async def conduit(self):
        valkey = await self.enter(run_valkey())
        return await self._start(ConduitProcess(self._place("conduit"), "press", valkey.url))

    async def router(self):
        return await self._start(RouterProcess(self._place("router"), "hub"))

    async def proxy(self, name, server, **options):
        return await self.enter(run_proxy(name, server.directory, server.address, **options))

    def background(self, coroutine):
        task = asyncio.create_task(coroutine)
        self._stack.callback(task.cancel)
        return task

    def _place(self, name):
        (self._directory / name).mkdir()
        return self._directory / name

    async def _start(self, server, *, short_heartbeats=True):
        if short_heartbeats:
            factory = partial(with_short_heartbeats, server.factory())
            server.factory = lambda: factory
        self._stack.push_async_callback(server.close)
        await server.start()
        return server


@pytest.fixture
async def services(tmp_path, monkeypatch):
    monkeypatch.setattr(heartbeats, "HEARTBEAT_SECONDS", SHORT_HEARTBEAT_SECONDS)
    async with AsyncExitStack() as stack:
        yield Services(tmp_path, stack)


async def collect(stream, items):
    async for each in stream:
        items.append(each)
