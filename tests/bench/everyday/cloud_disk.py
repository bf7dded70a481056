"""Counts the brokers' syncs, and emulates a cloud's network volume by delaying them."""

import ctypes
import mmap
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

SYNC_NANOSECONDS = 1_500_000
SYNCS_PER_SECOND = 3000


class Control(ctypes.Structure):
    """`struct control` of cloud_disk.c."""

    _fields_ = [(name, ctypes.c_int64) for name in ("latency", "interval", "syncs")]


class CloudDisk:
    """The disk of the processes that start with `environment`. It has its real speed outside `slowed`."""

    def __init__(self, directory: Path) -> None:
        library = directory / "cloud_disk.so"
        subprocess.run(["cc", "-O2", "-shared", "-fPIC", "-o", library, Path(__file__).with_suffix(".c")], check=True)
        control = directory / "cloud_disk.control"
        control.write_bytes(bytes(Control(interval=10**9 // SYNCS_PER_SECOND)))
        with control.open("r+b") as file:
            self._control = Control.from_buffer(mmap.mmap(file.fileno(), 0))
        self.environment = {"LD_PRELOAD": str(library), "CLOUD_DISK_CONTROL": str(control)}

    @property
    def syncs(self) -> int:
        return self._control.syncs

    @contextmanager
    def slowed(self, nanoseconds: int = SYNC_NANOSECONDS) -> Iterator[None]:
        self._control.latency = nanoseconds
        try:
            yield
        finally:
            self._control.latency = 0
