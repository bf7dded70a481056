"""Programs with a Router or a conduit node, wrappers of the clients, and checks of manifests."""

import asyncio
import json
import tempfile
from pathlib import Path

from compat.patterns.catalog import pattern
from forebay.api import ManifestError, read_files
from forebay.client import AnnouncerClient, OutfeedClient, Store
from forebay.client.conduit import ConduitNodeSettings, Node
from forebay.client.conduitservice import ConduitClient
from forebay.client.router import Flag, FlowSettings, Process, ProcessSettings, QueueLimits
from forebay.client.sync import SyncOutfeedClient, SyncStore


@pattern("noticed")
async def producer_with_a_timeout_around_drain(site):
    async def hang(thread, message):
        await asyncio.Event().wait()

    settings = ProcessSettings(flow=FlowSettings(block_limit=2), shutdown_timeout=0.1)
    server, client = (Process.connect(site.router, name, settings=settings) for name in ("server", "client"))
    async with server, client:
        await server.thread("billing", hang, queue=QueueLimits(high=10, low=5))
        shop = await client.thread("shop")
        while True:
            shop.send("billing", "charge")
            await asyncio.sleep(0.01)
            try:
                async with asyncio.timeout(10):
                    await shop.drain(until_room=True)
            except TimeoutError:
                return "noticed"


@pattern("price")
async def handler_that_sends_if_it_cannot_reply(site):
    async def quote(thread, message):
        if Flag.REQUEST in message.flags:
            thread.reply(message, "price")
        else:
            thread.send(message.sender, "price")

    async def note(thread, message):
        answers.put_nowait(message.name)

    answers = asyncio.Queue()
    async with Process.connect(site.router, "prices") as process:
        await process.thread("quotes", quote)
        (await process.thread("customer", note)).send("quotes", "ask")
        return await answers.get()


@pattern("127.0.0.1")
async def device_that_listens_on_its_second_address(site):
    for host in "192.0.2.1", "127.0.0.1":  # No machine has the first.
        try:
            async with Node(ConduitNodeSettings(listen=f"udp/{host}:0")):
                return host
        except OSError:
            continue
    return None


@pattern(8)
def wrapper_that_lists_the_methods_of_a_client(site):
    clients = Store, SyncStore, OutfeedClient, SyncOutfeedClient, AnnouncerClient, ConduitClient, Node, Process
    methods = [[name for name in dir(client) if callable(getattr(client, name))] for client in clients]
    return sum(map(bool, methods))


@pattern("refused")
def check_that_finds_a_mistyped_list(site):
    store = {"apiVersion": "forebay.dev/v1alpha1", "kind": "Store", "metadata": {"name": "main"}, "spec": {}}
    with tempfile.TemporaryDirectory() as directory:
        file = Path(directory, "all.yaml")
        file.write_text(json.dumps({"apiVersion": "v1", "kind": "list", "items": [store]}))
        try:
            read_files([file])
        except ManifestError:
            return "refused"
    return "accepted"
