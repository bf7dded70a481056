"""examples/telemetry up to its queue, with a process for each service. The tutorial's test covers the archive."""

import os

import pytest

from forebay.client import Store
from forebay.client.conduitservice import ConduitClient
from forebay.common.errors import ServiceError
from support.common.commands import start_command
from support.common.eventually import eventually
from support.conduit.telemetry import run_fleet, write_with_free_ports
from support.peers.valkey import run_valkey

pytestmark = pytest.mark.slow

KINDS = ("conduitnode", "shovel", "store")
KEY = "a key for the devices"


@pytest.fixture
async def valkey():
    async with run_valkey("--appendfsync", "always") as server:
        yield server


@pytest.fixture
def running():
    """The services' processes by kind."""
    processes = {}
    yield processes
    for process in processes.values():
        process.kill()


async def test_every_confirmed_sample_is_queued_once_across_service_kills(tmp_path, valkey, running):
    async def start(kind):
        argv = ["forebay", "serve", kind, "-f", tmp_path / "telemetry.yaml", "--data", tmp_path / kind]
        argv += ["--redis", valkey.url] if kind == "conduitnode" else []
        running[kind] = await start_command(argv, {"PATH": os.environ["PATH"]}, tmp_path / f"{kind}.log")

    async def stored():
        try:
            async with Store.connect(store_address) as store:
                return (await store.queue("readings")).status.ready
        except ServiceError:
            return 0

    async def moved():
        async with ConduitClient.connect(f"127.0.0.1:{ports['gateway']['grpc']}") as gateway:
            return not (await gateway.subscription("ingest")).samples

    ports = write_with_free_ports(tmp_path / "telemetry.yaml", key=KEY)
    for kind in KINDS:
        await start(kind)
    store_address = f"127.0.0.1:{ports['plant']['grpc']}"
    udp, mqtt = ("127.0.0.1", ports["gateway"]["udp"]), ("127.0.0.1", ports["plant"]["mqtt"])
    async with run_fleet(udp, mqtt, tmp_path, devices=2, rate=1000, key=KEY) as fleet:
        await fleet.until_flowing(stored)
        for kind in KINDS:
            running[kind].kill()
            await start(kind)
            await fleet.until_flowing(stored)
        # The gateway takes samples that Redis never gets, and then both die.
        valkey.freeze()
        passed = fleet.link.forward.passed
        await eventually(lambda: fleet.link.forward.passed > passed + 30)
        await valkey.kill()
        running["conduitnode"].kill()
        await valkey.start()
        await start("conduitnode")
        await fleet.until_flowing(stored)
    await eventually(moved)
    count, bodies = await stored(), []
    async with Store.connect(store_address) as store, store.consume("readings", prefetch=4096) as consumer:
        while len(bodies) < count:
            for delivery in await consumer.read():
                bodies.append(delivery.body)
                delivery.ack()
    fleet.check(bodies)
