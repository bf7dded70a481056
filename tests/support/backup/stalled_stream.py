"""Fixtures for a Store whose backup client has stopped reading."""

from contextlib import closing
from dataclasses import replace

import pytest

from forebay.backup.image import RETAINED
from forebay.msgstore import RealDisk
from forebay.pb.backup.v1.backup_pb2 import BackupRequest
from forebay.pb.backup.v1.backup_pb2_grpc import BackupServiceStub
from support.common.direct import insecure_channel
from support.common.harness import InProcessHarness
from support.store.server import StoreServer

LARGE = 24 << 20
"""More than the buffers between a server and a client hold."""


class LocalStore(InProcessHarness, StoreServer):
    tls = None

    def _settings(self):
        settings = super()._settings()
        return replace(settings, grpc=replace(settings.grpc, tls=self.tls))


@pytest.fixture
async def store(tmp_path):
    store = LocalStore(tmp_path)
    store.queue("orders")
    yield store
    await store.close()


@pytest.fixture
async def channel(store):
    await store.start()
    async with insecure_channel(store.address, [("grpc.http2.bdp_probe", 0)]) as channel:
        yield channel


def start_backup(channel):
    return BackupServiceStub(channel).Backup(BackupRequest())


async def read_remaining(call):
    parts = []
    while response := await call.read():
        parts.append(response.data)
    return b"".join(parts)


@pytest.fixture
async def stalled(store, channel):
    """A backup whose client has stopped reading, and which retains a deleted file; with the bytes read so far."""
    disk = RealDisk(store.data)
    with closing(disk.create("large")) as file:
        file.truncate(LARGE)
    call = start_backup(channel)
    first = await call.read()
    assert first.estimated_bytes > LARGE
    disk.unlink("large")
    assert disk.names(RETAINED)
    return call, first.data
