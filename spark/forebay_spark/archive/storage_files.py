"""Lets tasks on the driver reach an archive through Hadoop, for S3A settings that Arrow's client cannot apply."""

import io
from dataclasses import dataclass, field
from typing import Any, Self

import pyarrow as pa  # type: ignore[import-untyped]

from forebay_spark.runtime.locations import Location
from forebay_spark.storage import ArrowFiles, Storage


@dataclass(frozen=True)
class StorageFiles(ArrowFiles):
    """The part of an Arrow file system that the archive uses. It holds each open file in memory."""

    storage: Storage = field(kw_only=True)

    def open(self) -> Self:
        """Return the file system."""
        return self

    def path(self, location: Location) -> str:
        """Return the name of a location."""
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
