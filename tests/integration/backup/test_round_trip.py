"""Backups of running services, restored and started under new UIDs."""

import asyncio
import signal
from io import BytesIO
from itertools import count

import pytest

from forebay.backup.reader import ArchiveReader
from forebay.backup.restore import restore
from forebay.pb.store.v1.store_pb2 import OUTCOME_CONFIRMED
from support.backup.round_trip import clone, take_all
from support.common.commands import run_command
from support.common.direct import insecure_channel
from support.common.environment import FOREBAY
from support.common.eventually import eventually
from support.common.ports import free_port
from support.outfeed.corpus import synthetic
from support.peers.valkey import run_valkey
from support.store.calls import numbered, publish, take
from support.store.pods import StorePods

pytestmark = pytest.mark.slow


async def forebay(*words, stdin=b""):
    return await run_command(["forebay", *words], {}, stdin)


@pytest.mark.parametrize("index", ["memory", "disk"])
async def test_backup_of_store_under_traffic_restores_a_consistent_snapshot(make_store, index):
    source, target = make_store(index=index), make_store(index=index)
    for server in (source, target):
        server.queue("kept", bindings=["orders"], maxPriority=2)
        server.queue("busy", bindings=["orders"])
    await source.start()
    sent, consumed, stop = [], [], asyncio.Event()

    async def traffic():
        async with insecure_channel(source.address) as channel:
            while not stop.is_set():
                # Small bodies are embedded in the queue index; large ones go to message files.
                bodies = [body * (1 + number % 2 * 1000) for number, body in enumerate(numbered(20, len(sent)))]
                assert set(await publish(channel, "orders", bodies)) == {OUTCOME_CONFIRMED}
                sent.extend(bodies)
                consumed.extend(await take(channel, "busy", 10))

    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(traffic())
        confirmed = await eventually(lambda: len(sent) >= 1000 and len(sent))
        await clone(source, target)
        stop.set()
    await target.start()
    assert await target.degradations() == []
    kept, busy = await take_all(target, "kept"), await take_all(target, "busy")
    assert kept == sent[: max(confirmed, len(kept))]
    assert set(sent[:confirmed]) <= {*busy, *consumed}
    assert consumed[0] not in busy


async def test_an_outfeed_under_traffic_is_restored_with_an_empty_redis(make_outfeed, redis, peer):
    source = make_outfeed(redis)
    source.peer("west", free_port())
    await source.start()
    sent, stop = [], asyncio.Event()

    async def traffic():
        for first in count(0, 20):
            if stop.is_set():
                return
            articles = list(synthetic(20, 5000, first))
            assert len((await source.offer(articles)).confirmed) == len(articles)
            sent.extend(articles)

    async with run_valkey() as empty:
        target = make_outfeed(empty)
        target.peer("west", peer.port)
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(traffic())
            confirmed = await eventually(lambda: len(sent) >= 1500 and len(sent))
            await clone(source, target)
            stop.set()
        await target.start()
        # Whatever the history calls a duplicate must come from the backup, or the peer would miss it.
        assert len((await target.offer(sent)).duplicates) >= confirmed
        await eventually(lambda: len(peer.articles) == len(sent))
    assert peer.articles == {article.message_id: article.wire for article in sent}


async def test_a_detached_peer_is_restored(make_outfeed, redis, peer):
    source, target = make_outfeed(redis), make_outfeed(redis)
    source.peer("west", free_port())
    target.peer("west", peer.port)
    await source.start()
    offered = await source.offer(synthetic(50, 500))
    await source.stop()
    source.children.clear()
    await source.start()
    await clone(source, target)
    await source.stop()
    await target.start()
    await eventually(lambda: len(peer.articles) == 50)
    assert set(peer.articles) == set(offered.confirmed)


async def test_redis_entries_newer_than_the_backup_do_not_displace_new_articles(make_outfeed, redis, peer):
    source, target = make_outfeed(redis), make_outfeed(redis)
    target.uids = source.uids
    for server in (source, target):
        server.peer("west", peer.port)
    await peer.stop()
    await source.start()
    before = await source.offer(synthetic(50, 500))
    await clone(source, target)
    # After a restart the source uses the sequence numbers that the restored service will use, too.
    await source.stop()
    await source.start()
    await source.offer(synthetic(50, 500, 100))
    await source.stop()
    await target.start()
    after = await target.offer(synthetic(50, 500, 200))
    await target.stop()
    await peer.start()
    await target.start()
    await eventually(lambda: len(peer.articles) == 100)
    assert set(peer.articles) == {*before.confirmed, *after.confirmed}


async def test_the_commands_restore_a_detached_queue_under_another_name(make_store, tmp_path):
    source, target, file = make_store(), make_store(command=True), tmp_path / "main.tar"
    source.queue("orders")
    target.name = "copy"
    target.queue("orders", storeRef={"name": "copy"})
    await source.start()
    async with insecure_channel(source.address) as channel:
        await publish(channel, "orders", numbered(10))
    await source.stop()
    source.children.clear()
    await source.start()

    wrong = await forebay("backup", "outfeed", file, "--address", source.address)
    assert (wrong.status, "of kind Store" in wrong.err, list(tmp_path.glob("main.tar*"))) == (1, True, [])
    saved = (await forebay("backup", "store", file, "--address", source.address, "-o", "json")).json()
    assert (saved["name"], saved["bytes"], file.stat().st_mode & 0o777) == ("main", file.stat().st_size, 0o600)
    assert "already exists" in (await forebay("backup", "store", file, "--address", source.address)).err

    command = ("restore", "--data", target.data)
    assert (await forebay(*command, file, "--verify-only", "-o", "json")).json() == saved
    assert "invalid service name" in (await forebay(*command, file, "--name", "../x")).err
    assert not target.data.exists()
    assert (await forebay(*command, "-", "--name", "copy", stdin=file.read_bytes())).status == 0
    again = await forebay(*command, file, "--name", "default/copy")
    assert (again.status, "never overwrites" in again.err) == (1, True)
    await target.start()
    assert await take_all(target, "orders") == numbered(10)


async def test_a_mirror_forwards_a_backup_to_the_primary(make_store, tmp_path):
    pods, target, file = StorePods(tmp_path, mirrors=1), make_store(), tmp_path / "main.tar"
    pods.queue("orders")
    target.queue("orders")

    async def backed_up():
        mirror = next(server for name, server in pods.pods.items() if name != pods.holder)
        return (await forebay("backup", "store", file, "--address", mirror.address)).status == 0

    try:
        await pods.start()
        await pods.wait_in_sync()
        async with pods.primary.client() as client:
            await client.publish("orders", b"one")
        await eventually(backed_up)
    finally:
        await pods.close()
    restore(ArchiveReader(BytesIO(file.read_bytes())), target.data)
    await target.start()
    assert await take_all(target, "orders") == [b"one"]


async def test_a_terminated_backup_leaves_no_file(make_store, tmp_path):
    source = make_store()
    await source.start()
    # A sparse file that takes far longer to send than the signal takes to arrive.
    with (source.data / "large").open("wb") as large:
        large.truncate(4 << 30)
    command = ("backup", "store", tmp_path / "main.tar", "--address", source.address)
    process = await asyncio.create_subprocess_exec(FOREBAY, *command)
    try:
        await eventually(lambda: any(file.stat().st_size for file in tmp_path.glob("main.tar*")))
    finally:
        process.terminate()
    assert await process.wait() == 128 + signal.SIGTERM
    assert not list(tmp_path.glob("main.tar*"))
