"""The part of an Arrow file system that the jobs use, for Azure and Google Cloud Storage. It needs obstore."""

from contextlib import suppress
from typing import Any

import pyarrow as pa  # type: ignore[import-untyped]
from pyarrow import fs

from forebay.common.object_storage.client import open_bucket
from forebay.common.object_storage.clouds import CloudAccess
from forebay.common.object_storage.errors import converted
from forebay.common.object_storage.transfer import MIN_PART_BYTES, RangeReader, Upload


class CloudFiles:
    """An Arrow-style file system for one Azure container or Google bucket.

    Paths begin with a slash. Methods raise `OSError`.
    """

    def __init__(self, access: CloudAccess) -> None:
        self._uri = access.uri
        self._store = open_bucket(access, "", request_bytes=MIN_PART_BYTES)

    def get_file_info(self, path: str) -> Any:
        """Describe a file, which need not exist."""
        with suppress(FileNotFoundError), converted(f"access {self._uri}{path}"):
            found = self._store.head(path[1:])
            return fs.FileInfo(path, fs.FileType.File, size=found["size"], mtime=found["last_modified"])
        return fs.FileInfo(path, fs.FileType.NotFound)

    def open_input_file(self, path: str) -> Any:
        """Return a file that downloads only the ranges that are read."""
        with converted(f"read {self._uri}{path}"):
            size = self._store.head(path[1:])["size"]
        return pa.PythonFile(RangeReader(self._store, path[1:], size, self._uri), "r")

    def open_output_stream(self, path: str) -> Any:
        """Open an object for writing. It becomes visible in the bucket only when the stream is closed."""
        return pa.PythonFile(_Output(Upload(self._store, path[1:], MIN_PART_BYTES, self._uri)), "w")


class _Output:
    """A writable stream that completes an upload when it is closed.

    Unlike an `io.IOBase`, it is not closed on garbage collection, which would publish a partial file.
    """

    def __init__(self, upload: Upload) -> None:
        self._upload = upload
        self.closed = False

    def write(self, data: bytes) -> None:
        try:
            self._upload.write(bytes(data))
        except OSError:
            self.closed = True
            self._upload.abort()
            raise

    def close(self) -> None:
        if not self.closed:
            self.closed = True
            self._upload.complete()
