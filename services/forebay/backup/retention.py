"""Names the backups in object storage, and decides which of them to delete. No I/O."""

import hashlib
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from typing import NamedTuple

from forebay.backup.archive import BackupInfo


class StoredBackup(NamedTuple):
    """A backup archive in object storage. Instances sort from oldest to newest."""

    name: str
    size: int
    verified: bool

    @property
    def created(self) -> datetime:
        """Start time of the backup."""
        return datetime.fromisoformat(self.name.partition("-")[0])

    @property
    def source(self) -> str:
        """Hash that identifies the backed-up service and its data, as computed by `source_of`."""
        return self.name.partition("-")[2]


def source_of(info: BackupInfo) -> str:
    """Return the hash that identifies a service and its data, and appears in the names of all its backups.

    It differs for a fresh volume, whose data has a new random ID, and for a clone, which has another name.
    """
    return hashlib.sha256(f"{info.kind}/{info.namespace}/{info.name}/{info.origin}".encode()).hexdigest()[:12]


def backup_name(info: BackupInfo) -> str:
    """Return the name under which an archive is stored."""
    return f"{info.created.astimezone(UTC):%Y%m%dT%H%M%SZ}-{source_of(info)}"


def expired(
    backups: Sequence[StoredBackup], new: StoredBackup, keep_last: int, keep_for: timedelta
) -> list[StoredBackup]:
    """Return the backups that the retention rules delete once the backup `new` exists.

    Only verified backups count toward `keep_last`.
    """
    own = sorted(old for old in backups if old.source == new.source and old.name <= new.name)
    kept = {*[old for old in own if old.verified][-keep_last:], new}
    return [old for old in own if old not in kept and (not old.verified or new.created - old.created > keep_for)]
