"""Locks a service's data directory, so that only one process uses it at a time."""

import os
from pathlib import Path

from forebay.common.errors import SettingsError
from forebay.runtime.leases.file_lease import FileLease

LOCK = "lock"


class DataDirectoryLock:
    """An exclusive lock on a data directory. It is released automatically when the process exits."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._lock = FileLease(path / LOCK)
        self._holder = f"pid {os.getpid()}"

    async def take(self) -> None:
        """Create the directory if necessary, and lock it. Raises `SettingsError` if another process is using it."""
        self._path.mkdir(parents=True, exist_ok=True)
        if await self._lock.take(self._holder, 0) is None:
            holder = await self._lock.holder()
            raise SettingsError(
                f"the data directory {self._path} is in use by {holder}: stop that process or use another directory"
            )

    async def release(self) -> None:
        """Unlock the directory."""
        await self._lock.release(self._holder)
