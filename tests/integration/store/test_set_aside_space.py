"""Letters that are set aside give way only if that can release publishers."""

import asyncio

import pytest

from forebay.common.sizes import MEBIBYTE
from forebay.msgstore.disk import RealDisk
from forebay.store.tenancy import shortage
from forebay.store.tenancy.disk_shares import DiskShares
from support.common.eventually import eventually
from support.common.harness import InProcessHarness
from support.store.server import StoreServer

pytestmark = pytest.mark.slow

LETTERS = 10
SETS_ASIDE = {"x-queue-type": "classic", "x-message-ttl": 0, "x-dead-letter-exchange": "missing"}


class LocalStore(InProcessHarness, StoreServer):
    """A Store in the test's process."""


async def test_letters_outlast_another_file_that_fills_the_volume(tmp_path, monkeypatch):
    async def kept():
        return (await store.queue("amq.set-aside")).status.ready

    async def has_all():
        return (await store.queue("jobs")).status.counters.dead_letters_set_aside == LETTERS

    async def has_dropped():
        return await kept() < LETTERS

    async def measure(free_bytes):
        """Fake the free space, and wait until the Store has acted on it."""
        monkeypatch.setattr(RealDisk, "free_bytes", lambda _: free_bytes)
        for _ in range(3):
            checked.clear()
            await checked.wait()

    def check_and_tell(shares):
        check(shares)
        checked.set()

    checked, check = asyncio.Event(), DiskShares.check
    monkeypatch.setattr(DiskShares, "check", check_and_tell)
    server = LocalStore(tmp_path, storage={"freeLimit": "64MiB"})
    await server.start()
    try:
        async with server.client() as store:
            await store.declare_queue("jobs", arguments=SETS_ASIDE)
            for _ in range(LETTERS):
                await store.publish("jobs", bytes(MEBIBYTE), exchange="")
            await eventually(has_all)
            monkeypatch.setattr(shortage, "RECLAIM_SECONDS", 0)  # The earlier free space is forgotten at once.
            await measure(20 * MEBIBYTE)
            assert await kept() == LETTERS
            await measure(63 * MEBIBYTE)
            await eventually(has_dropped)
    finally:
        await server.close()


async def test_deleted_queue_is_erased_instead_of_letters(tmp_path, monkeypatch):
    async def has_all():
        return (await store.queue("jobs")).status.counters.dead_letters_set_aside == LETTERS

    async def erased():
        return (await server.metrics()).get(("forebay_detached_purged_messages_total", "disk-pressure"))

    server = LocalStore(tmp_path, storage={"freeLimit": "64MiB"})
    await server.start()
    try:
        async with server.client() as store:
            await store.declare_queue("obsolete")
            await store.declare_queue("jobs", arguments=SETS_ASIDE)
            for name in ("obsolete", "jobs") * LETTERS:
                await store.publish(name, bytes(MEBIBYTE), exchange="")
            await store.delete_queue("obsolete")
            await eventually(has_all)
            monkeypatch.setattr(shortage, "RECLAIM_SECONDS", 0)
            copies = server.service._serving.broker.undo_copies
            monkeypatch.setattr(RealDisk, "free_bytes", lambda _: 75 * MEBIBYTE - copies.size_bytes)
            assert await eventually(erased) == LETTERS
            assert (await store.queue("amq.set-aside")).status.ready == LETTERS
    finally:
        await server.close()
