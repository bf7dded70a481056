"""An Arrow-style file system that accesses an archive through Hadoop, for tasks that run on the driver.

It is needed when Spark has S3A settings that Arrow's own S3 client does not support.
"""

import io
from dataclasses import dataclass, field
from typing import Any, Self

import pyarrow as pa  # type: ignore[import-untyped]

from forebay_spark.runtime.locations import Location
from forebay_spark.storage import ArrowFiles, Storage


@dataclass(frozen=True)
class StorageFiles(ArrowFiles):
    """Adapts a `Storage` to the part of Arrow's file system interface that the archive uses.

    Open files are held in memory.
    """

    storage: Storage = field(kw_only=True)

    def open(self) -> Self:
        """Return this object, which serves as its own file system."""
        return self

    def path(self, location: Location) -> str:
        """Return the path by which this file system addresses a location, which is its URI."""
        return location.uri

    def open_input_file(self, path: str) -> Any:
        """Download a file."""
        return pa.BufferReader(self.storage.read(Location.parse(path)))

    def open_output_stream(self, path: str) -> io.BytesIO:
        """Return a buffer that is uploaded when it is closed."""
        return _Upload(self.storage, Location.parse(path))


class _Upload(io.BytesIO):
    def __init__(self, storage: Storage, file: Location) -> None:
        self._storage = storage
        self._file = file

    def close(self) -> None:
        if not self.closed:
            data = self.getvalue()
            super().close()
            self._storage.write(self._file, data)
