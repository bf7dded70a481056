"""The object `writer` of an exclusive backup location, as 0.5.0 first wrote it. Never change it here."""

import lzma
from contextlib import nullcontext
from io import BytesIO

import pytest
from obstore.store import MemoryStore

from forebay.backup import repository
from forebay.backup.errors import LocationError
from forebay.backup.reader import ArchiveReader
from forebay.backup.repository import BackupRepository, Reservation
from support.backup.archives import archive, upload
from support.common.environment import DATA

KEY = "shop/main/writer"
WRITER = "0b5c8f0e-6d3a-4c57-9a41-2f7e1d9c3b68"


@pytest.fixture
def bucket(monkeypatch):
    """A fake bucket in memory, with the recorded object."""
    bucket = MemoryStore()
    bucket.put(KEY, WRITER.encode())
    monkeypatch.setattr(repository, "open_bucket", lambda *_: bucket)
    # These two need the HTTP status of a missing object.
    monkeypatch.setattr(repository, "confirm_empty_listing", lambda *_: None)
    monkeypatch.setattr(repository, "converted", nullcontext)
    return bucket


def location():
    return BackupRepository("s3://backups/shop/main", {"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "key"})


def begin_backup(reservation, uid=""):
    info = ArchiveReader(BytesIO(archive([("file", b"message")], origin="first", uid=uid))).info
    location().begin(info, reservation).abort()


def recorded(name):
    return lzma.decompress((DATA / "backup-v1" / f"{name}.tar.xz").read_bytes())


def test_recorded_reservation_admits_only_its_writer(bucket):
    begin_backup(Reservation(WRITER))
    with pytest.raises(LocationError, match=f"reserved for another installation.* to {WRITER}$"):
        begin_backup(Reservation("drill"))


def test_recorded_reservation_can_be_taken_over(bucket):
    begin_backup(Reservation("recovered", previous=WRITER))
    assert bytes(bucket.get(KEY).bytes()) == b"recovered"


def test_recorded_backup_reserves_a_free_location_for_its_uid(bucket):
    bucket.delete(KEY)
    upload(location(), recorded("with-uid"))
    assert bytes(bucket.get(KEY).bytes()) == WRITER.encode()


def test_recorded_backup_without_a_uid_is_still_read():
    reader = ArchiveReader(BytesIO(recorded("store")))
    reader.verify()
    assert reader.info.uid == ""


@pytest.mark.parametrize("is_exclusive", [True, False])
def test_reservation_is_checked_against_the_uid_of_every_backup(bucket, is_exclusive):
    begin_backup(Reservation(is_exclusive=is_exclusive), uid=WRITER)
    with pytest.raises(LocationError, match="reserved for another installation"):
        begin_backup(Reservation(is_exclusive=is_exclusive), uid="drill")


def test_copies_share_a_location_only_once_its_reservation_is_deleted(bucket):
    bucket.delete(KEY)
    for uid in ("original", "copy"):
        begin_backup(Reservation(is_exclusive=False), uid)
    assert bucket.list().collect() == []


def test_service_that_reports_no_uid_needs_a_writer_only_for_a_reserved_location(bucket):
    with pytest.raises(LocationError, match=r"does not report its UID.*--writer"):
        begin_backup(Reservation())
    begin_backup(Reservation(WRITER))
    bucket.delete(KEY)
    begin_backup(Reservation())
    assert bucket.list().collect() == []
