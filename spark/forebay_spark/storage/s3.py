"""The objects of an S3 bucket, without a JVM."""

import hashlib
import mmap
import tempfile
import time
from collections.abc import Callable
from contextlib import AbstractContextManager, suppress
from dataclasses import replace
from functools import partial
from http import HTTPStatus
from pathlib import PurePosixPath
from typing import TYPE_CHECKING, Literal, cast

from forebay.common.object_storage.access import S3Access
from forebay.common.object_storage.client import (
    RETRY_DELAYS,
    confirm_empty_listing,
    delete_object,
    open_bucket,
    put_object,
)
from forebay.common.object_storage.clouds import CloudAccess
from forebay.common.object_storage.errors import BUSY, StorageError, converted
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import lease
from forebay_spark.storage.base import ConflictError, FileInfo, Storage, UnfencedError

if TYPE_CHECKING:
    from obstore import ObjectMeta, PutMode

RETRYABLE = (0, 408, 409, 429, 500, 502, 503, 504)
"""The HTTP statuses after which a conditional write is retried. 0 stands for no response.

S3 returns 409 during another conditional write of the same object, and Google 429 for a second write within a second.
"""
SMALL_BYTES = 1 << 20


class S3Storage(Storage):
    """A `Storage` for the objects of one S3 bucket. It uses each object's ETag as its version."""

    _version_key: Literal["e_tag", "version"] = "e_tag"

    def __init__(self, access: S3Access | CloudAccess, location: Location) -> None:
        """Check the endpoint, the credentials and the bucket. Raises `StorageError`."""
        self._open_bucket = partial(open_bucket, access, location.bucket)
        # With the retries that suit a running job, a wrong endpoint would take minutes to report.
        self._store = self._open_bucket(retries=1)
        try:
            self._check_server(location)
        except StorageError as error:
            if error.status not in BUSY:
                raise
            self._store = self._open_bucket()
            self._check_server(location)
        self._store = self._open_bucket(request_bytes=SMALL_BYTES)
        self._without_retries = self._open_bucket(retries=0, request_bytes=SMALL_BYTES)

    def exists(self, location: Location) -> bool:
        """Return whether the location exists, either as an object or as a directory with objects in it."""
        return self.is_directory(location) or self.version(location) is not None

    def is_directory(self, location: Location) -> bool:
        """Return whether there is an object with this prefix."""
        return not _key(location) or self._has_objects(location)

    def files(self, directory: Location) -> list[FileInfo]:
        """List the objects with this prefix, except the markers that other clients create for directories."""
        with converted(f"list {directory}"):
            entries = self._store.list(_key(directory)).collect()
        bucket = replace(directory, path=PurePosixPath("/"))
        found = [FileInfo(bucket / item["path"], item["size"], item["last_modified"].timestamp()) for item in entries]
        parents = {directory, *(file.location.parent for file in found)}
        # obstore drops the slash that ends a marker's key, so there is no object with the key that it lists.
        # See https://github.com/apache/arrow-rs-object-store/issues/511.
        return sorted(
            file for file in found if file.size or (file.location not in parents and self._head(file.location))
        )

    def directories(self, directory: Location) -> list[str]:
        """Return the sorted names of a directory's subdirectories, which S3 calls common prefixes."""
        with converted(f"list {directory}"):
            prefixes = self._store.list_with_delimiter(_key(directory))["common_prefixes"]
        return sorted({PurePosixPath(prefix).name for prefix in prefixes})

    def read(self, file: Location) -> bytes:
        """Download the object."""
        return self.read_versioned(file)[0]

    def write(self, file: Location, data: bytes) -> None:
        """Upload the object, which becomes visible when it is complete."""
        put_object(self._store, _key(file), data, f"write {file}")

    def version(self, file: Location) -> str | None:
        """Return the object's version, which is empty if the server sends none."""
        return (found[self._version_key] or "") if (found := self._head(file)) else None

    def read_versioned(self, file: Location) -> tuple[bytes, str]:
        """Download the object, and return its contents and its version."""
        with converted(f"read {file}"):
            response = self._store.get(_key(file))
            version = response.meta[self._version_key] or ""
            return bytes(response.bytes()), version

    def replace(self, file: Location, data: bytes, version: str | None) -> str:
        """Overwrite an S3 object if it still has `version` (its ETag), and return its new version.

        If `version` is None, the object must not exist yet.
        """
        return self._put_if(file, memoryview(data), version)

    def move_if_unchanged(self, source: Location, target: Location, version: str | None) -> None:
        """Move an object, on the condition that the target still has the given version.

        The object is downloaded and uploaded again, because few servers support such a condition on a server-side copy.
        """
        with tempfile.TemporaryFile() as file:
            with converted(f"read {source}"):
                file.writelines(self._store.get(_key(source)))
            file.flush()
            contents = mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) if file.tell() else b""
            self._put_if(target, memoryview(contents), version)
        self._delete_object(source)

    def move(self, source: Location, target: Location) -> None:
        """Move an S3 object: copy it, check that the copy exists with the right size, and delete the original."""
        action = f"move {source} to {target}"
        original = self._head(source)
        with converted(action):
            self._store.copy(_key(source), _key(target))
        # A copy can fail after its status was sent, which obstore notices only for some errors.
        copy = self._head(target)
        if not (
            original
            and copy
            and copy["size"] == original["size"]
            and copy["last_modified"] >= original["last_modified"]
        ):
            raise StorageError(f"cannot {action}: the server has not made the copy, so run the job again")
        self._delete_object(source)

    def delete(self, location: Location) -> None:
        """Delete all objects in a directory, or the single object at the location if there are none.

        The empty objects that other clients create to represent directories are not deleted.
        """
        for file in [info.location for info in self.files(location)] or [location]:
            self._delete_object(file)

    def lock(self, directory: Location) -> AbstractContextManager[Callable[[], None]]:
        """Lock a directory with a lease, which is renewed during the block."""
        return lease.hold_lease(self, directory, lease.DURATION)

    def _check_server(self, location: Location) -> None:
        if not self._has_objects(location):
            confirm_empty_listing(self._store, f"{_key(location)}/", f"list {location}")

    def _put_if(self, file: Location, contents: memoryview, version: str | None) -> str:
        """Write an object if it still has the given version, and return its new version.

        This method retries failed requests itself, instead of leaving that to obstore. If a successful write's response
        is lost, the retry conflicts with that write, and obstore would report this as an ordinary conflict.
        """
        mode = cast("PutMode", "create" if version is None else {self._version_key: version})
        store = self._without_retries if len(contents) <= SMALL_BYTES else self._open_bucket(0, len(contents))
        attempt = 0
        while True:
            try:
                with converted(f"write {file}"):
                    return store.put(_key(file), contents, mode=mode)[self._version_key] or ""
            except FileNotFoundError:
                raise ConflictError.at(file) from None
            except StorageError as error:
                if error.status == HTTPStatus.NOT_IMPLEMENTED:
                    raise UnfencedError(f"the server of {file} has no conditional writes: upgrade the server") from None
                if error.status == HTTPStatus.PRECONDITION_FAILED:
                    if attempt and (written := self._version_if_equal(file, contents)):
                        return written
                    raise ConflictError.at(file) from None
                if error.status not in RETRYABLE or attempt == len(RETRY_DELAYS):
                    raise
            time.sleep(RETRY_DELAYS[attempt])
            attempt += 1

    def _version_if_equal(self, file: Location, contents: memoryview) -> str | None:
        with suppress(FileNotFoundError), converted(f"read {file}"):
            response = self._store.get(_key(file))
            version = response.meta[self._version_key]
            stored = hashlib.sha256()
            for chunk in response:
                stored.update(chunk)
            if stored.digest() == hashlib.sha256(contents).digest():
                return version
        return None

    def _head(self, file: Location) -> ObjectMeta | None:
        with suppress(FileNotFoundError), converted(f"access {file}"):
            return self._store.head(_key(file))
        return None

    def _delete_object(self, file: Location) -> None:
        if key := _key(file):  # without one, the request would delete the bucket
            delete_object(self._store, key, f"delete {file}")

    def _has_objects(self, directory: Location) -> bool:
        with converted(f"list {directory}"):
            return any(self._store.list(_key(directory), chunk_size=1))


def _key(location: Location) -> str:
    return str(location.path).lstrip("/")
