"""Stores the backups of one service at a location in object storage.

All operations block, and raise `BackupError` or `OSError`. The location holds these objects:

    NAME.tar     the archive of one backup
    NAME.json    the archive's backup.json, written once the archive has been read back; without it, the backup
                 does not count as verified
    writer       the ID of the installation that has reserved the location, if any (see `Reservation`)

Other objects and subdirectories are left alone.

Two services must not share a location. To detect that, a service that starts without data gives itself a random ID,
called its origin. Its mirrors and restored copies keep that ID. A backup's name ends in a hash of the origin and of the
service's kind, namespace and name. A new backup is refused if the location contains a backup with another hash.
"""

import re
from collections.abc import Mapping
from contextlib import suppress
from datetime import timedelta
from functools import partial
from typing import BinaryIO, NamedTuple

from forebay.api.v1alpha1.scheduledbackup import BACKUP_NAME, LOCATION, WRITER
from forebay.backup.archive import BackupInfo
from forebay.backup.errors import ArchiveError, BackupError, LocationError
from forebay.backup.reader import ArchiveReader
from forebay.backup.retention import StoredBackup, backup_name, expired, source_of
from forebay.common.bucket_uris import is_azure_or_google
from forebay.common.object_storage.access import S3Access, unset_keys
from forebay.common.object_storage.client import confirm_empty_listing, delete_object, open_bucket, put_object
from forebay.common.object_storage.clouds import CloudAccess
from forebay.common.object_storage.errors import converted
from forebay.common.object_storage.roles import POD_IDENTITY_REMEDY
from forebay.common.object_storage.transfer import Upload, open_object, part_size

RETRIES = 5
"""Number of retries of a failed request to object storage.

All retries together must be much shorter than the timeout after which a service aborts a stalled backup.
"""
MAX_WRITER_BYTES = 128


class Reservation(NamedTuple):
    """How a backup claims its location for one installation of a service.

    An installation is identified by its writer ID. The service's name and data cannot identify it, because a restored
    copy has the same ones. A location that another installation holds refuses every backup.
    """

    writer: str = ""
    """The writer ID. Defaults to the service's UID, as the backup states it."""
    previous: str = ""
    """The writer ID of an earlier installation. If it holds the backup location, the new writer may take it over."""
    is_exclusive: bool = True
    """Whether to reserve a location that nobody holds."""


class BackupRepository:
    """The backups at one location, such as `s3://backups/shop/main`. Other objects there are never touched."""

    def __init__(self, location: str, environment: Mapping[str, str]) -> None:
        """Open a location with the endpoint and credentials in `environment`. Raises `LocationError`."""
        if not re.fullmatch(LOCATION.pattern, location):
            shown = "" if "@" in location or "?" in location else f" {location!r}"
            raise LocationError(f"invalid location{shown}: expected {LOCATION.expected}")
        self.location = location.rstrip("/")
        scheme, _, rest = f"{self.location}/".partition("://")
        bucket, _, self._prefix = rest.partition("/")
        self._bucket_uri = f"{scheme}://{bucket}"
        try:
            access = _access(self._bucket_uri, environment)
        except ValueError as error:
            raise LocationError(str(error)) from None
        self._open_bucket = partial(open_bucket, access, bucket, RETRIES)
        self._store = self._open_bucket()

    def backups(self) -> list[StoredBackup]:
        """List the archives, oldest first."""
        action = f"list {self.location}"
        with converted(action):
            objects = self._store.list_with_delimiter(self._prefix)["objects"]
        if not objects:
            confirm_empty_listing(self._store, self._prefix, action)
        sizes = {entry["path"].removeprefix(self._prefix): entry["size"] for entry in objects}
        names = (key.removesuffix(".tar") for key in sizes if re.fullmatch(rf"{BACKUP_NAME}\.tar", key))
        return sorted(StoredBackup(name, sizes[f"{name}.tar"], f"{name}.json" in sizes) for name in names)

    def find(self, name: str = "") -> StoredBackup:
        """Return the named backup, or the latest verified one."""
        backups = self.backups()
        if found := [backup for backup in backups if (backup.name == name if name else backup.verified)]:
            return found[-1]
        remedy = f"name one of its archives, such as {backups[-1].name}" if backups else "check the location"
        raise BackupError(f"{self.location} has no {f'backup {name}' if name else 'verified backup'}: {remedy}")

    def open(self, backup: StoredBackup) -> BinaryIO:
        """Return an archive as a file."""
        return open_object(self._store, f"{self._prefix}{backup.name}.tar", backup.size, self._bucket_uri)

    def begin(self, info: BackupInfo, reservation: Reservation) -> Upload:
        """Start uploading a backup archive, and return the upload.

        Raises `LocationError` if the location has backups of other data, or if another installation holds it and
        `reservation` does not name that one as `previous`.
        """
        service, name = f"{info.kind} {info.namespace}/{info.name}", backup_name(info)
        if not info.origin:
            raise LocationError(f"{service} does not identify its data: check its catalog.json")
        for other in reversed(self.backups()):
            if other.source != source_of(info):
                raise LocationError(
                    f"{self.location} has the backup {other.name}, which is not known to be of the data of "
                    f"{service}: if its current data is right, use another location; otherwise restore that backup"
                )
            if other.name >= name:
                raise BackupError(f"{other.name} is not older than {name}: run it again, or correct the clock")
        self._reserve(reservation._replace(writer=reservation.writer or info.uid))
        part_bytes = part_size(info.storage_size)
        return Upload(self._open_bucket(part_bytes), f"{self._prefix}{name}.tar", part_bytes, self._bucket_uri)

    def _reserve(self, reservation: Reservation) -> None:
        if reservation.writer and not _is_writer(reservation.writer):
            raise LocationError(f"invalid writer {reservation.writer!r:.80}: expected {WRITER.expected}, up to 64")
        key = f"{self._prefix}writer"
        current = None
        with suppress(FileNotFoundError), converted(f"read {self._bucket_uri}/{key}"):
            current = bytes(self._store.get_range(key, start=0, length=MAX_WRITER_BYTES)).decode("latin-1").strip()
        if current is not None and not _is_writer(current):
            raise LocationError(f"{self.location}/writer does not name a writer: delete it, or use another location")
        if current == reservation.writer or not (current or (reservation.writer and reservation.is_exclusive)):
            return
        if not reservation.writer:
            raise LocationError(
                f"{self.location} is reserved, and the service does not report its UID: "
                "upgrade the service, or state its identity with --writer"
            )
        if current not in (None, reservation.previous):
            raise LocationError(
                f"{self.location} is reserved for another installation: in a drill, use another location; "
                f"if that installation is gone, set spec.takeOverFrom (--take-over-from) to {current}"
            )
        # Not every server has conditional writes. Of two first writers, one is refused from its next backup on.
        put_object(self._store, key, reservation.writer.encode(), f"write {self._bucket_uri}/{key}")

    def commit(self, info: BackupInfo, upload: Upload) -> StoredBackup:
        """Finish uploading a backup, download it again to check all checksums, and only then mark it as verified."""
        upload.complete()
        backup = StoredBackup(backup_name(info), upload.size, verified=True)
        try:
            with self.open(backup) as file:
                ArchiveReader(file).verify()
        except (ArchiveError, OSError) as error:
            with suppress(OSError):
                self._delete(backup)
            raise BackupError(f"{backup.name} did not read back from {self.location}: {error}") from error
        key = f"{self._prefix}{backup.name}.json"
        put_object(self._store, key, info.model_dump_json().encode(), f"write {self._bucket_uri}/{key}")
        return backup

    def prune(self, new: StoredBackup, keep_last: int, keep_for: timedelta, keep: str = "") -> list[StoredBackup]:
        """Apply the retention rules after the backup `new` was stored, and return the deleted backups.

        The backup named `keep` is never deleted.
        """
        old = [backup for backup in expired(self.backups(), new, keep_last, keep_for) if backup.name != keep]
        for backup in old:
            self._delete(backup)
        return old

    def _delete(self, backup: StoredBackup) -> None:
        # The verification record goes first, so that the next backup finishes an interrupted deletion.
        for key in (f"{self._prefix}{backup.name}.{suffix}" for suffix in ("json", "tar")):
            delete_object(self._store, key, f"delete {self._bucket_uri}/{key}")


def _access(bucket_uri: str, environment: Mapping[str, str]) -> S3Access | CloudAccess:
    if is_azure_or_google(bucket_uri):
        return CloudAccess.from_environment(bucket_uri, environment)
    if unset := unset_keys(environment):
        where = "in the environment, or in the Secret that objectStorage.secretRef names"
        raise ValueError(f"S3 needs credentials: set {' and '.join(unset)} {where}. {POD_IDENTITY_REMEDY}")
    return S3Access.from_environment(environment)


def _is_writer(text: str) -> bool:
    return len(text) <= WRITER.max_length and bool(re.fullmatch(WRITER.pattern, text))
