"""Records the fixtures of Stores that ended at a particular moment. Each has the queue `orders`."""

import asyncio
import signal
from functools import partial
from pathlib import Path

from compat.fixtures import pack
from compat.volumes import VOLUMES, kill_pods, pack_volumes, restart_pods
from forebay.msgstore.wal.log import WriteAheadLog
from forebay.msgstore.wal.logged_index import LoggedIndex
from support.store.pods import StorePods
from support.store.server import StoreServer


async def publish_order(server: StoreServer, body: bytes) -> None:
    async with server.client() as client:
        await client.publish("orders", body)


async def record_handover(directory: Path, target: Path) -> None:
    """Record a primary that was killed once, and later stopped for a successor that has not started yet."""
    pods = StorePods(directory, mirrors=1, minInSyncReplicas=1)
    pods.queue("orders", bindings=["orders"])
    try:
        await pods.start()
        await pods.wait_in_sync()
        await publish_order(pods.primary, b"before the crash")
        kill_pods(pods)
        await restart_pods(pods)
        await publish_order(pods.primary, b"after the crash")
        await pods.pods[VOLUMES["mirror"]].stop()
        await pods.wait_out_of_sync(VOLUMES["mirror"])
    finally:
        await pods.close()
    pack_volumes(target / "handover.tar.xz", pods)


def _killed_after_erasure(factory):
    """Create a Store that gets SIGKILL while only the log's erasure record voids the messages of a former queue."""
    append_erasure = WriteAheadLog.append_erasure

    def append_and_arm(log, directory):
        append_erasure(log, directory)
        LoggedIndex.save_logged = lambda _: signal.raise_signal(signal.SIGKILL)

    WriteAheadLog.append_erasure = append_and_arm
    return factory()


async def record_erasure(directory: Path, target: Path) -> None:
    """Record a Store that was killed while it created a purged queue again."""
    server = StoreServer(directory)
    server.factory = lambda: partial(_killed_after_erasure, StoreServer.factory(server))
    server.queue("orders", bindings=["orders"])
    await server.start()
    await publish_order(server, b"erased")
    del server.queues["orders"]  # It keeps its UID, and therefore its directory.
    await server.applied()
    await server.purge_detached()
    server.queue("orders")
    applying = asyncio.create_task(server.apply())
    assert await server.ended() == -signal.SIGKILL
    applying.cancel()
    await asyncio.gather(applying, return_exceptions=True)
    pack(target / "erasure.tar.xz", {"data": server.data}, uids=server.uids)
