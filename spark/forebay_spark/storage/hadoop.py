"""Accesses files through Hadoop's file systems in Spark's JVM.

This is used for URI schemes for which Forebay has no client, and for S3 if the settings work only with Hadoop's S3A
connector. It is also used for plain files on Azure and Google Cloud, if Spark has the connector for that cloud.
"""

from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, closing, contextmanager, suppress
from dataclasses import replace
from pathlib import PurePosixPath
from typing import TYPE_CHECKING, Any

from pyspark.errors import PySparkException

from forebay.common.object_storage.errors import DEFAULT_REMEDY, REMEDIES
from forebay_spark.errors import OptionError, StorageError
from forebay_spark.runtime.connect import Py4JJavaError, has_jvm
from forebay_spark.runtime.locations import Location
from forebay_spark.runtime.s3_libraries import INSTALL_REMEDY
from forebay_spark.storage import lease
from forebay_spark.storage.base import ConflictError, FileInfo, Storage, UnfencedError

if TYPE_CHECKING:
    from pyspark.sql import SparkSession

PROBE_SETTINGS = {
    "fs.s3a.retry.limit": "1",
    "fs.s3a.attempts.maximum": "1",
    "fs.s3a.connection.establish.timeout": "15s",
    "fs.s3a.connection.timeout": "15s",
}
"""S3A settings with few retries, for the first check of a bucket.

With the defaults, which suit a running job, a wrong endpoint would take minutes to report.
"""
S3A_REMEDIES = {
    "ClassNotFoundException": INSTALL_REMEDY,
    "UnknownStoreException": REMEDIES["NoSuchBucket"],
    "AccessDeniedException": REMEDIES["AccessDenied"],
    "AWSRedirectException": REMEDIES["PermanentRedirect"],
}
HADOOP_REMEDY = "check the URI, and that Spark has the libraries and the spark.hadoop settings of this file system"
CHUNK_BYTES = 4 << 20
"""Bytes passed to or from the JVM at once. It needs several times as much memory for them."""
_CONDITION = "fs.option.create.conditional.overwrite"


class HadoopStorage(Storage):
    """A `Storage` that accesses files through a Hadoop file system in Spark's JVM.

    Locks and conditional writes are supported only on S3.
    """

    def __init__(self, spark: SparkSession, location: Location) -> None:
        context: Any = spark.sparkContext
        self._hadoop = context._jvm.org.apache.hadoop
        self._configuration = context._jsc.hadoopConfiguration()
        self._is_s3 = bool(location.bucket)
        with converted(f"access {location}"):
            if self._is_s3:
                self._probe(location)
            self._files = self._path(location).getFileSystem(self._configuration)

    def exists(self, location: Location) -> bool:
        """Return whether there is a file or directory."""
        with converted(f"access {location}"):
            return bool(self._files.exists(self._path(location)))

    def is_directory(self, location: Location) -> bool:
        """Return whether there is a directory."""
        with converted(f"access {location}"):
            return bool(self._files.isDirectory(self._path(location)))

    def files(self, directory: Location) -> list[FileInfo]:
        """List the directory recursively."""
        found = []
        try:
            with converted(f"list {directory}"):
                listing = self._files.listFiles(self._path(directory), True)
                while listing.hasNext():
                    status = listing.next()
                    file = replace(directory, path=PurePosixPath(status.getPath().toUri().getPath()))
                    found.append(FileInfo(file, status.getLen(), status.getModificationTime() / 1000))
        except FileNotFoundError:
            return []
        return sorted(found)

    def directories(self, directory: Location) -> list[str]:
        """Return the sorted names of a directory's immediate subdirectories."""
        with suppress(FileNotFoundError), converted(f"list {directory}"):
            listing = self._files.listStatus(self._path(directory))
            return sorted(status.getPath().getName() for status in listing if status.isDirectory())
        return []

    def read(self, file: Location) -> bytes:
        """Download the file."""
        with converted(f"read {file}"):
            stream = self._files.open(self._path(file))
            with closing(stream):
                data = b"".join(iter(lambda: bytes(stream.readNBytes(CHUNK_BYTES)), b""))
                # If the JVM has no memory for an answer, py4j repeats the call, which returns the following bytes.
                if len(data) != stream.getPos():
                    raise StorageError(f"cannot read {file}: the JVM is out of memory, so raise spark.driver.memory")
                return data

    def write(self, file: Location, data: bytes) -> None:
        """Upload the file. Except on object storage, readers may see a part of it meanwhile."""
        with converted(f"write {file}"):
            stream = self._files.create(self._path(file), True)
            for start in range(0, len(data), CHUNK_BYTES):
                stream.write(data[start : start + CHUNK_BYTES])
            stream.close()

    def version(self, file: Location) -> str | None:
        """Return the object's ETag."""
        self._require_s3(file)
        with suppress(FileNotFoundError), converted(f"access {file}"):
            return str(self._files.getFileStatus(self._path(file)).getEtag())
        return None

    def read_versioned(self, file: Location) -> tuple[bytes, str]:
        """Return a file's contents and its version. The version is empty unless the file is on S3.

        The version is read before the contents. If the file changes in between, the version is outdated, so a later
        conditional write fails safely.
        """
        if not self._is_s3:
            return self.read(file), ""
        if (version := self.version(file)) is None:
            raise FileNotFoundError(f"cannot read {file}: no such object")
        return self.read(file), version

    def replace(self, file: Location, data: bytes, version: str | None) -> str:
        """Overwrite an S3 object through Hadoop if it still has `version`, and return its new version."""
        with self._created_if_unchanged(file, version) as stream:
            stream.write(data)
        # S3A does not return the new version, and the current one could be another run's.
        written = self.version(file)
        if written is None or self.read(file) != data:
            raise ConflictError.at(file)
        return written

    def move_if_unchanged(self, source: Location, target: Location, version: str | None) -> None:
        """Move an object, on the condition that the target still has the given version.

        The data is copied within the JVM, because passing it through Python would take several times its size in
        memory.
        """
        with converted(f"read {source}"):
            contents = self._files.open(self._path(source))
        with closing(contents), self._created_if_unchanged(target, version) as stream:
            self._hadoop.io.IOUtils.copyBytes(contents, stream, 1 << 20, False)
        self.delete(source)

    @contextmanager
    def _created_if_unchanged(self, file: Location, version: str | None) -> Iterator[Any]:
        """Yield an output stream whose contents become the S3 object `file` when the `with` block exits normally.

        Raises `ConflictError` if the object's current version (ETag) is not `version`. If `version` is None, the object
        must not exist yet.
        """
        self._require_s3(file)
        try:
            with converted(f"write {file}"):
                if not self._files.hasPathCapability(self._path(file), _CONDITION):
                    raise UnfencedError(
                        f"with these fs.s3a settings, a conditional write to {file} needs Hadoop 3.4.2: "
                        "use Spark 4.1 or later"
                    )
                builder = self._files.createFile(self._path(file)).overwrite(True)
                condition = (_CONDITION, "true") if version is None else (f"{_CONDITION}.etag", version)
                stream = builder.must(*condition).build()
                try:
                    yield stream
                except BaseException:
                    stream.abort()  # closing the stream would publish a truncated object
                    raise
                stream.close()
        except FileNotFoundError:
            raise ConflictError.at(file) from None
        except StorageError as error:
            if "RemoteFileChangedException" in str(error) or "FileAlreadyExistsException" in str(error):
                raise ConflictError.at(file) from None
            raise

    def move(self, source: Location, target: Location) -> None:
        """Copy the object and delete the source."""
        self._require_s3(target)
        with converted(f"move {source} to {target}"):
            origin, destination = self._path(source), self._path(target)
            if self._files.exists(destination):
                # S3A's rename refuses to overwrite, and deleting the target first would not be atomic.
                self._copy(origin, destination)
                self._files.delete(origin, False)
            elif not self._files.rename(origin, destination):
                raise StorageError(f"cannot move {source} to {target}: run the job again")

    def delete(self, location: Location) -> None:
        """Delete the file or the tree."""
        with converted(f"delete {location}"):
            self._files.delete(self._path(location), True)

    def lock(self, directory: Location) -> AbstractContextManager[Callable[[], None]]:
        """Lock a directory on S3 with a lease, which is renewed during the block."""
        self._require_s3(directory)
        return lease.hold_lease(self, directory, lease.DURATION)

    def check_writable(self, directory: Location) -> None:
        """Check that a directory is writable. Raises `OptionError` unless it is on S3."""
        self._require_s3(directory)
        super().check_writable(directory)

    def check_fencing(self, directory: Location) -> None:
        """Check that the storage supports conditional writes, which keep two jobs from overwriting each other.

        Raises `OptionError` or `UnfencedError` if it does not.
        """
        self._require_s3(directory)
        super().check_fencing(directory)

    def _require_s3(self, location: Location) -> None:
        if not self._is_s3:
            raise OptionError(
                f"this job cannot write to {location.file_system}, because Hadoop has no conditional write there "
                "to stop a stalled run from undoing a later one: specify a mounted path or s3://BUCKET/PATH"
            )

    def _copy(self, origin: Any, destination: Any) -> None:
        source, target = self._files.open(origin), self._files.create(destination, True)
        try:
            self._hadoop.io.IOUtils.copyBytes(source, target, 1 << 20, False)
        except BaseException:
            target.abort()  # closing the stream would publish a truncated object
            raise
        finally:
            source.close()
        target.close()

    def _path(self, location: Location) -> Any:
        return self._hadoop.fs.Path(location.uri)

    def _probe(self, location: Location) -> None:
        configuration = self._hadoop.conf.Configuration(self._configuration)
        for key, value in PROBE_SETTINGS.items():
            configuration.set(key, value)
        files = self._hadoop.fs.FileSystem.newInstance(self._path(location).toUri(), configuration)
        try:
            # S3A answers for the root of a bucket without a request.
            files.exists(self._path(location / "_probe"))
        finally:
            files.close()


def has_connector(spark: SparkSession, location: Location) -> bool:
    """Return whether Spark has the classes for a location's scheme. This contacts no server."""
    if not has_jvm(spark):
        return False
    context: Any = spark.sparkContext
    scheme = location.uri.partition(":")[0]
    try:
        context._jvm.org.apache.hadoop.fs.FileSystem.getFileSystemClass(scheme, context._jsc.hadoopConfiguration())
    except Py4JJavaError:
        return False
    return True


@contextmanager
def converted(action: str) -> Iterator[None]:
    """Convert Java's exceptions to `FileNotFoundError` or `StorageError`."""
    try:
        yield
    except Py4JJavaError as error:
        cause = str(error.java_exception.toString()).partition("\n")[0]
        if cause.startswith("java.io.FileNotFoundException"):
            raise FileNotFoundError(f"cannot {action}: no such object") from None
        remedy = next((remedy for name, remedy in S3A_REMEDIES.items() if name in cause), DEFAULT_REMEDY)
        remedy = remedy if "s3a://" in action else HADOOP_REMEDY
        raise StorageError(f"cannot {action}: {remedy} ({cause})") from None
    except PySparkException as error:
        raise StorageError(f"cannot {action}: check the spark.hadoop settings ({str(error).strip()})") from None
