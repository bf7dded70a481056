"""Restores a verified archive atomically, and never over existing data.

A restore rejects links, paths that leave the directory, and unknown format versions.
"""

import fcntl
import os
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from uuid import uuid4

from forebay.backup.errors import BackupError, TargetExistsError
from forebay.backup.reader import ArchiveReader
from forebay.msgstore import RealDisk

STAGING = ".restore"
"""Name of the directory for files that are not verified yet.

It is beside the target so that a rename can put them in place.
"""
RESTORED = "restored"
"""Name of the empty marker file that the restore of a Store leaves in the data directory.

At its next start, a Store that finds it gives each queue a new incarnation ID, and deletes the file.
"""


def restore(archive: ArchiveReader, target: Path) -> None:
    """Extract an archive as the directory `target`, which must be absent or empty. Raises `BackupError`, `OSError`."""
    _check_empty(target)
    parent = RealDisk(target.parent)
    with _staging(target.parent) as staging:
        archive.extract(staging)
        if archive.info.kind == "Store":
            (staging / RESTORED).touch()
        for directory, _, _ in os.walk(staging):
            RealDisk(directory).sync_folder()
        try:
            staging.rename(target)
        except OSError:
            _check_empty(target)  # a service may have started there meanwhile
            raise
        parent.sync_folder()


def _check_empty(target: Path) -> None:
    if target.exists() and any(target.iterdir()):
        raise TargetExistsError(
            f"{target} is not empty, and a restore never overwrites data: "
            "restore to another directory, or stop the service and move that directory away"
        )


@contextmanager
def _staging(parent: Path) -> Iterator[Path]:
    """Yield an empty temporary directory to extract a backup into, and delete it afterward.

    Temporary directories that a killed restore left are deleted first. Raises `BackupError` if another restore into
    `parent` is running.
    """
    staging = parent / STAGING
    staging.mkdir(exist_ok=True)
    with (staging / "restore.lock").open("a") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError as error:
            raise BackupError(f"another restore into {parent} is running: wait for it to finish") from error
        try:
            for stale in staging.glob("files-*"):
                shutil.rmtree(stale)
            files = staging / f"files-{uuid4()}"
            files.mkdir()
            yield files
        finally:
            shutil.rmtree(staging, ignore_errors=True)
