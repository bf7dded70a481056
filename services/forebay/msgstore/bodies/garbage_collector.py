"""Garbage collection: a thread that merges pairs of mostly-garbage message files and deletes empty ones."""

import errno
from collections.abc import Iterable, Sequence
from threading import Event, Thread
from time import sleep

from forebay.common.library_log import LibraryLogger
from forebay.msgstore.bodies.index import Address, make_address
from forebay.msgstore.bodies.message_file import MessageFile
from forebay.msgstore.bodies.shared_state import SharedState
from forebay.msgstore.bodies.writer import NO_DESCRIPTOR, MessageFileFactory, Writer, WriteThrottle
from forebay.msgstore.disk import Disk
from forebay.msgstore.errors import StoreFailedError
from forebay.msgstore.record import FILE_HEAD_SIZE, HEAD_SIZE, Codec
from forebay.msgstore.reserve import NO_SPACE, Reserve
from forebay.msgstore.scan import ScannedRecord, Scanner

YIELD_SECONDS = 50e-6
"""Seconds that the garbage collector sleeps after each block of a file.

The pause lets the event loop get the GIL promptly.
"""

RETRY_SECONDS = 1.0
"""Delay before retrying a collection that ran out of disk space or file descriptors."""

_TRANSIENT_ERRORS = NO_SPACE | NO_DESCRIPTOR

log = LibraryLogger(__name__)

_Move = tuple[bytes, Address, Address, int]


def yield_gil() -> None:
    """Sleep briefly to let other threads run."""
    sleep(YIELD_SECONDS)


class Collector:
    """The garbage collector of one message store."""

    def __init__(
        self,
        disk: Disk,
        shared: SharedState,
        factory: MessageFileFactory,
        codec: Codec,
        writer: Writer,
        throttle: WriteThrottle,
        reserve: Reserve,
        *,
        sync: bool,
    ) -> None:
        self._reserve = reserve
        self._lone_garbage: int | None = None
        self._disk = disk
        self._throttle = throttle
        self._shared = shared
        self._factory = factory
        self._codec = codec
        self._writer = writer
        self._sync = sync
        self._work = Event()
        self._closed = False
        self._thread = Thread(target=self._run, name="msgstore-gc", daemon=True)

    def start(self) -> None:
        """Start the garbage collection thread."""
        self._shared.wake = self._work.set
        self._work.set()
        self._thread.start()

    def collect_lone_file(self, min_garbage: int) -> None:
        """Let the next garbage collection compact a single file that has at least `min_garbage` bytes of garbage.

        Normally the collector only merges pairs of files. In either case, a file must be more than half garbage.
        """
        self._lone_garbage = min_garbage
        self._work.set()

    def close(self) -> None:
        """Stop the garbage collection thread, and wait until it has finished the files that it is merging."""
        self._closed = True
        self._throttle.set_idle(idle=True)
        self._work.set()
        self._thread.join()

    def _run(self) -> None:
        has_space = True
        while not self._closed:
            self._work.wait(None if has_space else RETRY_SECONDS)
            self._work.clear()
            had_space, has_space = has_space, self.collect()
            self._throttle.set_idle(idle=self._closed or not has_space)
            if not has_space:
                # Unlocking the files signaled new work. Clear it, or the retry would not be delayed.
                self._work.clear()
            if had_space and not has_space and not self._writer.failed:
                log.warning(
                    "not enough disk space or file descriptors for garbage collection: retrying",
                    retry_seconds=RETRY_SECONDS,
                )

    def collect(self) -> bool:
        """Run garbage collection until no file is left to merge or delete. Any thread may call this.

        Return False if an error, such as a full disk, interrupted it.
        """
        self._delete_files()
        lone_garbage, self._lone_garbage = self._lone_garbage, None
        while not self._closed and self._writer.failed is None:
            pair = self._shared.lock_sources(lone_garbage)
            if not pair:
                break
            if not self._combine(pair):
                return False
            self._delete_files()
        return True

    def _delete_files(self) -> None:
        for file in self._shared.deletable():
            try:
                self._disk.unlink(file.name)
            except OSError as error:
                log.error("cannot delete a message file", file=file.name, error=str(error))
            self._shared.stats.gc_deleted_files += 1
            self._throttle.add_credit(1)

    def _combine(self, pair: Sequence[MessageFile]) -> bool:
        try:
            # A copy that cannot fit would take the last free space from acknowledgements for a moment.
            size = sum(file.live for file in pair)
            if size + FILE_HEAD_SIZE > self._disk.free_bytes() and not self._reserve.make_room(size):
                raise OSError(errno.ENOSPC, f"no space for a copy of {size} bytes")
            self._shared.pin_files(pair)
            try:
                self._copy_pair(pair)
            finally:
                self._shared.unpin(pair)
        except OSError as error:
            self._shared.unlock(pair)
            if error.errno not in _TRANSIENT_ERRORS:
                self._writer.fail(error)
            return False
        except StoreFailedError as error:
            # The on-disk index failed, so message locations are unknown until the next start.
            self._writer.fault.record(error)
            return False
        return True

    def _copy_pair(self, pair: Sequence[MessageFile]) -> None:
        """Copy the records that are still in use from the files in `pair` to one new message file.

        The copy is verified, and synced if syncing is enabled. The old files are scheduled for deletion only after
        that, and after the index points to the copy, so that a crash loses nothing.
        """
        target = self._factory.create()
        try:
            moves = [move for source in pair for move in self._copy(source, target)]
            self._verify(target, moves)
            if self._sync:
                target.opened.datasync()
        except OSError:
            self._factory.delete(target)
            raise
        self._shared.move(moves)
        for source in pair:
            self._shared.drop_lost(source)
        self._shared.retire(pair)
        self._shared.seal([target])
        self._shared.stats.gc_runs += 1

    def _copy(self, source: MessageFile, target: MessageFile) -> list[_Move]:
        """Copy the records still in use from `source` to `target`, and return their old and new addresses.

        Nothing is copied if the source file has vanished from the disk.
        """
        moves: list[_Move] = []
        if source.handle is None:
            return moves
        for block in Scanner(source.handle, self._codec, bodies=False).blocks(yield_gil):
            for run in _adjacent(self._shared.live_records(source, block)):
                first, last = run[0], run[-1]
                size = last.offset + HEAD_SIZE + last.size - first.offset
                shift = target.opened.copy_from(source.handle, size, first.offset) - first.offset
                target.size += size
                self._shared.stats.gc_bytes += size
                moves += [
                    (
                        found.id,
                        make_address(source.number, found.offset),
                        make_address(target.number, found.offset + shift),
                        found.size,
                    )
                    for found in run
                ]
        return moves

    def _verify(self, target: MessageFile, moves: list[_Move]) -> None:
        """Read the copied records back from `target`, and raise `OSError` if they are not the expected ones.

        This is done before the source files are deleted.
        """
        copied = [
            (found.id, make_address(target.number, found.offset), found.size)
            for block in Scanner(target.opened, self._codec, bodies=False).blocks(yield_gil)
            for found in block
        ]
        if copied != [(id, new, size) for id, _, new, size in moves]:
            raise OSError(errno.EIO, f"{target.name} does not match the files it was copied from")


def _adjacent(records: Iterable[ScannedRecord]) -> list[list[ScannedRecord]]:
    """Group consecutive records that lie next to each other in the file, with no gap between them."""
    runs: list[list[ScannedRecord]] = []
    end = -1
    for found in records:
        if found.offset != end:
            runs.append([])
        runs[-1].append(found)
        end = found.offset + HEAD_SIZE + found.size
    return runs
