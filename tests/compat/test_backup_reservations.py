"""The object `writer` of an exclusive backup location, as 0.5.0 first wrote it. Never change it here."""

from io import BytesIO

import pytest
from obstore.store import MemoryStore

from forebay.backup import repository
from forebay.backup.errors import LocationError
from forebay.backup.reader import ArchiveReader
from forebay.backup.repository import BackupRepository, Reservation
from support.backup.archives import archive

KEY = "shop/main/writer"
WRITER = "0b5c8f0e-6d3a-4c57-9a41-2f7e1d9c3b68"


@pytest.fixture
def bucket(monkeypatch):
    """A fake bucket in memory, with the recorded object."""
    bucket = MemoryStore()
    bucket.put(KEY, WRITER.encode())
    monkeypatch.setattr(repository, "open_bucket", lambda *_: bucket)
    return bucket


def begin_backup(reservation):
    location = BackupRepository("s3://backups/shop/main", {"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "key"})
    info = ArchiveReader(BytesIO(archive([("file", b"message")], origin="first"))).info
    location.begin(info, reservation).abort()


def test_recorded_reservation_admits_only_its_writer(bucket):
    begin_backup(Reservation(WRITER))
    with pytest.raises(LocationError, match=f"reserved for another installation.* to {WRITER}$"):
        begin_backup(Reservation("drill"))


def test_recorded_reservation_can_be_taken_over(bucket):
    begin_backup(Reservation("recovered", previous=WRITER))
    assert bytes(bucket.get(KEY).bytes()) == b"recovered"
