"""Finds a service's data directory after a restore, and reports directories that no service uses."""

from collections.abc import Collection
from pathlib import Path

import structlog

from forebay.common.command_errors import ConfigurationError
from forebay.msgstore import RealDisk
from forebay.runtime.data_directory import DataDirectoryLock

log = structlog.stdlib.get_logger(__name__)


def siblings(directory: Path) -> list[Path]:
    """Return the data directories of other services, named `NAMESPACE.NAME`, that are beside `directory`."""
    found = directory.parent.glob("[a-z0-9]*.*")
    return sorted(path for path in found if path.is_dir() and path.name.count(".") == 1 and path != directory)


async def adopt_volume(directory: Path) -> None:
    """If the data directory `directory` is missing, rename one from another namespace or name to take its place.

    A service can then use the data on a volume that was restored under a new name. A directory that differs only in its
    namespace is preferred. Raises `ConfigurationError` if the choice is ambiguous, and `SettingsError` if the chosen
    directory is in use.
    """
    if former := _former(directory):
        lock = DataDirectoryLock(former)
        await lock.take()
        await lock.release()
        disk = RealDisk(directory.parent)
        disk.rename(former.name, directory.name)
        disk.sync_folder()
        log.warning(
            "using a data directory that was created under another namespace or name",
            found=str(former),
            now=str(directory),
        )


def warn_of_unused(used: Collection[Path]) -> None:
    """Warn about data directories that no configured service uses, as after a service was renamed or mistyped.

    They are never deleted.
    """
    for path in sorted({path for directory in used for path in siblings(directory)}.difference(used)):
        remedy = "correct the service's name, or stop it and rename the directory to NAMESPACE.NAME"
        log.warning("a data directory belongs to no configured service", directory=str(path), remedy=remedy)


def _former(directory: Path) -> Path | None:
    found = [] if directory.exists() else siblings(directory)
    found = [path for path in found if path.suffix == directory.suffix] or found
    if len(found) > 1:
        names = ", ".join(path.name for path in found)
        raise ConfigurationError(
            f"{directory.parent} holds the data of several services: {names}",
            f"Rename the right one to {directory.name}.",
        )
    return found[0] if found else None
