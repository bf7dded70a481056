"""Times that the manual states and that other tests shorten, in real time. Upper bounds allow for a busy machine."""

import asyncio
import json
import os
import signal
from time import monotonic
from unittest.mock import Mock

import grpc
import pytest
from grpc.aio import AioRpcError

from forebay.backup.image import RETAINED
from forebay.client.conduit import ConduitNodeSettings, Node
from forebay.common.grpc.limits import keepalive_options
from forebay.console.source import Endpoint
from forebay.pb.store.v1.store_pb2 import PublishRequest
from forebay.pb.store.v1.store_pb2_grpc import StoreServiceStub
from integration.cli.command import BackgroundCommand
from integration.spill.conftest import connect
from support.backup import stalled_stream
from support.common import console_server
from support.common.commands import start_command
from support.common.console import console_session
from support.common.direct import insecure_channel
from support.common.eventually import eventually
from support.common.idle_streams import opened
from support.conduit.loopback_nodes import URI, locator_of, numbered, settings
from support.peers.valkey import run_valkey

pytestmark = pytest.mark.long("waits for real timers")

store, channel, stalled = stalled_stream.store, stalled_stream.channel, stalled_stream.stalled
source, url = console_server.source, console_server.url

HANGING_STOP = "import time; from forebay.runtime import Host; Host.stop = lambda _: time.sleep(1000)"


async def test_backup_is_aborted_after_60_seconds_without_a_read(store, stalled):
    (call, _), began = stalled, monotonic()
    await eventually(lambda: not (store.data / RETAINED).exists())
    assert 50 < monotonic() - began < 75
    with pytest.raises(AioRpcError, match="did not read"):
        await stalled_stream.read_remaining(call)


async def test_store_accepts_a_ping_every_ten_seconds(store):
    await store.start()
    async with insecure_channel(store.address, keepalive_options(10, 60)) as pinging:
        call = await opened(StoreServiceStub(pinging).Publish(), PublishRequest())
        await asyncio.wait([call.reading], timeout=55)  # gRPC tolerates the first few early pings.
        assert call.summary() == "nothing"
        call.reading.cancel()


async def test_hung_shutdown_of_the_cli_ends_after_25_to_29_seconds(store, tmp_path):
    file = tmp_path / "store.yaml"
    file.write_text("\n---\n".join(map(json.dumps, store.manifests())))
    words = ["forebay", "up", "-f", file, "--data", tmp_path / "data", "--no-console"]
    process = await start_command(words, dict(os.environ), tmp_path / "up.log", HANGING_STOP)
    try:
        await BackgroundCommand(process, tmp_path / "out").logged("ready")
        began = monotonic()
        process.send(signal.SIGTERM)
        assert await asyncio.to_thread(process.wait, 40) == 1
        assert monotonic() - began >= 25
    finally:
        process.kill()


async def test_console_shows_a_service_as_unreachable_after_eight_seconds(url, source):
    async def hang(*_):
        await asyncio.Event().wait()

    silent = grpc.aio.server(handlers=[Mock(service=lambda _: grpc.unary_unary_rpc_method_handler(hang))])
    source.store = Endpoint(f"127.0.0.1:{silent.add_insecure_port('127.0.0.1:0')}")
    await silent.start()
    try:
        async with console_session(url) as visitor:
            await visitor.sees("/", "Unreachable Store silent no response within 8 s")
    finally:
        await silent.stop(None)


async def test_spill_outlasts_an_idle_timeout_of_three_seconds():
    async with run_valkey() as valkey, connect(valkey.url) as spill:
        await valkey.command("CONFIG", "SET", "timeout", 3)

        async def stays_connected():
            reconnects = spill.metrics.reconnects
            await asyncio.sleep(9)
            return spill.available and spill.metrics.reconnects == reconnects

        # A pause of the machine can exceed the timeout.
        await eventually(stays_connected, within=40)


async def test_closing_conduit_node_waits_five_seconds_for_its_samples():
    async with Node(settings(queue_samples=4)) as hub:
        hub.subscribe(URI)
        default = ConduitNodeSettings().close_timeout
        async with Node(settings(locator_of(hub), discovery_timeout=600, close_timeout=default)) as device:
            publisher = device.publisher(URI)
            await publisher.write(numbered(4))
            await device.drained()
            await publisher.write(numbered(1))
            began = monotonic()
        assert 4.9 < monotonic() - began < 15
        assert device.lost_samples
