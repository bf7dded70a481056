"""The policy for disk errors: a full disk is retried, and any other failed write or sync ends all writing."""

import asyncio
import errno
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from threading import Lock
from time import perf_counter
from typing import NoReturn

from forebay.msgstore.disk import Disk, File, settle
from forebay.msgstore.errors import DiskFullError, MessageStoreError, StoreFailedError
from forebay.msgstore.reserve import NO_SPACE
from forebay.msgstore.stats import QueueIndexStats
from forebay.util.library_log import LibraryLogger

log = LibraryLogger(__name__)


class DiskFault:
    """The first fatal error in a data directory. Nothing that shares it writes again before a recovery. Thread-safe."""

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
        """Wait until there is an error, on whichever thread it occurs, and raise it."""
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
        """Return `DiskFullError` if a retry may succeed. Record any other error as fatal; see `check`."""
        if error.errno in NO_SPACE:
            return DiskFullError(
                f"disk full while writing {self._directory} ({error}): free space or enlarge the volume"
            )
        if error.errno in (errno.EMFILE, errno.ENFILE):
            return DiskFullError(f"cannot open a file in {self._directory} ({error}): raise the limit of open files")
        return self.fail(error)

    def fail(self, error: OSError) -> StoreFailedError:
        """Record an error as fatal."""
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
        """Make the file names durable. Raises `OSError`."""
        if self._deferred is None:
            self._disk.sync_folder(self._directory)
        else:
            self._deferred.add(self._directory)

    def settle(self, file: File) -> None:
        """See `disk.settle`. Raises `StoreFailedError`."""
        try:
            settle(file)
        except OSError as error:
            raise self.fail(error) from error

    @contextmanager
    def deferring(self, names: set[str]) -> Iterator[None]:
        """Within the block, syncs only add the name of their file or directory to a set."""
        self._deferred = names
        try:
            yield
        finally:
            self._deferred = None

    def sync_deferred(self, names: set[str]) -> None:
        """Make up for the syncs that `deferring` has collected. Raises `OSError` or `StoreFailedError`."""
        for name in sorted(names - {self._directory}):
            with suppress(FileNotFoundError), closing(self._disk.open(name)) as file:
                self.sync(file)
        if self._directory in names:
            self.sync_directory()
