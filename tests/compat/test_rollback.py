"""The ways back to an older release that the manual describes, with that release's own code."""

import asyncio
import json
import subprocess
import sys

import pytest

from compat.record_packing_hints import ENTRIES
from compat.released_code import older_release
from forebay.client.conduitservice import ServiceError
from forebay.runtime.errors import UnimplementedError
from forebay_spark.compaction.spill_location import SpillLocation
from integration.conduit.service.waiting import wait_for_recovery
from integration.outfeed_service.waiting import ids
from support.common.environment import CHECKOUT, FOREBAY
from support.common.eventually import eventually
from support.common.releases import LAST_RELEASE
from support.conduit.readings import consume, pack_node, readings
from support.conduit.server import ConduitProcess
from support.outfeed.corpus import synthetic
from support.outfeed.packed_backlog import COUNT, pack_backlog
from support.outfeed.server import OutfeedServer
from support.peers.recording_peer import RecordingPeer
from support.peers.valkey import run_valkey

pytestmark = pytest.mark.slow

URI = "/plant/press"
JOB = """
import sys
from forebay_spark.compaction import compaction, owners, rewriter, spill_location
code, uid, url = sys.argv[1:]
assert owners.__file__.startswith(code)
location = spill_location.SpillLocation("conduitnode", uid, url)
task = rewriter.CompactionTask(location, compaction.CompactionLimits(max_bytes=1), 10_000_000)
assert not any(stats.failed for stats in owners.compact_owners(task, owners.seal_owners(task)))
"""
READER = """
import asyncio, sys
from forebay import spill
code, url = sys.argv[1:]
assert spill.__file__.startswith(code)
async def main():
    client = spill.Spill(spill.SpillSettings(url), "conduitnode", "new", "press")
    await client.ready()
    [predecessor] = await client.predecessors()
    await predecessor.ready()
    spool = predecessor.spool("noise")
    await spool.load()
    await spool.promote(0)
    print(*(entry.data.hex() for entry in await spool.read(100)))
    await client.close()
asyncio.run(main())
"""


@pytest.fixture
async def valkey():
    async with run_valkey() as server:
        yield server


@pytest.fixture
async def node(tmp_path, valkey):
    node = ConduitProcess(tmp_path, "press", valkey.url)
    await node.start()
    yield node
    await node.close()


@pytest.fixture
def start_release(code_of, monkeypatch):
    """Return a function that starts a service with a release's code, which later commands use too."""

    async def start(service, release):
        code = code_of(release)
        monkeypatch.setenv("PYTHONPATH", f"{code / 'services'}:{code / 'spark'}")
        with monkeypatch.context() as patch:
            patch.setattr(service, "_command", True)
            await service.start()
        return code

    return start


async def run(*command):
    await asyncio.to_thread(subprocess.run, command, check=True)


async def publish(client, samples):
    async with client.attach("test") as attachment:
        await (await attachment.publisher(URI)).deliver(samples, durable=True)


async def test_packed_subscription_outlasts_a_rollback_to_the_last_release_and_an_upgrade(node, valkey, start_release):
    async with node.client() as client:
        await wait_for_recovery(client)
        for name in ("first", "second"):
            await client.create_subscription(name, URI, max_stored_bytes=1 << 20)
        await publish(client, readings(300))
        assert not (await pack_node(node, valkey.url)).skipped
    await node.stop()

    await start_release(node, LAST_RELEASE)
    async with node.client() as client:
        await wait_for_recovery(client)
        await publish(client, readings(5, 300))
        assert await consume(client, 305, "first") == readings(305)
    await node.stop()

    await node.start()
    async with node.client() as client:
        await wait_for_recovery(client)
        assert await consume(client, 305, "second") == readings(305)


@pytest.mark.parametrize("is_killed", [False, True])
@older_release
async def test_release_0_7_refuses_only_packed_or_limited_subscriptions(node, valkey, start_release, is_killed):
    async with node.client() as client:
        await wait_for_recovery(client)
        await client.create_subscription("packed", URI)
        await client.create_subscription("consumed", URI)
        await publish(client, readings(300))
        await pack_node(node, valkey.url)
        assert await consume(client, 300, "consumed") == readings(300)
        await client.create_subscription("plain", URI)
        await client.create_subscription("limited", URI, max_stored_bytes=1 << 20)
        await publish(client, readings(5, 300))
    await (node.kill() if is_killed else node.stop())

    code = await start_release(node, "0.7.0")
    async with node.client() as client:
        await wait_for_recovery(client)
        for name in ("plain", "consumed"):
            assert await consume(client, 5, name) == readings(5, 300)
        for name in ("packed", "limited"):
            with pytest.raises(ServiceError, match="run the release that wrote it"):
                async with client.consume(name, timeout=0):
                    pass
        assert is_killed or "version 1.1" in (await client.subscription("packed")).problem
        with pytest.raises(UnimplementedError, match="ignored max_stored_bytes"):
            await client.create_subscription("plain", URI, max_stored_bytes=1 << 20)
    await node.stop()

    await node.start()
    async with node.client() as client:
        await wait_for_recovery(client)
        assert await consume(client, 5, "limited") == readings(5, 300)
        await run(sys.executable, "-c", JOB, code, node.uids["ConduitNode/press"], valkey.url)
        assert await consume(client, 305, "packed") == readings(305)


@older_release
async def test_the_job_does_not_pack_for_a_node_that_has_returned_to_release_0_7(node, valkey, start_release):
    async with node.client() as client:
        await wait_for_recovery(client)
        await client.create_subscription("archive", URI)
    await node.stop()
    await start_release(node, "0.7.0")
    async with node.client() as client:
        await wait_for_recovery(client)
        await publish(client, readings(300))
        assert (await pack_node(node, valkey.url)).skipped == {"no-running-service": 300}
        assert await consume(client, 300) == readings(300)


@pytest.fixture
async def packing_hints(valkey):
    for command in json.loads((CHECKOUT / "tests/data/packing-hints-v1.json").read_text())["commands"]:
        await valkey.command(*(each.encode("latin-1") for each in command))


@pytest.mark.usefixtures("packing_hints")
async def test_recorded_hints_for_packing_are_read(valkey):
    with SpillLocation("conduitnode", "new", valkey.url).connect() as compactor:
        assert compactor.adopted_uids() == ["old"]
        assert [each.incompressible for each in compactor.with_uid("old").metadata("noise").segments()] == [True]


@older_release
@pytest.mark.usefixtures("packing_hints")
async def test_release_0_7_ignores_the_hints_for_packing(code_of, valkey, monkeypatch):
    code = code_of("0.7.0")
    monkeypatch.setenv("PYTHONPATH", f"{code / 'services'}:{code / 'spark'}")
    await run(sys.executable, "-c", JOB, code, "old", valkey.url)
    output = await asyncio.to_thread(subprocess.check_output, [sys.executable, "-c", READER, code, valkey.url])
    assert " ".join(each.hex() for each in ENTRIES) in output.decode().splitlines()


@older_release
async def test_release_0_6_delivers_an_outfeeds_packed_backlog_after_a_purge(tmp_path, valkey, start_release):
    outfeed, peer = OutfeedServer(tmp_path, valkey.url, command=True), RecordingPeer()
    await peer.start()
    try:
        await pack_backlog(outfeed, peer, valkey)
        await outfeed.stop()
        await run(FOREBAY, "spill", "purge", "outfeed", outfeed.uids[f"Outfeed/{outfeed.name}"], "--url", valkey.url)
        await peer.start()
        await start_release(outfeed, "0.6.0")
        await eventually(lambda: len(peer.articles) == COUNT)
        assert (peer.articles.keys(), peer.repeats) == (set(ids(synthetic(COUNT, 100))), [])
    finally:
        await outfeed.close()
        await peer.stop()
