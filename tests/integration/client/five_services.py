"""Each of the five services, with an application that keeps using it through the Python client."""

import asyncio
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from itertools import count

from forebay.client import AnnouncerClient, OutfeedClient, ServiceError, Store
from forebay.client.conduitservice import ConduitClient
from forebay.client.router import Process
from forebay.common.errors import ForebayError
from support.announcer.server import AnnouncerServer
from support.common.eventually import eventually
from support.conduit.server import ConduitProcess
from support.outfeed.articles import compose_article
from support.outfeed.server import OutfeedServer
from support.peers.valkey import run_valkey
from support.router.server import SETTINGS, RouterProcess
from support.store.server import StoreServer


@asynccontextmanager
async def use_store(address):
    async def exchange():
        assert (await store.request("jobs", b"ping", exchange="", timeout=120)).body == b"pong"

    async with Store.connect(address) as store, store.worker("jobs", lambda job: job.reply(b"pong")):
        yield exchange


@asynccontextmanager
async def use_outfeed(address):
    articles, numbers = asyncio.Queue(), count()

    async def supply():
        while article := await articles.get():
            yield article

    async def exchange():
        articles.put_nowait(compose_article(f"number-{next(numbers)}").content)
        assert (await anext(verdicts)).count == 1

    async with OutfeedClient.connect(address) as client:
        verdicts = aiter(client.offer(supply()))
        yield exchange
        articles.put_nowait(None)
        assert [each async for each in verdicts] == []


@asynccontextmanager
async def use_announcer(address):
    async def scrapes():
        with suppress(ServiceError):  # Single calls are not retried.
            return await client.scrape(bytes(20))

    async with AnnouncerClient.connect(address) as client:
        yield lambda: eventually(scrapes)


@asynccontextmanager
async def use_router(address):
    async def echo(thread, message):
        thread.reply(message, "echo", message.body)

    async def is_answered():
        with suppress(ForebayError, TimeoutError):  # The other process may not have returned yet.
            return (await caller.request("echo", "ping", b"hello", timeout=5)).body == b"hello"

    one, two = (Process.connect(address, name, settings=SETTINGS) for name in ("one", "two"))
    async with one, two:
        await one.thread("echo", echo)
        caller = await two.thread("caller")
        yield lambda: eventually(is_answered)


@asynccontextmanager
async def use_conduit(address):
    async def answer(query):
        return []

    async def exchange():
        await publisher.publish([b"sample"])
        assert (await anext(samples)).samples == [b"sample"]

    async with ConduitClient.connect(address) as client, client.attach("test") as attachment:
        await attachment.answer("/state", answer)
        samples = aiter(await attachment.subscribe("/plant"))
        publisher = await attachment.publisher("/plant")
        yield exchange


APPLICATIONS = {
    "store": use_store,
    "outfeed": use_outfeed,
    "announcer": use_announcer,
    "router": use_router,
    "conduit": use_conduit,
}
"""Each takes an address, and yields a function that passes one message through the service."""


@asynccontextmanager
async def run_service(name, directory):
    async with AsyncExitStack() as stack:
        if name == "store":
            server = StoreServer(directory)
            server.queue("jobs")
        elif name == "outfeed":
            valkey = await stack.enter_async_context(run_valkey())
            server = OutfeedServer(directory, valkey.url, watch=False)
        elif name == "announcer":
            server = AnnouncerServer(directory)
        else:
            server = {"router": RouterProcess, "conduit": ConduitProcess}[name](directory, "main")
        stack.push_async_callback(server.close)
        await server.start()
        yield server
