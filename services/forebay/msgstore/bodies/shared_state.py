"""State shared by a message store's threads under one lock: the index, the files and the writes in progress."""

import heapq
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import islice
from operator import itemgetter
from threading import Lock

from forebay.common.library_log import LibraryLogger
from forebay.msgstore.bodies.flying_writes import FlyingWrite, FlyingWrites
from forebay.msgstore.bodies.index import (
    OFFSET_BITS,
    Address,
    FileUsage,
    IndexEntry,
    Location,
    MessageIndex,
    make_address,
)
from forebay.msgstore.bodies.message_file import FileHandleCache, MessageFile
from forebay.msgstore.damage_log import DamageLog
from forebay.msgstore.disk import File
from forebay.msgstore.record import FILE_HEAD_SIZE, HEAD_SIZE
from forebay.msgstore.scan import ScannedRecord
from forebay.msgstore.stats import StoreStats

CHUNK = 256
"""Number of messages after which bulk updates and scans release the message store's lock.

The limit keeps a large batch from stalling readers.
"""

log = LibraryLogger(__name__)

_SIZE = itemgetter(2)


class SharedState:
    """Tracks where each message is stored and which files need garbage collection.

    Methods are atomic unless noted. `wake` is called when garbage collection has work. Index entries always point into
    `files`, and a file is removed from `files` only when no entry points to it.
    """

    def __init__(self, index: MessageIndex, handles: FileHandleCache, stats: StoreStats, damage: DamageLog) -> None:
        self.lock = Lock()
        """Guards the locations of bodies, the table of files, and the writes in flight."""
        self._damage = damage
        self.index = index
        self.files: dict[int, MessageFile] = {}
        self.stats = stats
        self.wake: Callable[[], None] = lambda: None
        self.notes: set[bytes] = set()
        """IDs of the short-lived extra records that `MessageStore.put_blocking` wrote along with messages.

        The statistics count them as garbage, not as messages.

        Guarded by the lock.
        """
        self._handles = handles
        self._flying_writes = FlyingWrites()
        self._numbers = 0
        self._gc_candidates: dict[int, MessageFile] = {}
        self._retired: list[MessageFile] = []
        self._holds: set[str] = set()
        self._live_bytes = 0
        self._sealed_bytes = 0
        """Bytes of data in the message files that are closed for appending.

        This includes the files that await deletion.
        """
        self._unsealed: dict[int, MessageFile] = {}

    # Writing
    def admit(self, writes: Sequence[FlyingWrite]) -> bool:
        """Register message writes as in progress, and return True if they still have to be committed.

        If all of the messages are already stored, only add to their reference counts, and return False.
        """
        with self.lock:
            locations = self.index.find([write.id for write in writes])
            if None not in locations:
                self.index.count([(write.id, write.refs) for write in writes])
                return False
            for write, location, alone in zip(writes, locations, self._flying_writes.add_all(writes), strict=True):
                write.fresh = alone and location is None
            return True

    def choose(self, writes: Sequence[FlyingWrite]) -> list[FlyingWrite]:
        """Return the submitted messages that really have to be written to disk, at most one per ID.

        Messages that are already stored, or were removed meanwhile, are left out.
        """
        doubtful = [write.id for write in writes if not write.fresh]
        if not doubtful:
            return [write for write in writes if write.refs]
        stored: set[bytes] = set()
        for chunk in _chunks(doubtful):
            with self.lock:
                locations = self.index.find(chunk)
            stored.update(id for id, location in zip(chunk, locations, strict=True) if location)
        chosen: dict[bytes, FlyingWrite] = {}
        for write in writes:
            if write.refs and write.id not in stored:
                chosen.setdefault(write.id, write)
        return list(chosen.values())

    def settle(self, writes: Sequence[FlyingWrite], written: dict[bytes, Location]) -> list[FlyingWrite]:
        """Add newly written messages to the index, and add references to those that were already stored.

        The update is atomic for each message ID. Return the writes that must be retried, because their stored copy was
        found to be damaged meanwhile.
        """
        retry: list[FlyingWrite] = []
        for chunk in _chunks(writes):
            with self.lock:
                retry += self._settle_chunk(chunk, written)
        return retry

    def _settle_chunk(self, writes: Sequence[FlyingWrite], written: dict[bytes, Location]) -> list[FlyingWrite]:
        fresh: list[tuple[bytes, Address, int, int]] = []
        known: list[FlyingWrite] = []
        self._flying_writes.discard_all(writes)
        for write in writes:
            if not write.refs:
                self.stats.cancelled += 1
            elif location := written.pop(write.id, None):
                at, size = location
                fresh.append((write.id, at, size, write.refs))
                self.files[at >> OFFSET_BITS].add_live(size + HEAD_SIZE)
            else:
                known.append(write)
        self.index.insert(fresh)
        self._live_bytes += sum(map(_SIZE, fresh)) + len(fresh) * HEAD_SIZE
        counted = self.index.count([(write.id, write.refs) for write in known])
        retry = [write for write, exists in zip(known, counted, strict=True) if not exists]
        for write in retry:
            self._flying_writes.add(write)
        return retry

    def abandon(self, writes: Sequence[FlyingWrite]) -> None:
        """Stop tracking these message writes as in progress, because they have failed."""
        with self.lock:
            self._flying_writes.discard_all(writes)

    def add_references(self, references: list[tuple[bytes, int]]) -> Sequence[bool]:
        """Increase the reference counts of messages, given as (ID, increase). Return for each whether it is stored."""
        with self.lock:
            return self.index.count(references)

    def release(self, ids: Sequence[bytes]) -> None:
        """Decrease the reference count of each message by one, atomically for each ID.

        If the message is still being written, the reference is taken from that write.
        """
        for chunk in _chunks(ids):
            with self.lock:
                stored = self._flying_writes.cancel_all(chunk) if self._flying_writes else chunk
                self._drop(self.index.release(stored))

    def _drop(self, locations: Iterable[Location]) -> None:
        dropped: defaultdict[int, list[int]] = defaultdict(list)
        for location, size in locations:
            dropped[location >> OFFSET_BITS].append(size)
        for number, sizes in dropped.items():
            file = self.files[number]
            file.drop_live(size := sum(sizes) + len(sizes) * HEAD_SIZE, len(sizes))
            self._live_bytes -= size
            if file.sealed:
                self._classify(file)

    # Reading
    def pin(
        self, ids: Sequence[bytes]
    ) -> tuple[list[Location | None], dict[int, MessageFile], list[tuple[int, FlyingWrite]]]:
        """Look up messages for reading, and protect their files from deletion until `unpin` is called.

        Return three things: the messages' disk locations, their files by number, and the writes still in progress. Each
        write is paired with the index of its message in `ids`. Raises `OSError` if a file cannot be opened, for example
        at the file descriptor limit.
        """
        with self.lock:
            locations = self.index.find(ids)
            files = self.files
            pinned = {
                number: files[number] for number in {location[0] >> OFFSET_BITS for location in locations if location}
            }
            flying = self._flying(ids, locations) if self._flying_writes and None in locations else []
            self._pin(pinned.values())
            return locations, pinned, flying

    def _flying(self, ids: Sequence[bytes], locations: Sequence[Location | None]) -> list[tuple[int, FlyingWrite]]:
        writes = [
            (position, self._flying_writes.find(ids[position]))
            for position, location in enumerate(locations)
            if not location
        ]
        return [(position, write) for position, write in writes if write]

    def pin_files(self, files: Iterable[MessageFile]) -> None:
        """Open files and protect them from deletion until `unpin`."""
        with self.lock:
            self._pin(files)

    def _pin(self, files: Iterable[MessageFile]) -> None:
        pinned: list[MessageFile] = []
        try:
            for file in files:
                file.readers += 1
                pinned.append(file)
                if file.handle is None:
                    self._handles.open(file)
        except OSError:
            for file in pinned:
                file.readers -= 1
            raise

    def unpin(self, files: Iterable[MessageFile]) -> None:
        """End the protection from deletion that `pin` or `pin_files` gave these message files."""
        with self.lock:
            for file in files:
                file.readers -= 1
                if file.retired and not file.readers:
                    self.wake()

    def count_reads(self, calls: int, size: int, messages: int, cold: int) -> None:
        """Add to the read statistics."""
        with self.lock:
            self.stats.read_calls += calls
            self.stats.read_bytes += size
            self.stats.reads += messages
            self.stats.cold_reads += cold

    def discard_damaged(self, id: bytes, location: Address, reason: str) -> None:
        """Remove a damaged message from the index, and log it.

        Do nothing if the message is no longer at the disk address `location`.
        """
        with self.lock:
            size = self.index.delete_object(id, location)
            if size is None:
                return
            name = self.files[location >> OFFSET_BITS].name
            self._damage.add(records=1, places=[f"{name} {location % (1 << OFFSET_BITS)}", id.hex()])
            self.stats.damaged += 1
            self._drop([(location, size)])
        log.error("discarded a damaged message", id=id.hex(), file=name, reason=reason)

    # Files
    def new_number(self) -> int:
        """Allocate a file number that has not been used since the store was opened."""
        with self.lock:
            self._numbers += 1
            return self._numbers

    def add_file(self, file: MessageFile, handle: File) -> None:
        """Start tracking a new or recovered message file, and cache its open `handle`."""
        with self.lock:
            self._numbers = max(self._numbers, file.number)
            self.files[file.number] = self._unsealed[file.number] = file
            self._handles.adopt(file, handle)

    def forget_file(self, file: MessageFile) -> None:
        """Stop tracking a message file that holds no indexed messages. The caller deletes the file."""
        with self.lock:
            del self.files[file.number], self._unsealed[file.number]
            self._handles.close(file)

    def seal(self, files: Iterable[MessageFile]) -> None:
        """Mark message files as closed for appending, which makes them eligible for garbage collection."""
        with self.lock:
            for file in files:
                file.sealed = True
                if self._unsealed.pop(file.number, None):
                    self._sealed_bytes += file.size - FILE_HEAD_SIZE
                self._classify(file)
            self._handles.trim()

    def count_recovered(self) -> None:
        """Compute the total size of the messages that are in use.

        Call it after recovery has loaded all message files.
        """
        with self.lock:
            self._live_bytes = sum(file.live for file in self.files.values())

    def reopen(self, file: MessageFile) -> None:
        """Open a message file that recovery has found, so that new messages can be appended to it."""
        with self.lock:
            file.sealed = False
            self._handles.open(file)

    def hold(self, reason: str) -> None:
        """Suspend garbage collection until `allow` is called with the same reason."""
        with self.lock:
            self._holds.add(reason)

    def allow(self, reason: str) -> None:
        """Undo a call of `hold`, which suspended garbage collection for `reason`.

        Collection resumes when no other reason remains.
        """
        with self.lock:
            self._holds.discard(reason)
            self.wake()

    # Garbage collection
    @property
    def backlog(self) -> int:
        """The number of files awaiting garbage collection, or 0 while it is suspended."""
        with self.lock:
            if self._holds:
                return 0
            return len(self._gc_candidates) + sum(not file.readers for file in self._retired)

    def _classify(self, file: MessageFile) -> None:
        if file.locked:
            return
        if not file.count:
            self._gc_candidates.pop(file.number, None)
            self._retire(file)
        elif file.mostly_garbage and file.number not in self._gc_candidates:
            self._gc_candidates[file.number] = file
            if len(self._gc_candidates) > 1:
                self.wake()

    def _retire(self, file: MessageFile) -> None:
        file.retired = True
        del self.files[file.number]
        self._retired.append(file)
        self.wake()

    def deletable(self) -> list[MessageFile]:
        """Close and return the garbage-collected files that no reader uses any more.

        The caller deletes them. No file is returned while garbage collection is suspended.
        """
        with self.lock:
            if self._holds:
                return []
            ready = [file for file in self._retired if not file.readers]
            for file in ready:
                self._sealed_bytes -= file.size - FILE_HEAD_SIZE
                self._handles.close(file)
            self._retired = [file for file in self._retired if file.readers]
            return ready

    def lock_sources(self, lone_garbage: int | None = None) -> list[MessageFile]:
        """Choose the message files to garbage-collect next, mark them as locked, and return them.

        These are the two files with the least live data among those that are more than half garbage. If there is only
        one such file, it is chosen only if `lone_garbage` is given and the file has at least that many bytes of
        garbage. No file is chosen while garbage collection is suspended.
        """
        with self.lock:
            files = heapq.nsmallest(2, self._gc_candidates.values(), key=lambda file: file.live)
            if self._holds or (len(files) == 1 and (lone_garbage is None or files[0].garbage < lone_garbage)):
                return []
            for file in files:
                del self._gc_candidates[file.number]
                file.locked = True
            return files

    def unlock(self, files: Iterable[MessageFile]) -> None:
        """Make message files available for garbage collection again, after a failed attempt to collect them."""
        with self.lock:
            for file in files:
                file.locked = False
                self._classify(file)

    def live_records(self, file: MessageFile, block: Sequence[ScannedRecord]) -> list[ScannedRecord]:
        """Return the messages in `block` that are still in use. `block` is the result of scanning a part of `file`."""
        live_records: list[ScannedRecord] = []
        for chunk in _chunks(block):
            with self.lock:
                locations = self.index.find([found.id for found in chunk])
            live_records += [
                found
                for found, location in zip(chunk, locations, strict=True)
                if location and location[0] == make_address(file.number, found.offset)
            ]
        return live_records

    def drop_lost(self, file: MessageFile) -> None:
        """Discard, as damaged, the index entries that still point into a garbage-collected file.

        All valid records have been moved out of the file by then.
        """
        if not file.count:
            return
        for page in self.pages():
            for entry in page:
                if entry.address >> OFFSET_BITS == file.number:
                    self.discard_damaged(entry.id, entry.address, "no valid record was found at its offset")

    def move(self, moves: Sequence[tuple[bytes, Address, Address, int]]) -> None:
        """Update the index after garbage collection has copied records to another file.

        Each item of `moves` is (ID, old address, new address, body size), and is applied atomically.
        """
        for chunk in _chunks(moves):
            with self.lock:
                moved = self.index.move([(id, old, new) for id, old, new, _ in chunk])
                for exists, (_, old, new, size) in zip(moved, chunk, strict=True):
                    if exists:
                        self.files[old >> OFFSET_BITS].drop_live(size + HEAD_SIZE)
                        self.files[new >> OFFSET_BITS].add_live(size + HEAD_SIZE)

    def retire(self, files: Iterable[MessageFile]) -> None:
        """Schedule garbage-collected message files for deletion once no reader uses them."""
        with self.lock:
            for file in files:
                self._retire(file)

    def recount(self, refs: Iterable[tuple[bytes, int]]) -> list[bytes]:
        """Replace all reference counts, and return the referenced IDs that are not stored. Not atomic.

        Unreferenced messages become garbage.
        """
        with self.lock:
            self.index.forget_counts()
        missing: list[bytes] = []
        for chunk in _batches(refs):
            with self.lock:
                needed = [(id, count) for id, count in chunk if count]
                counted = self.index.count(needed)
            missing += [id for exists, (id, _) in zip(counted, needed, strict=True) if not exists]
        self.stats.missing = len(missing)
        self._damage.add_places("", [id.hex() for id in missing])
        for page in self._each(self.index.unowned()):
            for unowned in _chunks(page):
                with self.lock:
                    self._drop(self.index.release(unowned))
        return missing

    def pages(self) -> Iterator[list[IndexEntry]]:
        """Yield the index entry of every stored message, in lists. The lock is held while each list is built."""
        return self._each(self.index.pages())

    def _each[T](self, pages: Iterator[list[T]]) -> Iterator[list[T]]:
        while True:
            with self.lock:
                page = next(pages, None)
            if page is None:
                return
            yield page

    def sizes(self) -> dict[int, int]:
        """Return the size in bytes of each message file, by file number."""
        with self.lock:
            return {file.number: file.size for file in (*self.files.values(), *self._retired)}

    def keep(self, mark: bytes) -> bool:
        """Persist the index under `mark`, the ID of this shutdown. Return False if the index does not support that."""
        with self.lock:
            return self.index.keep(mark, self.usage())

    def usage(self) -> dict[int, FileUsage]:
        """Return the size and number of the messages in use in each file, by file number.

        The caller must hold the lock.
        """
        return {file.number: FileUsage(file.live, file.count) for file in self.files.values()}

    def close(self) -> None:
        """Close all files and the index."""
        with self.lock:
            self._handles.close_all()
            self.index.close()

    def current_stats(self) -> StoreStats:
        """Return a snapshot of the statistics."""
        with self.lock:
            stats = self.stats.copy()
            notes = list(filter(None, self.index.find(list(self.notes)))) if self.notes else []
            stats.messages = len(self.index) - len(notes)
            stats.holds = frozenset(self._holds)
            stats.files = len(self.files) + len(self._retired)
            stats.live_bytes = self._live_bytes - sum(HEAD_SIZE + size for _, size in notes)
            stats.garbage_bytes = self._record_bytes() - stats.live_bytes
        return stats

    def _record_bytes(self) -> int:
        return self._sealed_bytes + sum(file.size - FILE_HEAD_SIZE for file in self._unsealed.values())


def _batches[T](items: Iterable[T]) -> Iterable[list[T]]:
    rest = iter(items)
    return iter(lambda: list(islice(rest, CHUNK)), [])


def _chunks[T](items: Sequence[T]) -> Iterable[Sequence[T]]:
    return (items[first : first + CHUNK] for first in range(0, len(items), CHUNK))
