"""The message store: one copy of each body, shared by reference count and durable once `put` returns."""

from collections.abc import Callable, Generator, Iterable, Sequence
from contextlib import closing
from typing import cast

from forebay.common.library_log import LibraryLogger
from forebay.msgstore.bodies import snapshot
from forebay.msgstore.bodies.deferred import DeferredBodies
from forebay.msgstore.bodies.flying_writes import FlyingWrite, Put
from forebay.msgstore.bodies.garbage_collector import Collector
from forebay.msgstore.bodies.index import MessageIndex
from forebay.msgstore.bodies.message_file import FileHandleCache
from forebay.msgstore.bodies.reader import Body, Reader
from forebay.msgstore.bodies.recovery import Recovery, kept_name, snapshot_name
from forebay.msgstore.bodies.settings import StoreSettings
from forebay.msgstore.bodies.shared_state import SharedState
from forebay.msgstore.bodies.slab_index import SlabIndex
from forebay.msgstore.bodies.writer import MessageFileFactory, UrgentWrites, Writer, WriteThrottle, disk_size
from forebay.msgstore.committer import Committer
from forebay.msgstore.damage_log import DamageLog
from forebay.msgstore.disk import Disk
from forebay.msgstore.disk_health import DiskFault
from forebay.msgstore.errors import MessageTooLargeError, StoreFailedError
from forebay.msgstore.record import ID_SIZE, MAX_BODY
from forebay.msgstore.reserve import Reserve
from forebay.msgstore.stats import StoreStats

PERSISTENT = "persistent"
TRANSIENT = "transient"
UNCOUNTED = "references not counted yet"
"""The reason passed to `MessageStore.hold` to suspend garbage collection after an unclean shutdown.

The suspension lasts until `recount` has rebuilt the reference counts of the messages.
"""
IDLE_GARBAGE_BYTES = 1 << 20
LOW_SPACE_GARBAGE_BYTES = 64 << 10
"""Minimum bytes of garbage for `reclaim` to compact a single message file when disk space is low.

If space is not low, `IDLE_GARBAGE_BYTES` applies instead. Normal garbage collection only merges pairs of files.
"""
IDLE_ROUNDS = 3
"""Number of consecutive `reclaim` calls that must see no activity before the store counts as idle.

Activity is a write, or a change in the number of stored messages.
"""
DEFERRED_PER_PUT = 2048

log = LibraryLogger(__name__)


class MessageStore:
    """A reference-counted store of message bodies by ID. Create it with `open`.

    `put`, `store_deferred` and `fetch` must be called on one event loop. The other methods may be called on any thread.
    """

    def __init__(
        self,
        disk: Disk,
        settings: StoreSettings,
        index: MessageIndex,
        *,
        transient: bool,
        reserve: Reserve | None = None,
        fault: DiskFault | None = None,
        damage: DamageLog | None = None,
    ) -> None:
        reserve = reserve or Reserve()
        self.fault = fault or DiskFault()
        self.damage = damage or DamageLog()
        self.postponed: dict[bytes, Put] = {}
        """Bodies that wait in memory until the disk has space, by ID. `fetch` finds them too."""
        self.deferred = DeferredBodies()
        """Bodies that are durable only in the write-ahead log so far. `fetch`, `remove` and `recount` include them."""
        self._settings = settings
        self._activity, self._idle_rounds = (0, 0), 0
        self._disk = disk
        self._directory = TRANSIENT if transient else PERSISTENT
        self._transient = transient
        self._shared = SharedState(index, FileHandleCache(disk, settings.open_files), StoreStats(), self.damage)
        recovery = Recovery(disk, self._directory, self._shared)
        try:
            recovered = recovery.run(settings.file_size)
        except BaseException:
            self._shared.close()
            raise
        self.report = recovery.report
        """Statistics of the recovery that ran when the store was opened, with the damage that it found."""
        # Without the size, as for a read. If a range grows, the recount reports the bodies that it has taken.
        places = [f"{damage.file} {damage.offset}" for damage in self.report.damages if not damage.torn]
        self._report_damage(self.report.damaged, places)
        self._codec = recovered.codec
        factory = MessageFileFactory(disk, self._directory, recovered.codec, self._shared)
        sync = not transient
        throttle = WriteThrottle(self._shared)
        self._writer = Writer(
            disk, self._shared, factory, recovered.codec, settings, throttle, reserve, self.fault, sync=sync
        )
        self._writer.stamp = recovered.stamp
        self._writer.current = recovered.current
        self._reader = Reader(self._shared, recovered.codec)
        self._committer = Committer(f"msgstore-{self._directory}", self._writer.commit, limit=settings.pending)
        self._collector = Collector(
            disk, self._shared, factory, recovered.codec, self._writer, throttle, reserve, sync=sync
        )
        self._closed = False
        if self.report.files and not self.report.clean:
            self.hold(UNCOUNTED)
        self._collector.start()

    @classmethod
    def open(
        cls,
        disk: Disk,
        settings: StoreSettings | None = None,
        *,
        transient: bool = False,
        index: Callable[[], MessageIndex] = SlabIndex,
        reserve: Reserve | None = None,
        fault: DiskFault | None = None,
        damage: DamageLog | None = None,
    ) -> MessageStore:
        """Open and recover a store. Blocks, possibly for seconds after an unclean shutdown.

        After an unclean shutdown the reference counts are unknown, and no file is deleted until `recount` is called.

        Args:
            disk: The directory tree of the store.
            settings: Size limits, or None for the defaults.
            transient: Open the separate transient store, which is emptied on open and never synced.
            index: Factory for the message index. The default is in memory; `DiskIndex` is on disk.
            reserve: Disk space that is set aside for garbage collection and urgent writes on a full disk.
            fault: Records a fatal disk error, which stops the writes of all components that share this object.
            damage: The log to which every damaged or missing record is reported.

        Raises:
            FormatError: A file is in a newer format.
        """
        directory = TRANSIENT if transient else PERSISTENT
        (reserve or Reserve()).retry(lambda: disk.make_folder(directory))
        if transient:
            for name in disk.names(directory):
                disk.unlink(f"{directory}/{name}")
        return cls(
            disk, settings or StoreSettings(), index(), transient=transient, reserve=reserve, fault=fault, damage=damage
        )

    async def put(self, puts: Sequence[Put], *, urgent: bool = False) -> None:
        """Store messages durably, all or none. For an ID that is already stored, only the references are added.

        Waits while too much data is pending. If the caller is cancelled, the messages may or may not be stored.
        Their references may already be removed while this call is in progress.

        Pass `urgent` if storing the messages frees disk space elsewhere. They may then use the disk space that is set
        aside for emergencies.

        Raises:
            DiskFullError: There is not enough space. Retry later.
            StoreFailedError: The disk failed. This is fatal.
            StoreClosedError: The store is closed.
            MessageTooLargeError: A body is 4 GiB or larger.
            ValueError: An ID or reference count is invalid.
        """
        writes = [FlyingWrite(put) for put in puts]
        _check(writes)
        weight = disk_size(writes)
        async with self._committer.turn(weight):
            if not self._shared.admit(writes):
                return
            done = self._committer.send(UrgentWrites(writes) if urgent else writes, weight)
        await done

    def put_blocking(self, puts: Sequence[Put], note: Put | None = None) -> None:
        """Store messages durably like `put`, but write them on the calling thread.

        The calling thread must have ended before the store is closed.

        `note` is an optional, short-lived extra record. It is written and synced together with the messages, but does
        not count as a message. Pass its ID to `remove_notes` later, even if this call fails.
        """
        if note:
            with self._shared.lock:
                self._shared.notes.add(note.id)
            puts = [*puts, note]
        writes = [FlyingWrite(put) for put in puts]
        _check(writes)
        if self._shared.admit(writes):
            self._writer.commit([writes])

    def remove_notes(self, ids: Sequence[bytes]) -> None:
        """Delete extra records that were written with the `note` argument of `put_blocking`.

        Such records are short-lived, and do not count as messages.
        """
        self._shared.release(ids)
        with self._shared.lock:
            self._shared.notes.difference_update(ids)

    @property
    def current_file(self) -> int:
        """The number of the message file that is being appended to, or 0 if there is none.

        Records that are written from now on never go to a file with a lower number.
        """
        file = self._writer.current
        return file.number if file else 0

    def can_defer(self, size: int) -> bool:
        """Return whether the disk has room for the bodies that are only in the write-ahead log, plus `size` bytes.

        The space in `StoreSettings.reserve` must remain free as well. The result is False after a fatal disk error.
        """
        needed = self.deferred.size_bytes + size + self._settings.reserve
        return not self._writer.failed and needed <= self._disk.free_bytes()

    async def store_deferred(self) -> None:
        """Write to message files all bodies that are so far durable only in the write-ahead log.

        Raises like `put`, and must not run during `recount`.
        """
        ids = self.deferred.ids()
        for start in range(0, len(ids), DEFERRED_PER_PUT):
            bodies = self.deferred.find(ids[start : start + DEFERRED_PER_PUT])
            # Each has a reference of its own until its real count, which keeps changing, is handed over.
            await self.put([Put(id, (body,)) for id, body in bodies.items()], urgent=True)
            self.deferred.hand_over(list(bodies), self._shared.add_references)
            self._shared.release(list(bodies))

    def recover_deferred(self, puts: Sequence[Put]) -> None:
        """Add the message bodies that recovery found in the write-ahead log.

        Their reference counts are not known yet, so all of them are kept until `recount` is called.
        """
        with self._shared.lock:
            locations = self._shared.index.find([put.id for put in puts])
        self.deferred.add(put for put, location in zip(puts, locations, strict=True) if location is None)
        self.report.clean = False
        self.hold(UNCOUNTED)

    def count_damage(self, records: int, places: Sequence[str] = ()) -> None:
        """Report damaged records found in the write-ahead log, and add them to this store's statistics.

        They count here because the log holds the bodies that are not in message files yet.
        """
        self._shared.stats.damaged += records
        self._report_damage(records, places)

    def _report_damage(self, records: int, places: Sequence[str]) -> None:
        self.damage.add_places("", places)
        if unlisted := records - len(places):
            self.damage.add(records=unlisted)

    def remove(self, ids: Sequence[bytes]) -> None:
        """Remove one reference from each ID. Unknown IDs are ignored.

        A message without references is deleted, and garbage collection reclaims its space later. If it has not been
        written yet, the write is cancelled.
        """
        if self.deferred.size_bytes:
            ids = self.deferred.release(ids)
        if ids:
            self._shared.release(ids)

    def read(self, ids: Sequence[bytes]) -> list[Body]:
        """Return the bodies in the order of the IDs, without waiting for the disk.

        The result is None for a message that is missing or damaged; a damaged one is discarded, counted and logged. It
        is `COLD` for one that is not in the page cache; use `fetch` for those. Reads are fastest in the order of `put`.
        Bodies in `deferred` or `postponed` count as missing here; only `fetch` finds them.
        Raises `OSError` if a file cannot be opened, for example at the file descriptor limit.
        """
        return self._reader.read(ids, wait=False)

    def read_blocking(self, ids: Sequence[bytes]) -> list[bytes | None]:
        """Return the message bodies in the order of `ids`, blocking the calling thread for disk reads.

        The result is None for a missing or damaged message, and for one that is only in `deferred` or `postponed`.
        """
        return cast("list[bytes | None]", self._reader.read(ids, wait=True))

    async def fetch(self, ids: Sequence[bytes]) -> list[bytes | None]:
        """Like `read`, but read bodies that are not in the page cache on a thread."""
        unwritten = self.deferred.find(ids) if self.deferred else {}
        if self.postponed:
            unwritten |= {id: b"".join(self.postponed[id].parts) for id in ids if id in self.postponed}
        bodies = await self._reader.fetch(ids)
        return list(map(unwritten.get, ids, bodies, strict=False)) if unwritten else bodies

    def recount(self, refs: Iterable[tuple[bytes, int]]) -> list[bytes]:
        """Replace all reference counts, and return the referenced IDs that are not stored. Blocks.

        `refs` yields (ID, count), and counts for the same ID add up. Unreferenced messages become garbage. Call this
        after opening the store and before the first `put` or `remove`.
        """
        missing = self._shared.recount(self.deferred.recount(refs) if self.deferred else refs)
        if missing:
            log.error("referenced messages are missing from the store", count=len(missing))
        self.allow(UNCOUNTED)
        return missing

    def hold(self, reason: str = "owner") -> None:
        """Suspend garbage collection, so that no message file is deleted.

        Call `allow` with the same `reason` to resume it.
        """
        self._shared.hold(reason)

    def allow(self, reason: str = "owner") -> None:
        """Undo a call of `hold`, which suspended garbage collection for the given `reason`.

        Garbage collection resumes once all reasons have been withdrawn.
        """
        self._shared.allow(reason)

    def reclaim(self, *, low_space: bool) -> None:
        """Start garbage collection of a single message file, if the store is idle or disk space is low.

        Normal collection only merges pairs of files. Call this at regular intervals. It waits for a commit in progress.
        """
        stats = self.stats
        activity, self._activity = self._activity, (stats.writes, stats.messages)
        self._idle_rounds = self._idle_rounds + 1 if activity == self._activity else 0
        min_garbage = LOW_SPACE_GARBAGE_BYTES if low_space else IDLE_GARBAGE_BYTES
        if stats.garbage_bytes >= min_garbage and (low_space or self._idle_rounds >= IDLE_ROUNDS):
            self._writer.seal_garbage(min_garbage)
            self._collector.collect_lone_file(min_garbage)

    @property
    def size_bytes(self) -> int:
        """Total size in bytes of the records in the message files, both those in use and garbage.

        It also includes the bodies that are so far only in the write-ahead log.
        """
        stats = self.stats
        return stats.live_bytes + stats.garbage_bytes

    @property
    def stats(self) -> StoreStats:
        """A snapshot of the statistics."""
        stats = self._shared.current_stats()
        stats.flying = self._committer.weight
        stats.messages += len(self.deferred)
        stats.live_bytes += self.deferred.size_bytes
        return stats

    def close(self) -> None:
        """Commit pending writes, stop the threads and, if possible, save an index snapshot for a fast start. Blocks."""
        if self._closed:
            return
        self._closed = True
        self._committer.close()
        self._collector.close()
        self._reader.close()
        if not (self._transient or self._writer.failed or self.deferred or UNCOUNTED in self.stats.holds):
            self._save_index()
        self._shared.close()

    def _save_index(self) -> None:
        shared, marker, stamp = self._shared, self._codec.marker, self._writer.stamp
        try:
            if shared.keep(snapshot.shutdown_mark(marker, stamp)):
                snapshot.save(self._disk, kept_name(self._directory), marker, stamp, shared.sizes(), (), 0)
            else:
                name = snapshot_name(self._directory)
                with closing(self._packed_index()) as content:
                    snapshot.save(self._disk, name, marker, stamp, shared.sizes(), content, len(shared.index))
        except (OSError, StoreFailedError) as error:
            log.warning(
                "cannot save the index snapshot, so the next start will scan every message file", error=str(error)
            )

    def _packed_index(self) -> Generator[bytes]:
        shared = self._shared
        if isinstance(shared.index, SlabIndex) and shared.index.has_reusable_tables:
            with shared.lock:
                yield from snapshot.pack_slab(shared.index, shared.usage())
        else:
            yield from snapshot.pack(shared.pages())


def _check(writes: Iterable[FlyingWrite]) -> None:
    for write in writes:
        if write.size > MAX_BODY:
            raise MessageTooLargeError(f"message {write.id.hex()} is {write.size} bytes: the maximum is {MAX_BODY}")
        if len(write.id) != ID_SIZE or write.refs < 1:
            raise ValueError(
                f"invalid put (id {write.id.hex()}, refs {write.refs}): id must be 16 bytes and refs at least 1"
            )
