"""The message store's single writer: append a batch to the current file, sync it, then update the index."""

import errno
from contextlib import suppress
from itertools import islice
from threading import Condition, Lock
from time import perf_counter
from typing import NamedTuple

from forebay.common.library_log import LibraryLogger
from forebay.msgstore.bodies.flying_writes import FlyingWrite
from forebay.msgstore.bodies.index import Location, make_address
from forebay.msgstore.bodies.message_file import MessageFile
from forebay.msgstore.bodies.settings import StoreSettings
from forebay.msgstore.bodies.shared_state import SharedState
from forebay.msgstore.disk import Buffer, Disk
from forebay.msgstore.disk_health import DiskFault
from forebay.msgstore.errors import DiskFullError, MessageStoreError, StoreFailedError
from forebay.msgstore.record import HEAD_SIZE, Codec, FileHead, encode_file_head
from forebay.msgstore.reserve import NO_SPACE as NO_SPACE
from forebay.msgstore.reserve import Reserve

NO_DESCRIPTOR = frozenset({errno.EMFILE, errno.ENFILE})

MAX_GC_BACKLOG = 4
"""Number of files awaiting garbage collection above which writes are throttled."""

THROTTLE_TIMEOUT = 1.0
"""Maximum seconds that the writer waits for garbage collection before it starts a new message file.

Using more disk space is better than stalling.
"""


log = LibraryLogger(__name__)


def file_name(directory: str, number: int) -> str:
    """Return the path of a message file."""
    return f"{directory}/{number:010d}.messages"


def disk_size(writes: list[FlyingWrite]) -> int:
    """Return the bytes of disk space that these messages take in a message file, including their headers."""
    return sum([write.size for write in writes]) + len(writes) * HEAD_SIZE


class MessageFileFactory:
    """Creates and deletes a store's message files."""

    def __init__(self, disk: Disk, directory: str, codec: Codec, shared: SharedState) -> None:
        self._disk = disk
        self._directory = directory
        self._codec = codec
        self._shared = shared

    def create(self) -> MessageFile:
        """Create a file with a header, and sync its directory. If `OSError` is raised, no file is left."""
        number = self._shared.new_number()
        file = MessageFile(number, file_name(self._directory, number))
        handle = self._disk.create(file.name)
        try:
            handle.append([encode_file_head(FileHead(number, self._codec.marker))])
            self._disk.sync_folder(self._directory)
        except OSError:
            handle.close()
            self._unlink(file)
            raise
        self._shared.add_file(file, handle)
        return file

    def delete(self, file: MessageFile) -> None:
        """Delete a file that no index entry points to."""
        self._shared.forget_file(file)
        self._unlink(file)

    def _unlink(self, file: MessageFile) -> None:
        try:
            self._disk.unlink(file.name)
        except OSError as error:
            log.error("cannot delete a message file", file=file.name, error=str(error))


class WriteThrottle:
    """Limits disk usage by slowing the message writer down while garbage collection is behind.

    Before the writer starts a new message file, it waits for an old one to be deleted.
    """

    def __init__(self, shared: SharedState) -> None:
        self._shared = shared
        self._changed = Condition()
        self._credit = 0
        self._idle = False

    def wait(self) -> None:
        """Block until garbage collection has caught up enough for the writer to create another message file.

        Waits for at most `THROTTLE_TIMEOUT` seconds.
        """
        with self._changed:
            if not self._may_proceed():
                self._changed.wait_for(self._may_proceed, THROTTLE_TIMEOUT)
            self._credit = max(0, self._credit - 1)

    def add_credit(self, files: int) -> None:
        """Record that garbage collection has deleted this many message files.

        Each deletion lets the writer start one new file without waiting. At most `MAX_GC_BACKLOG` such credits are
        kept.
        """
        with self._changed:
            # Cap the credit, so that old deletions do not excuse falling behind now.
            self._credit = min(self._credit + files, MAX_GC_BACKLOG)
            self._changed.notify_all()

    def set_idle(self, *, idle: bool) -> None:
        """Record whether garbage collection is unable to proceed, in which case the writer does not wait for it."""
        with self._changed:
            self._idle = idle
            self._changed.notify_all()

    def _may_proceed(self) -> bool:
        return self._idle or self._credit > 0 or self._shared.backlog <= MAX_GC_BACKLOG


class UrgentWrites(list[FlyingWrite]):
    """A batch of message writes that may use all free disk space, and part of the emergency reserve.

    This is allowed because storing these messages frees disk space elsewhere.
    """


class _TouchedFile(NamedTuple):
    file: MessageFile
    size: int | None
    """The message file's size in bytes before the current batch of writes, or None if that batch created it."""


class Writer:
    """Writes, syncs and indexes batches of submitted messages. Any thread may call `commit` and `seal_garbage`."""

    def __init__(
        self,
        disk: Disk,
        shared: SharedState,
        factory: MessageFileFactory,
        codec: Codec,
        settings: StoreSettings,
        throttle: WriteThrottle,
        reserve: Reserve,
        fault: DiskFault,
        *,
        sync: bool,
    ) -> None:
        self._reserve = reserve
        self._lock = Lock()
        """Serializes writes to the message file that is being appended to, and changes of which file that is."""
        self._disk = disk
        self._throttle = throttle
        self._shared = shared
        self._factory = factory
        self._codec = codec
        self._settings = settings
        self._sync = sync
        self._stats = shared.stats
        self.stamp = 1
        """The serial number of the next record."""
        self.current: MessageFile | None = None
        self.fault = fault

    @property
    def failed(self) -> StoreFailedError | None:
        """The fatal disk error that has stopped all writing, or None if there has been none."""
        return self.fault.error

    def commit(self, batch: list[list[FlyingWrite]]) -> None:
        """Write a batch of messages to disk, sync them, and add them to the message index.

        Raises `DiskFullError` if disk space or file descriptors run out; nothing of the batch is kept, and later
        batches may succeed. Raises `StoreFailedError` for any other disk error, and for every batch after that.
        """
        with self._lock:
            self._commit([write for put in batch for write in put], all(type(put) is UrgentWrites for put in batch))

    def seal_garbage(self, min_bytes: int) -> None:
        """Stop appending to the current message file if most of it is garbage, so that it can be collected.

        Do nothing if it has less than `min_bytes` of garbage.
        """
        with self._lock:
            if (file := self.current) and file.mostly_garbage and file.garbage >= min_bytes and not self.failed:
                self.current = None
                self._shared.seal([file])

    def _commit(self, writes: list[FlyingWrite], urgent: bool) -> None:
        try:
            while writes:
                before = self.current
                locations, touched = self._write(self._shared.choose(writes), urgent)
                writes = self._shared.settle(writes, locations)
                left = {file.number: file for file in (before, *touched) if file and file is not self.current}
                self._shared.seal(left.values())
        except Exception:
            self._shared.abandon(writes)
            raise

    def fail(self, error: OSError) -> StoreFailedError:
        """Record a fatal disk error. Writing stops, because the state of the disk is unknown until recovery."""
        return self.fault.record(StoreFailedError(f"the disk failed ({error}): check the disk, then restart"))

    def _write(self, writes: list[FlyingWrite], urgent: bool) -> tuple[dict[bytes, Location], list[MessageFile]]:
        if self.failed:
            raise self.failed
        if not writes:
            return {}, []
        before = self.current
        touched: list[_TouchedFile] = []
        try:
            self._check_space(writes, urgent)
            locations = self._append(writes, touched)
        except OSError as error:
            raise self._roll_back(before, touched, error) from error
        files = [file for file, _ in touched]
        try:
            self._sync_files(files)
        except OSError as error:
            # Recovery would prefer these records to the copies in the write-ahead log, which are known to be good.
            with suppress(OSError):
                self._take_back(before, touched)
            raise self.fail(error) from error
        self._stats.writes += len(writes)
        return locations, files

    def _check_space(self, writes: list[FlyingWrite], urgent: bool) -> None:
        needed = disk_size(writes)
        free = self._disk.free_bytes() - (0 if urgent else self._settings.reserve)
        if needed > free and not (urgent and self._reserve.make_room(needed)):
            raise OSError(errno.ENOSPC, f"{needed} bytes to write, {max(free, 0)} free above the reserve")

    def _append(self, writes: list[FlyingWrite], touched: list[_TouchedFile]) -> dict[bytes, Location]:
        locations: dict[bytes, Location] = {}
        head = self._codec.head
        while len(locations) < len(writes):
            file = self._writable(touched)
            buffers: list[Buffer] = []
            start = at = make_address(file.number, file.size)
            limit = make_address(file.number, self._settings.file_size)
            for stamp, write in enumerate(islice(writes, len(locations), None), self.stamp):
                id, parts, size = write.id, write.parts, write.size
                buffers.append(head(id, parts, size, stamp))
                buffers += parts
                locations[id] = at, size
                at += HEAD_SIZE + size
                if at >= limit:
                    break
            self.stamp = stamp + 1
            file.opened.append(buffers)
            file.size += at - start
            self._stats.written_bytes += at - start
        return locations

    def _writable(self, touched: list[_TouchedFile]) -> MessageFile:
        file = self.current
        if file is None or file.size >= self._settings.file_size:
            self._throttle.wait()
            self.current = file = self._factory.create()
            touched.append(_TouchedFile(file, None))
        else:
            touched.append(_TouchedFile(file, file.size))
        return file

    def _roll_back(self, before: MessageFile | None, touched: list[_TouchedFile], error: OSError) -> MessageStoreError:
        """Undo the writes of a failed batch, and return the exception to raise."""
        if error.errno not in NO_SPACE | NO_DESCRIPTOR:
            self.current = before
            return self.fail(error)
        try:
            self._take_back(before, touched)
        except OSError as later:
            return self.fail(later)
        if error.errno in NO_DESCRIPTOR:
            return DiskFullError(f"cannot create a message file ({error}): raise the limit of open files")
        self._stats.disk_full += 1
        return DiskFullError(f"disk full while writing messages ({error}): free space or enlarge the volume")

    def _take_back(self, before: MessageFile | None, touched: list[_TouchedFile]) -> None:
        self.current = before
        for file, size in touched:
            if size is None:
                self._factory.delete(file)
            else:
                file.opened.truncate(size)
                file.size = size

    def _sync_files(self, files: list[MessageFile]) -> None:
        if not self._sync:
            return
        for file in files:
            begun = perf_counter()
            file.opened.datasync()
            self._stats.syncs += 1
            self._stats.sync_seconds += perf_counter() - begun
