"""Real replicas, each on a small file system that another file fills completely."""

import os
import shutil
from contextlib import AsyncExitStack, suppress

import pytest

from forebay.msgstore import reserve
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.pb.store.v1.store_pb2_grpc import StoreServiceStub
from support.common.direct import insecure_channel
from support.common.eventually import eventually
from support.common.prerequisites import missing
from support.peers.process import run
from support.store.calls import publish, take
from support.store.pods import StorePods

pytestmark = pytest.mark.slow
MEBIBYTE = 1 << 20


def fill(directory):
    with suppress(OSError), (directory / "foreign").open("ab", buffering=0) as file:
        while True:
            file.write(bytes(MEBIBYTE))
    assert shutil.disk_usage(directory).free == 0


@pytest.fixture(params=["memory", "disk"])
async def pods(tmp_path, request):
    if os.geteuid() != 0:
        missing("needs root, to mount a file system")
    pods = StorePods(tmp_path, mirrors=1, index=request.param, storage={"freeLimit": "64MiB"})
    pods.queue("small", maxPriority=3)
    pods.queue("large")
    async with AsyncExitStack() as stack:
        for server in pods.pods.values():
            server.data.mkdir(exist_ok=True)
            await run("mount", "-t", "tmpfs", "-o", "size=128m", "tmpfs", server.data)
            stack.push_async_callback(run, "umount", server.data)
        stack.push_async_callback(pods.close)
        await pods.start()
        await pods.wait_in_sync()
        yield pods


async def test_all_replicas_restart_and_free_their_space_through_consumption(pods):
    servers = list(pods.pods.values())
    async with insecure_channel(pods.primary.address) as channel:
        for _ in range(4):
            await publish(channel, "small", [bytes(3000)] * 500, priority=2)
            await publish(channel, "large", [bytes(30_000)] * 50)
    for server in servers:
        await eventually(lambda server=server: (server.data / reserve.NAME).stat().st_size == 16 * MEBIBYTE)
    for server in servers:
        await server.kill()
        fill(server.data)
    pods.shorten_lease()
    for server in servers:
        await pods.ensure_running(server)
    await pods.opened()
    await pods.wait_in_sync()

    async with insecure_channel(pods.primary.address) as channel:
        for name, count in (("small", 1999), ("large", 199)):
            while count:
                count -= len(await take(channel, name, min(count, 100)))
        for server in servers:
            await eventually(lambda server=server: shutil.disk_usage(server.data).free > 10 * MEBIBYTE, within=60)
            (server.data / "foreign").unlink()
        assert await publish(channel, "large", [b"new"]) == [pb.OUTCOME_CONFIRMED]
        assert await take(channel, "small") == [bytes(3000)]
        assert await take(channel, "large") == [bytes(30_000), b"new"]
    await pods.wait_in_sync()


@pytest.mark.parametrize("pods", ["memory"], indirect=True)
async def test_a_full_mirror_frees_its_space_and_catches_up(pods):
    [mirror] = pods.mirrors()
    async with insecure_channel(pods.primary.address) as channel:
        for _ in range(8):
            await publish(channel, "small", [bytes(3000)] * 500)
        await eventually(lambda: (mirror.data / reserve.NAME).stat().st_size == 16 * MEBIBYTE)
        missed = []
        while len(pods.members) > 1:  # A checkpoint can free space after the volume was filled.
            assert len(missed) < 200, "the full mirror stays in sync"
            fill(mirror.data)
            assert set(await publish(channel, "small", [b"x" * 3000] * 10)) == {pb.OUTCOME_CONFIRMED}
            missed += [b"x" * 3000] * 10
        for _ in range(8):
            assert len(await take(channel, "small", 500)) == 500
    await pods.wait_in_sync()
    old = pods.holder
    await pods.primary.kill()
    async with insecure_channel((await pods.wait_for_failover(old)).address) as channel:
        assert await take(channel, "small", 200) == missed


@pytest.mark.parametrize("pods", ["memory"], indirect=True)
async def test_a_mirror_that_its_backlog_has_filled_rejoins_after_a_purge(pods):
    [mirror] = pods.mirrors()
    await run("mount", "-o", "remount,size=16m", mirror.data)
    async with insecure_channel(pods.primary.address) as channel:
        for _ in range(16):
            await publish(channel, "large", [bytes(3000)] * 500)
        await eventually(lambda: len(pods.members) == 1)
        await StoreServiceStub(channel).Purge(pb.PurgeRequest(queue="large"))
    await pods.wait_in_sync()
    assert len(pods.members) == 2


@pytest.mark.long("the disk must stay full for ten seconds")
@pytest.mark.parametrize("pods", ["memory"], indirect=True)
async def test_a_full_primary_hands_over_to_a_mirror_with_room(pods):
    old, primary, [mirror] = pods.holder, pods.primary, pods.mirrors()
    await run("mount", "-o", "remount,size=256m", mirror.data)
    async with insecure_channel(primary.address) as channel:
        assert await publish(channel, "large", [b"before"]) == [pb.OUTCOME_CONFIRMED]
    fill(primary.data)
    async with insecure_channel((await pods.wait_for_failover(old)).address) as channel:
        assert await publish(channel, "large", [b"after"]) == [pb.OUTCOME_CONFIRMED]
        assert await take(channel, "large") == [b"before", b"after"]
    (primary.data / "foreign").unlink()
    await pods.wait_in_sync()
    assert pods.primary is mirror
