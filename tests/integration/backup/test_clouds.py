"""Backups on Azurite and on a fake of Google Cloud Storage."""

import os
import random
from datetime import timedelta

import pytest

from forebay.backup.errors import LocationError
from forebay.backup.repository import BackupRepository, Reservation
from forebay.common.object_storage.transfer import MIN_PART_BYTES
from forebay.runtime.config.document import ConfigDocument, encode
from support.backup.archives import of_day, upload
from support.backup.round_trip import take_all
from support.common.commands import run_command
from support.store.server import IDENTITY

pytestmark = pytest.mark.slow


def test_archive_of_several_parts_is_verified_reserved_and_pruned(cloud):
    repository = BackupRepository(f"{cloud.new_bucket()}/shop/", os.environ)
    first = upload(repository, of_day(1), Reservation("production"))
    with pytest.raises(LocationError, match="reserved for another installation"):
        upload(repository, of_day(2), Reservation("drill"))
    data = of_day(2, random.Random(1).randbytes(2 * MIN_PART_BYTES))
    second = upload(repository, data, Reservation("recovered", "production"))
    assert repository.prune(second, 1, timedelta()) == [first]
    assert repository.backups() == [second]
    assert repository.open(second).read() == data


async def test_store_is_backed_up_and_restored_with_the_commands(cloud, make_store, tmp_path):
    async def command(*words):
        result = await run_command(["forebay", "backup", *words], cloud.environment, within=180)
        assert result.status == 0, result.err

    location = f"{cloud.new_bucket()}/shop"
    store = make_store()
    store.queue("orders")
    await store.start()
    async with store.client() as client:
        await client.publish("orders", b"one")
    await command("upload", location, "--address", store.address)
    await store.kill()
    store.data.rename(tmp_path / "lost")

    (tmp_path / "revision").write_text("1")
    (tmp_path / "document").write_bytes(encode(ConfigDocument(1, store.manifests(), {})))
    volume = tmp_path / "volume"
    await command("bootstrap", "Store", "/".join(IDENTITY), location, "--config", tmp_path, "--data", volume)
    (volume / "store" / ".".join(IDENTITY)).rename(store.data)
    await store.start()
    assert await take_all(store, "orders") == [b"one"]
