"""The Backup call, with gRPC's default limits and with clients that stall, vanish or lack permission."""

import threading
import time
from io import BytesIO
from unittest.mock import Mock

import grpc
import pytest
from cryptography.x509 import DNSName
from grpc.aio import AioRpcError

from forebay.backup import servicer
from forebay.backup.export import BackupExport
from forebay.backup.image import RETAINED
from forebay.backup.reader import ArchiveReader
from forebay.backup.repository import Reservation
from forebay.cli.backup.object_storage import upload_backup
from forebay.cli.backup.save import back_up
from forebay.cli.errors import CliError
from forebay.cli.options import Output
from forebay.common.errors import PermissionDeniedError
from forebay.common.grpc import heartbeats
from forebay.msgstore import RealDisk
from forebay.pb.store.v1.store_pb2 import OUTCOME_CONFIRMED
from support.backup import stalled_stream
from support.backup.stalled_stream import LARGE, read_remaining, start_backup
from support.common.certificate_authority import CertificateAuthority
from support.common.eventually import eventually
from support.store.calls import publish

pytestmark = pytest.mark.slow

store, channel, stalled = stalled_stream.store, stalled_stream.channel, stalled_stream.stalled


async def test_slow_backup_client_does_not_block_publishers_and_gets_a_snapshot(channel, stalled):
    call, first = stalled
    assert await publish(channel, "orders", [b"published later"]) == [OUTCOME_CONFIRMED]
    with pytest.raises(AioRpcError, match="another backup is running"):
        await read_remaining(start_backup(channel))
    data = first + await read_remaining(call)
    ArchiveReader(BytesIO(data)).verify()
    assert (len(data) > LARGE, b"published later" in data) == (True, False)


async def test_canceled_backup_releases_retained_files_and_allows_the_next_backup(store, channel, stalled):
    async def next_backup():
        try:
            return await read_remaining(start_backup(channel))
        except AioRpcError as error:
            raise AssertionError(error) from error

    stalled[0].cancel()
    await eventually(lambda: not (store.data / RETAINED).exists())
    ArchiveReader(BytesIO(await eventually(next_backup))).verify()


async def test_backup_is_aborted_when_its_client_stops_reading(store, stalled, monkeypatch):
    call, _ = stalled
    monkeypatch.setattr(servicer, "STALL_SECONDS", 0.2)

    async def stall_again():
        for _ in range(8):
            await call.read()
        await eventually(lambda: not (store.data / RETAINED).exists())
        await read_remaining(call)

    with pytest.raises(AioRpcError, match="did not read") as raised:
        await stall_again()
    assert raised.value.code() is grpc.StatusCode.ABORTED


async def test_upload_names_its_location_when_that_is_too_slow(store, monkeypatch):
    def write_slowly(data):
        monkeypatch.setattr(servicer, "STALL_SECONDS", 0.2)
        aborted.wait(0.5)

    def warn(event, reason):
        aborted.set()

    aborted = threading.Event()
    monkeypatch.setattr(servicer, "log", Mock(warning=warn))
    await store.start()
    with (store.data / "large").open("wb") as sparse:
        sparse.truncate(1 << 30)
    upload = Mock(write=write_slowly)
    repository = Mock(location="gs://backups/main", begin=lambda info, reservation: upload)
    with pytest.raises(CliError, match="the upload to gs://backups/main was too slow"):
        await upload_backup(repository, store.address, None, None, None, Output.JSON, Reservation())
    upload.abort.assert_called_once()


async def test_a_shutdown_aborts_a_backup(store, stalled):
    await store.stop()
    assert not (store.data / RETAINED).exists()
    with pytest.raises(AioRpcError):
        await read_remaining(stalled[0])


async def test_files_retained_before_a_crash_are_released_at_start(store):
    RealDisk(store.data / RETAINED).create("0").close()
    await store.start()
    assert not (store.data / RETAINED).exists()


async def test_access_rules_apply_over_mutual_tls(store, tmp_path):
    authority, file = CertificateAuthority(), tmp_path / "main.tar"
    store.tls, admin, shop = (authority.write(tmp_path / name, name, DNSName(name)) for name in ("db", "admin", "shop"))
    store.spec["access"] = [
        {"principal": "admin", "methods": ["Backup"]},
        {"principal": "shop", "methods": ["StoreService/*"]},
    ]
    await store.start()
    with pytest.raises(PermissionDeniedError):
        await back_up("Store", file, f"db@{store.address}", shop, Output.TABLE)
    await back_up("Store", file, f"db@{store.address}", admin, Output.TABLE)
    assert list(tmp_path.glob("main.tar*")) == [file]


async def test_heartbeats_of_a_slow_backup_follow_its_first_part(channel, monkeypatch):
    chunks, has_heartbeat = BackupExport.chunks, threading.Event()

    def slow_chunks(export):
        time.sleep(0.2)
        yield from chunks(export)
        has_heartbeat.wait(30)

    monkeypatch.setattr(heartbeats, "HEARTBEAT_SECONDS", 0.01)
    monkeypatch.setattr(BackupExport, "chunks", slow_chunks)
    parts = []
    async for response in start_backup(channel):
        parts.append(response.data)
        if not response.data:
            has_heartbeat.set()
    assert ArchiveReader(BytesIO(parts[0])).info.kind == "Store"
    assert b"" in parts
