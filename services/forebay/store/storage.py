"""Storage shared by all queues of a store: the data directory and the persistent and transient message stores."""

import asyncio
import shutil
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import chain
from pathlib import Path
from typing import NamedTuple

import structlog

from forebay.api.v1alpha1.store import IndexStorage, StoreSpec
from forebay.backup.restore import RESTORED
from forebay.common.clock import Clock
from forebay.msgstore import (
    Disk,
    DiskIndex,
    FormatError,
    MessageIndex,
    MessageStore,
    MessageStoreError,
    QueueIndex,
    RealDisk,
    SlabIndex,
)
from forebay.msgstore.bodies.store import UNCOUNTED
from forebay.msgstore.damage_log import DamageLog
from forebay.msgstore.disk_health import DiskFault
from forebay.msgstore.queue_index.files import Kind
from forebay.msgstore.queue_index.usage import IndexUsage
from forebay.msgstore.reclaimer import Reclaimer
from forebay.msgstore.reserve import Reserve
from forebay.msgstore.scrubber import Scrubber
from forebay.msgstore.wal.log import WriteAheadLog
from forebay.msgstore.wal.logged_index import LoggedIndex
from forebay.msgstore.wal.logged_indexes import LoggedIndexes
from forebay.msgstore.wal.trimmer import LogTrimmer
from forebay.msgstore.worker import Worker
from forebay.runtime.allocator import reuse_large_buffers
from forebay.runtime.tasks import in_thread
from forebay.store.backing import queue_directory
from forebay.store.backing.incarnation import OWNER_MARK, renew_after_restore
from forebay.store.backing.protocol import BackingQueue, get_damage
from forebay.store.backing.queue_directory import DATA
from forebay.store.backing.registry import BUILT_IN, QueueEnvironment, open_queue
from forebay.store.backing.scratch_disk import ScratchDisk
from forebay.store.backing.witnessed_disk import WitnessedDisk
from forebay.store.budgets.memory_shares import MemoryShares

log = structlog.stdlib.get_logger(__name__)

INDEXES = "places"
"""Name of the subdirectory of `DATA` that holds the message stores' indexes, if those are kept on disk."""
LOW_SPACE_FACTOR = 1.25
"""Disk space counts as low when less than this multiple of the configured minimum is free.

The space of all deleted data is then reclaimed. The factor covers the extra space needed to clear the disk alarm. See
`Storage.keep_free`.
"""


class StoredQueue(NamedTuple):
    """The message count, total size and maximum priority of a queue on disk.

    The count includes both ready and unacknowledged messages. `claimed` says whether a reader, such as Spark, has the
    exclusive right to consume the queue.
    """

    messages: int
    bytes: int
    max_priority: int
    claimed: bool = False

    @classmethod
    def of(cls, queues: Sequence[BackingQueue], max_priority: int) -> StoredQueue:
        """Sum up the message count and size of one stored queue.

        `queues` is either its single backing queue, or one backing queue for each priority level, from 0 up.
        """
        messages = sum(len(queue) + queue.unacked for queue in queues)
        # Other levels than the first may still have the marks that an earlier release wrote to them.
        claimed = any(name.startswith(OWNER_MARK) for queue in queues[:1] for name in queue.marks())
        return cls(messages, sum(queue.octets + queue.unacked_octets for queue in queues), max_priority, claimed)

    def including(self, other: StoredQueue) -> StoredQueue:
        """Return these figures with the messages and bytes of `other` added."""
        return self._replace(messages=self.messages + other.messages, bytes=self.bytes + other.bytes)


class CountedBodies:
    """A wrapper of the persistent message store that ignores removals while reference counts are unknown.

    After an unclean shutdown, every body's count is 0 until the references of all queues are counted again. That cannot
    finish while a queue is unreadable. Removing a reference in that state would delete a body that other queues still
    need.
    """

    def __init__(self, store: MessageStore) -> None:
        self._store = store
        self.counted = UNCOUNTED not in store.stats.holds
        self.complete = store.report.clean
        """Whether all message bodies that the queues refer to are known to be stored.

        It is true after a clean shutdown, or after a recount of the references has found none missing.
        """

    async def fetch(self, ids: Sequence[bytes]) -> list[bytes | None]:
        """Return the contents in the order of the IDs, with None for any that is missing or damaged."""
        return await self._store.fetch(ids)

    def remove(self, ids: Sequence[bytes]) -> None:
        """Drop one reference to each of these message bodies, unless the reference counts are unknown."""
        if self.counted:
            self._store.remove(ids)


@dataclass(frozen=True)
class Storage:
    """The storage that a Store's queues share, such as its message stores and write-ahead log.

    Create it with `open`.
    """

    disk: Disk
    persistent: MessageStore
    transient: MessageStore
    bodies: CountedBodies
    environment: QueueEnvironment
    """The disk, message stores and other dependencies that all queues are opened with."""
    preloaded: dict[str, LoggedIndex]
    """The queue indexes that are already open because of recovery or mirroring, by directory.

    A queue that starts reuses its index from here, without reading the files again.
    """
    indexes: IndexUsage
    reserve: Reserve
    reclaimer: Reclaimer
    wal: WriteAheadLog
    logged: LoggedIndexes
    trimmer: LogTrimmer
    fault: DiskFault
    scrubber: Scrubber
    writer: Worker = field(default_factory=lambda: Worker("store-commit"))
    """The worker thread that appends to the write-ahead log."""
    vanished: set[str] = field(default_factory=set)
    """UIDs of the queues whose directories were found to be missing when the storage was opened."""

    @classmethod
    async def open(cls, directory: Path, clock: Clock, index_location: IndexStorage = IndexStorage.MEMORY) -> Storage:
        """Open and recover the message stores, which can take seconds after an unclean shutdown."""
        reuse_large_buffers()
        path = directory / DATA
        reserve = await in_thread(lambda: Reserve.in_directory(directory))
        await in_thread(lambda: reserve.retry(lambda: path.mkdir(parents=True, exist_ok=True)))
        disk = WitnessedDisk(path)
        await in_thread(disk.clear_scratch)
        if index_location is IndexStorage.DISK:
            storage = await cls.open_on(
                disk, clock, index=lambda name: DiskIndex(path / INDEXES / name, reserve), reserve=reserve
            )
        else:
            await in_thread(lambda: shutil.rmtree(path / INDEXES, ignore_errors=True))
            storage = await cls.open_on(disk, clock, reserve=reserve)
        async with closed_on_error(storage):
            storage.vanished.update(await in_thread(lambda: disk.report_vanished(storage.damage)))
            await in_thread(lambda: storage._finish_restore(RealDisk(directory)))
        return storage

    def _finish_restore(self, directory: Disk) -> None:
        """At the first start after a restore from backup, invalidate the positions that readers have saved.

        This covers the positions (offsets) in every queue, including the queues that are not in use. The call blocks.
        """
        if not directory.exists(RESTORED):
            return
        for uid in self.stored():
            try:
                home = min(
                    (environment.directory for environment in self._levels(uid)),
                    key=lambda path: not path.endswith("/p0"),
                )
                index = self.preload(home)
                renew_after_restore(index.mark, index.marks())
                index.sync()
            except (MessageStoreError, OSError) as error:
                log.warning("a restored queue keeps its incarnation", uid=uid, problem=str(error))
        directory.unlink(RESTORED)
        directory.sync_folder()

    @classmethod
    async def open_on(
        cls,
        disk: Disk,
        clock: Clock,
        *,
        checked: bool = False,
        index: Callable[[str], MessageIndex] = lambda name: SlabIndex(trusted_ids=True),
        reserve: Reserve | None = None,
    ) -> Storage:
        """Open and recover the message stores on the given `Disk`.

        If `checked` is set, queues verify their invariants after each operation.
        """
        spare = reserve or Reserve()
        await in_thread(lambda: spare.retry(lambda: disk.make_folder(queue_directory.QUEUES)))
        fault = DiskFault()
        open_store = partial(MessageStore.open, disk, reserve=spare, fault=fault)
        persistent = await in_thread(lambda: open_store(index=lambda: index("persistent"), damage=DamageLog(disk)))
        transient = await in_thread(lambda: open_store(transient=True, index=lambda: index("transient")))
        if not spare.size:
            await in_thread(lambda: spare.adjust(persistent.size_bytes))
        usage = IndexUsage()
        try:
            wal = await in_thread(lambda: WriteAheadLog(disk, persistent.deferred, spare, fault))
            logged = LoggedIndexes(disk, wal, persistent, usage, spare, fault)
            preloaded = await in_thread(logged.recover)
        except Exception:
            persistent.hold(UNCOUNTED)
            await asyncio.gather(in_thread(persistent.close), in_thread(transient.close))
            raise
        await in_thread(spare.resume)

        def open_index(_: Disk, directory: str) -> QueueIndex:
            if (index := preloaded.pop(directory, None)) is None:
                return logged.open(directory)
            index.finish_replay()
            return index

        bodies = CountedBodies(persistent)
        environment = QueueEnvironment(disk, "", bodies, transient, clock, checked, open_index)
        trimmer = LogTrimmer(disk, wal, logged, persistent, usage, spare, fault)
        trimmer.report_usage()
        reclaimer = Reclaimer(
            disk, (persistent, transient), usage, spare, trimmer.run_round, wal.save_synced_size, trimmer.stopping
        )
        reclaimer.start(clock)
        scrubber = Scrubber(logged.all_open)
        scrubber.start(clock)
        return cls(
            disk,
            persistent,
            transient,
            bodies,
            environment,
            preloaded,
            usage,
            spare,
            reclaimer,
            wal,
            logged,
            trimmer,
            fault,
            scrubber,
        )

    def temporary_environment(self) -> QueueEnvironment:
        """Return the disk and other dependencies with which to open a new temporary queue.

        Its files are never synced. Any that remain on disk are deleted at the next startup.
        """
        open_index = partial(QueueIndex, usage=self.indexes, reserve=self.reserve, fault=self.fault, damage=self.damage)
        return replace(self.environment, disk=ScratchDisk(self.disk), open_index=open_index)

    def configure(self, spec: StoreSpec) -> None:
        """Apply a Store's memory and disk limits."""
        self.keep_free(spec.storage.free_limit)
        self.limit_unsaved(MemoryShares.of(spec).unsaved)

    def limit_unsaved(self, size: int) -> None:
        """Set the bytes of memory that all queue indexes together may use for entries awaiting a checkpoint."""
        self.indexes.memory_budget = size
        self.trimmer.update_limit()

    def keep_free(self, size: int) -> None:
        """Set the minimum free disk space in bytes.

        When free space gets close to it, the space of all deleted messages is reclaimed at once.
        """
        self.reclaimer.low_space_bytes = int(size * LOW_SPACE_FACTOR)

    @property
    def damage(self) -> DamageLog:
        """The log of the damage found in the message bodies, the queue indexes and the write-ahead log."""
        return self.persistent.damage

    @property
    def size_bytes(self) -> int:
        """The bytes of disk space that all messages and indexes use, including space not yet reclaimed."""
        return self.persistent.size_bytes + self.transient.size_bytes + self.indexes.total.size

    @property
    def recount_needed(self) -> bool:
        """Whether the queues' references to message bodies must be counted again before publishing can start.

        This is the case, for example, after an unclean shutdown.
        """
        return not self.bodies.complete

    async def recount(self, queues: Sequence[BackingQueue | QueueIndex], detached: Sequence[str]) -> list[list[bytes]]:
        """Rebuild the reference counts of all message bodies, as is needed after an unclean shutdown.

        It counts the open `queues`, and the queues in `detached`, which are not running and are given by UID. Returns
        the IDs of the missing bodies for each open queue. Raises `MessageStoreError` or `OSError` if a queue cannot be
        read.
        """
        others = await in_thread(
            lambda: [self.preload(level.directory) for uid in detached for level in self._levels(uid)]
        )
        references = chain.from_iterable(queue.references() for queue in (*queues, *others))
        async with self.trimmer.lock:
            missing = set(await in_thread(lambda: self.persistent.recount(references)))
        self.bodies.counted, self.bodies.complete = True, not missing
        log.info("message references recounted", queues=len(queues), missing=len(missing))
        if not missing:
            return [[] for _ in queues]
        return await in_thread(lambda: [[id for id, _ in queue.references() if id in missing] for queue in queues])

    def preload(self, directory: str) -> LoggedIndex:
        """Open a queue index ahead of time, and keep it until its queue starts. Blocks.

        It is not closed in between, because the damage found while opening it would not be reported a second time.
        """
        if directory not in self.preloaded:
            self.preloaded[directory] = self.logged.open(directory)
        return self.preloaded[directory]

    async def inspect(self, uid: str) -> StoredQueue:
        """Return the message count and size of a queue that is not running, by reading its index.

        Raises `MessageStoreError` or `OSError`.
        """
        max_priority = queue_directory.stored_max_priority(self.disk.names(queue_directory.queue_path(uid)))
        async with self._opened([uid]) as levels:
            # Its count would be too low, and a queue that looks empty is erased.
            if any(get_damage(level).index_parts for level in levels):
                raise MessageStoreError("parts of its index are missing or damaged; reattach it to read the rest")
            return StoredQueue.of(levels, max_priority)

    @asynccontextmanager
    async def _opened(self, uids: Sequence[str]) -> AsyncIterator[list[BackingQueue]]:
        """Open all priority levels of the queues with these UIDs, for the duration of the `with` block.

        The queues must not be running.
        """
        async with AsyncExitStack() as stack:
            levels = []
            for environment in chain.from_iterable(map(self._levels, uids)):
                levels.append(await open_queue(BUILT_IN, environment))
                stack.push_async_callback(in_thread, levels[-1].close)
            yield levels

    async def erase(self, uid: str) -> None:
        """Delete a queue that is not running, and release its references to stored message bodies."""
        try:
            for environment in self._levels(uid):
                queue = await open_queue(BUILT_IN, environment)
                await in_thread(queue.erase)
        except MessageStoreError as error:
            log.warning("deleting an unreadable queue", uid=uid, problem=str(error))
        await in_thread(lambda: self._erase_remains(queue_directory.queue_path(uid)))
        log.info("detached queue erased", uid=uid)

    def _erase_remains(self, path: str) -> None:
        """Delete a queue's directory, after closing any of its indexes that are still open.

        An index that stayed open would mistake its missing files for a disk error.
        """
        for directory in queue_directory.index_directories(self.disk, path):
            self.preloaded.pop(directory, None)
            if (index := self.logged.find(directory)) is not None:
                index.abandon()
            self.indexes.forget(directory)
            self.damage.forget(f"{directory}/")
        queue_directory.erase(self.disk, path)

    def stored(self) -> list[str]:
        """Return the uids of the queues that have a directory."""
        return sorted(self.disk.names(queue_directory.QUEUES))

    def has(self, uid: str) -> bool:
        """Return whether the queue with this UID has a directory on disk."""
        return uid not in ("", ".", "..") and "/" not in uid and self.disk.exists(queue_directory.queue_path(uid))

    def _levels(self, uid: str) -> Iterator[QueueEnvironment]:
        """Yield the directory and dependencies needed to open each priority level of a stopped queue."""
        for directory in queue_directory.index_directories(self.disk, queue_directory.queue_path(uid)):
            names = self.disk.names(directory)
            if names and not any(name.endswith(kind.value) for name in names for kind in Kind):
                raise FormatError(f"{directory} was written by another queue implementation")
            yield replace(self.environment, directory=directory)

    async def close(self) -> None:
        """Write pending message bodies to disk, empty the write-ahead log, and stop the storage threads."""
        self.logged.begin_stop()
        try:
            await in_thread(self.writer.close)
            await self.reclaimer.stop()
            await self.scrubber.stop()
            await self.trimmer.stop()
            await in_thread(self._close_preloaded)
            await self.trimmer.close()
            await in_thread(self.reserve.restore)
        finally:
            await asyncio.gather(in_thread(self.persistent.close), in_thread(self.transient.close))

    def _close_preloaded(self) -> None:
        while self.preloaded:
            try:
                self.preloaded.popitem()[1].close()
            except MessageStoreError as error:
                log.warning("a queue index could not be closed", problem=str(error))


@asynccontextmanager
async def closed_on_error(storage: Storage) -> AsyncIterator[None]:
    """Close `storage` if the `with` block raises an exception.

    Otherwise, its background work would keep running alongside that of the next `Storage` that is opened.
    """
    try:
        yield
    except Exception:
        await storage.close()
        raise
