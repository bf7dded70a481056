"""Shows which part of a real Redis server's append-only file would survive a power failure."""

import os
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from support.common.prerequisites import missing


class ObservedDisk:
    """The disk of the one server that starts with `environment`."""

    def __init__(self, directory: Path) -> None:
        if not shutil.which("cc"):
            missing("there is no C compiler: install gcc")
        library = directory / "observed_disk.so"
        subprocess.run(["cc", "-shared", "-fPIC", "-o", library, Path(__file__).with_suffix(".c")], check=True)
        self._log, self._stall = directory / "syncs", directory / "stall"
        self._log.touch()
        self.environment = {
            "LD_PRELOAD": str(library),
            "OBSERVED_DISK_LOG": str(self._log),
            "OBSERVED_DISK_STALL": str(self._stall),
        }

    @property
    def syncs(self) -> int:
        return len(self._log.read_text().splitlines())

    def synced(self, directory: Path) -> bytes:
        """Return the synced part of the append-only file below `directory`."""
        (file,) = directory.rglob("*.incr.aof")
        lengths = dict(map(int, line.split()) for line in self._log.read_text().splitlines())
        return file.read_bytes()[: lengths.get(file.stat().st_ino, 0)]

    def lose_unsynced(self, directory: Path) -> None:
        """Cut the append-only file of a killed server, as a power failure can."""
        (file,) = directory.rglob("*.incr.aof")
        os.truncate(file, len(self.synced(directory)))

    @contextmanager
    def stalled(self) -> Iterator[None]:
        """Let no sync finish."""
        self._stall.touch()
        try:
            yield
        finally:
            self._stall.unlink()
