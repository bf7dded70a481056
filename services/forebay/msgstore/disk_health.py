"""The policy for disk errors: a lack of space or file descriptors is retried, and other failures end all writing."""

import asyncio
import errno
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from threading import Lock
from time import perf_counter
from typing import NoReturn

from forebay.common.library_log import LibraryLogger
from forebay.msgstore.disk import Disk, File, settle
from forebay.msgstore.errors import DiskFullError, MessageStoreError, StoreFailedError
from forebay.msgstore.reserve import NO_SPACE
from forebay.msgstore.stats import QueueIndexStats

log = LibraryLogger(__name__)


class DiskFault:
    """Holds the first fatal disk error of a data directory.

    Thread-safe. Once it has an error, no component that shares this object writes again until the data has been
    recovered.
    """

    def __init__(self) -> None:
        self.error: StoreFailedError | None = None
        self._lock = Lock()
        self._listeners: list[Callable[[], object]] = []

    def record(self, error: StoreFailedError) -> StoreFailedError:
        """Record an error unless there is an earlier one, and return the first."""
        with self._lock:
            if self.error is None:
                log.critical("writing has stopped after a disk error", error=str(error))
                self.error = error
                for listener in self._listeners:
                    listener()
            return self.error

    async def watch(self) -> NoReturn:
        """Wait until any thread records a fatal disk error, and then raise that error."""
        loop = asyncio.get_running_loop()
        failed = asyncio.Event()

        def listener() -> None:
            loop.call_soon_threadsafe(failed.set)

        with self._lock:
            self._listeners.append(listener)
        try:
            while self.error is None:
                await failed.wait()
            raise self.error
        finally:
            with self._lock:
                self._listeners.remove(listener)


class DiskHealth:
    """Syncs the files of one directory, and translates their errors into this package's exceptions."""

    def __init__(self, disk: Disk, directory: str, stats: QueueIndexStats, fault: DiskFault) -> None:
        self._disk = disk
        self._directory = directory
        self._stats = stats
        self._fault = fault
        self._deferred: set[str] | None = None

    def check(self) -> None:
        """Raise `StoreFailedError` if the disk has failed before."""
        if self._fault.error:
            raise self._fault.error

    def translate_error(self, error: OSError) -> MessageStoreError:
        """Convert an `OSError` to the message store's exception, and return it.

        A lack of space or file descriptors becomes `DiskFullError`, because a retry may succeed. Any other error is
        recorded as fatal.
        """
        if error.errno in NO_SPACE:
            return DiskFullError(
                f"disk full while writing {self._directory} ({error}): free space or enlarge the volume"
            )
        if error.errno in (errno.EMFILE, errno.ENFILE):
            return DiskFullError(f"cannot open a file in {self._directory} ({error}): raise the limit of open files")
        return self.fail(error)

    def fail(self, error: OSError) -> StoreFailedError:
        """Record `error` as a fatal disk error, which stops all writing, and return the exception to raise."""
        problem = f"disk error in {self._directory} ({error}): check the disk, then restart"
        return self._fault.record(StoreFailedError(problem))

    def sync(self, file: File) -> None:
        """Sync a file. Raises `StoreFailedError`."""
        if self._deferred is not None:
            self._deferred.add(file.name)
            return
        begun = perf_counter()
        try:
            file.datasync()
        except OSError as error:
            raise self.fail(error) from error
        self._stats.syncs += 1
        self._stats.sync_seconds += perf_counter() - begun

    def sync_directory(self) -> None:
        """Sync the directory, so that the creation, renaming and deletion of its files are durable.

        Raises `OSError`.
        """
        if self._deferred is None:
            self._disk.sync_folder(self._directory)
        else:
            self._deferred.add(self._directory)

    def settle(self, file: File) -> None:
        """Sync a file and evict it from the page cache, so that recovery reads what is on disk.

        Raises `StoreFailedError`.
        """
        try:
            settle(file)
        except OSError as error:
            raise self.fail(error) from error

    @contextmanager
    def deferring(self, names: set[str]) -> Iterator[None]:
        """Postpone disk syncs inside a `with` block.

        The names of the files and directories to sync are collected in `names` instead.
        """
        self._deferred = names
        try:
            yield
        finally:
            self._deferred = None

    def sync_deferred(self, names: set[str]) -> None:
        """Sync the files and the directory in `names`, which were collected in a `deferring` block.

        Raises `OSError` or `StoreFailedError`.
        """
        for name in sorted(names - {self._directory}):
            with suppress(FileNotFoundError), closing(self._disk.open(name)) as file:
                self.sync(file)
        if self._directory in names:
            self.sync_directory()
