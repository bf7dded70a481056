"""A call to the port of another kind of service names the service that answered."""

import asyncio

import pytest

from forebay.client import OutfeedClient, Store, UnimplementedError
from forebay.client.sync import SyncOutfeedClient, SyncStore
from support.common.client_commands import COMMANDS
from support.common.commands import run_command
from support.conduit.server import ConduitServer
from support.router.server import RouterServer

pytestmark = pytest.mark.slow

STREAMS = [
    ("Store", "store", "consume", "orders"),
    ("Store", "store", "exchanges"),
    ("Store", "store", "promote"),
    ("Router", "router", "send", "greeter", "hello"),
    ("ConduitNode", "conduit", "pub", "/a", "sample"),
    ("ConduitNode", "conduit", "sub", "/a"),
]


@pytest.fixture
async def router(tmp_path_factory):
    server = RouterServer(tmp_path_factory.mktemp("router"), "main")
    await server.start()
    yield server
    await server.close()


@pytest.fixture
async def node(tmp_path_factory):
    server = ConduitServer(tmp_path_factory.mktemp("node"), "main")
    await server.start()
    yield server
    await server.close()


async def test_commands_name_the_service_that_answered(router, node):
    for kind, *words in [*COMMANDS.values(), *STREAMS]:
        server = node if kind == "Router" else router
        result = await run_command(["forebay", *words, "--address", server.address], {})
        assert result.status == 1, result
        assert f"the service at this address is a {server.kind}, not a" in result.err, words
        assert f" {kind}: check the address" in result.err, words


async def test_clients_name_the_service_that_answered(router):
    def call_blocking(client, method):
        with client(router.address) as connected:
            getattr(connected, method)()

    for client, blocking, method in ((Store, SyncStore, "queues"), (OutfeedClient, SyncOutfeedClient, "peers")):
        with pytest.raises(UnimplementedError, match="is a Router, not a") as caught:
            async with client.connect(router.address) as connected:
                await getattr(connected, method)()
        assert (caught.value.reason, caught.value.facts["kind"]) == ("WRONG_SERVICE", "Router")
        with pytest.raises(UnimplementedError, match="is a Router, not a"):
            await asyncio.to_thread(call_blocking, blocking, method)
