"""Sequential file reads with read-ahead. Files are opened read-only, so the volume may be read-only too."""

import os
from pathlib import Path
from types import TracebackType

from forebay.runtime.os_features import read_ahead


class SequentialFile:
    """An open file that is read from start to end."""

    def __init__(self, path: Path, name: str) -> None:
        """Open a file. `name` is used in error messages. Raises `OSError`."""
        self.name = name
        self._descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
        self._size = os.fstat(self._descriptor).st_size
        read_ahead(self._descriptor)

    def __enter__(self) -> SequentialFile:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        os.close(self._descriptor)

    def pread(self, size: int, offset: int) -> bytes:
        """Read `size` bytes at `offset`, or fewer at the end of the file."""
        data = os.pread(self._descriptor, size, offset)
        while 0 < len(data) < size and (more := os.pread(self._descriptor, size - len(data), offset + len(data))):
            data += more
        return data

    def size(self) -> int:
        """Return the size that the file had when it was opened."""
        return self._size
