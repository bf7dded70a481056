"""Uploads and downloads a large object in parts, each of which is retried on its own. All I/O is blocking."""

import io
from contextlib import suppress
from typing import TYPE_CHECKING

from forebay.common.object_storage.errors import StorageError, converted
from forebay.common.sizes import MEBIBYTE

if TYPE_CHECKING:
    from _typeshed import WriteableBuffer

    from forebay.common.object_storage.client import Bucket

MAX_PARTS = 10_000
MIN_PART_BYTES, MAX_PART_BYTES = 8 * MEBIBYTE, 512 * MEBIBYTE


def part_size(expected_bytes: int) -> int:
    """Return the part size for the multipart upload of an object of about `expected_bytes`.

    S3 limits the number of parts, so they are made large enough for an object of twice that size. The result stays
    within S3's limits on the size of a part.
    """
    return min(max(MIN_PART_BYTES, (2 * expected_bytes // MAX_PARTS // MEBIBYTE + 1) * MEBIBYTE), MAX_PART_BYTES)


class Upload:
    """A multipart upload, which sends one part while it collects the next. All methods raise `OSError`."""

    def __init__(self, store: Bucket, key: str, part_bytes: int, bucket_uri: str) -> None:
        from obstore import open_writer

        self.size = 0
        self._action = f"write {bucket_uri}/{key}"
        self._part_bytes = part_bytes
        self._writer = open_writer(store, key, buffer_size=part_bytes, max_concurrency=1)
        self._is_open = True

    def write(self, data: bytes) -> None:
        """Append data."""
        self.size += len(data)
        if self.size > MAX_PARTS * self._part_bytes:
            raise StorageError(f"cannot {self._action}: it exceeds {MAX_PARTS} parts of {self._part_bytes} bytes")
        with converted(self._action):
            self._writer.write(data)

    def complete(self) -> None:
        """Finish the multipart upload, so that the object appears in the bucket."""
        self._is_open = False
        with converted(self._action):
            self._writer.close()

    def abort(self) -> None:
        """Abort the multipart upload, so that the server deletes its parts. Errors are ignored."""
        if self._is_open:
            self._is_open = False
            with suppress(OSError), converted(self._action):
                self._writer.__exit__(OSError, OSError(), None)  # obstore aborts only at the end of a failed block


def open_object(store: Bucket, key: str, size: int, bucket_uri: str) -> io.BufferedReader:
    """Return a file that downloads an object of a known size as it is read. Reading raises `OSError`."""
    return io.BufferedReader(RangeReader(store, key, size, bucket_uri), MIN_PART_BYTES)


class RangeReader(io.RawIOBase):
    """A seekable, read-only file for an object in a bucket. Each read downloads its bytes with one range request."""

    def __init__(self, store: Bucket, key: str, size: int, bucket_uri: str) -> None:
        self._store = store
        self._key = key
        self._action = f"read {bucket_uri}/{key}"
        self._size = size
        self._offset = 0

    def readable(self) -> bool:
        """Return True."""
        return True

    def seekable(self) -> bool:
        """Return True."""
        return True

    def seek(self, offset: int, whence: int = io.SEEK_SET) -> int:
        """Move to a position, without a request."""
        self._offset = offset + {io.SEEK_SET: 0, io.SEEK_CUR: self._offset, io.SEEK_END: self._size}[whence]
        return self._offset

    def readinto(self, buffer: WriteableBuffer) -> int:
        """Fill a buffer, unless the object ends first. Raises `OSError`."""
        view = memoryview(buffer)
        if count := min(len(view), max(self._size - self._offset, 0)):
            with converted(self._action):
                data = memoryview(self._store.get_range(self._key, start=self._offset, length=count))
            if len(data) != count:
                raise StorageError(f"cannot {self._action}: the server sent {len(data)} bytes of a range of {count}")
            view[:count] = data
            self._offset += count
        return count
