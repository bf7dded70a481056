"""Builds small backup archives, and uploads them to a repository."""

from datetime import UTC, datetime, timedelta
from io import BytesIO

from forebay.backup.archive import ArchiveWriter, BackupInfo
from forebay.backup.reader import ArchiveReader
from forebay.backup.repository import Reservation

INFO = BackupInfo(
    kind="Store", namespace="shop", name="main", created=datetime(2026, 1, 1, tzinfo=UTC), release="1", storage_size=1
)
FILES = [("a/b", b"message"), ("empty", b"")]


def archive(files=FILES, inserted=b"", **info):
    writer = ArchiveWriter(INFO.model_copy(update=info))
    pieces = [*writer.begin(), *writer.directory("queue"), inserted]
    for name, data in files:
        pieces += writer.file(name, BytesIO(data), len(data))
    return b"".join([*pieces, *writer.end()])


def of_day(day, content=b"message", origin="first", uid=""):
    return archive([("file", content)], created=INFO.created + timedelta(day), origin=origin, uid=uid)


def upload(repository, data, reservation=None):
    info = ArchiveReader(BytesIO(data)).info
    transfer = repository.begin(info, reservation or Reservation())
    transfer.write(data)
    return repository.commit(info, transfer)
