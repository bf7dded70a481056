"""The first format of the files that reveal a vanished queue. Never record the fixture again."""

import shutil

import pytest

from support.common.eventually import eventually
from support.store.recorded_data import extract
from support.store.server import StoreServer


@pytest.mark.quick("False")
@pytest.mark.parametrize("vanished", [False, True])
async def test_recorded_witnesses_reveal_only_a_vanished_queue(tmp_path, vanished):
    """A client has declared the queue `jobs`."""
    server = StoreServer(tmp_path)
    extract("witnesses-v1.tar.xz", server.data)
    if vanished:
        shutil.rmtree(server.data / "data/queues/internal-definitions")

    async def has_expected_losses():
        return [each.reason for each in await server.degradations()].count("DataMissing") == vanished

    try:
        await server.start()
        await eventually(has_expected_losses)
    finally:
        await server.close()
