"""A catalog with losses, and a log with its synced size, as 0.5.0 first wrote them. Never record the files again.

The Store had lost the directory of the queue `gone`, and was killed after confirming two messages for `orders`.
"""

import os
import shutil
import tarfile

import pytest

from support.common.archives import extract_all
from support.common.environment import DATA
from support.common.eventually import eventually
from support.store.calls import take
from support.store.server import StoreServer


@pytest.mark.slow
@pytest.mark.parametrize("cut", [False, True])
async def test_recorded_losses_are_kept_and_a_cut_log_is_added(tmp_path, cut):
    server = StoreServer(tmp_path)
    with tarfile.open(DATA / "losses-v1.tar.xz") as archive:
        extract_all(archive, server.data)
    if cut:
        [log] = server.data.rglob("*.wal")
        os.truncate(log, log.read_bytes().index(b"second"))
    for name in ("orders", "gone"):
        server.queue(name)

    async def has_expected_losses():
        return [each.reason for each in await server.degradations()] == ["DataMissing", "Damage"][: 1 + cut]

    try:
        await server.start()
        async with server.open_channel() as channel:
            assert await take(channel, "orders") == [b"first", b"second"][: 2 - cut]
        await eventually(has_expected_losses)
    finally:
        await server.close()


async def test_messages_that_were_set_aside_are_a_loss_without_mirrors(tmp_path):
    server = StoreServer(tmp_path)
    server.data.mkdir()
    shutil.copy(DATA / "catalog-set-aside.json", server.data / "catalog.json")
    try:
        await server.start()
        [loss] = await eventually(server.degradations)
        assert (loss.reason, loss.message[:28]) == ("MessagesLost", "2 messages could not be read")
    finally:
        await server.close()
