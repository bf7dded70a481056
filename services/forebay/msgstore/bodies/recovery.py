"""Message store recovery: load the snapshot of a clean shutdown, or scan every message file."""

import re
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from itertools import repeat
from time import perf_counter

from forebay.common.library_log import LibraryLogger
from forebay.msgstore.bodies import snapshot
from forebay.msgstore.bodies.garbage_collector import yield_gil
from forebay.msgstore.bodies.index import OFFSET_BITS, OFFSET_MASK, FileUsage, IndexEntry, Location, make_address
from forebay.msgstore.bodies.message_file import MessageFile
from forebay.msgstore.bodies.shared_state import SharedState
from forebay.msgstore.bodies.slab_index import SlabIndex
from forebay.msgstore.bodies.writer import file_name
from forebay.msgstore.disk import Disk, File, settle
from forebay.msgstore.record import (
    FILE_HEAD_SIZE,
    HEAD_SIZE,
    RECORD,
    Codec,
    FileHead,
    decode_file_head,
    new_marker,
)
from forebay.msgstore.recovery_report import RecoveryReport
from forebay.msgstore.scan import Damage, ScannedRecord, Scanner, guess_marker
from forebay.runtime.python_gc import collection_paused

_make_entry: Callable[[tuple[bytes, int, int, int]], IndexEntry] = partial(tuple.__new__, IndexEntry)
"""Creates an `IndexEntry` from a tuple, twice as fast as `IndexEntry._make`. Recovery calls it for every message."""

_NAME = re.compile(r"(\d{10})\.messages")
GUARD_NUMBER = 0
"""File number of a placeholder message file, which holds no messages.

The write-ahead log creates that file so that a lost log is noticed; see `wal.files`.
"""

log = LibraryLogger(__name__)


def snapshot_name(directory: str) -> str:
    """Return the path of the index snapshot that a clean shutdown writes."""
    return f"{directory}/index.snapshot"


def kept_name(directory: str) -> str:
    """Return the path of the shutdown snapshot for a message index that stores its own entries on disk.

    That snapshot contains no entries, and is written in place of the normal one.
    """
    return f"{directory}/index.kept"


@dataclass
class RecoveredState:
    """What the message store needs after recovery to continue writing, such as the file to append to."""

    codec: Codec
    stamp: int
    """The serial number to give the next record that is written."""
    current: MessageFile | None
    """The file to append to, if any."""


class Recovery:
    """Rebuilds a message store's index and list of files (its `SharedState`) when the store is opened."""

    def __init__(self, disk: Disk, directory: str, shared: SharedState) -> None:
        self.report = RecoveryReport()
        self._disk = disk
        self._directory = directory
        self._shared = shared
        self._stamp = 0

    def run(self, file_size: int) -> RecoveredState:
        """Recover the store. Blocks. After a clean shutdown, the last file is reused if it is below `file_size`.

        Raises `FormatError` for files in a newer format, or `OSError` if the disk cannot be read at all.
        """
        begun = perf_counter()
        with collection_paused():
            heads = self._add_files()
            recovered = self._load_snapshot(file_size) or self._read_all(heads)
        shared, report = self._shared, self.report
        shared.count_recovered()
        shared.stats.damaged = report.damaged
        report.files, report.messages = len(heads), len(shared.index)
        report.size_bytes = sum(file.size for file in shared.files.values())
        report.seconds = perf_counter() - begun
        if recovered.current is not None:
            shared.reopen(recovered.current)
        shared.seal([file for file in shared.files.values() if file is not recovered.current])
        return recovered

    def _add_files(self) -> dict[int, FileHead | None]:
        heads: dict[int, FileHead | None] = {}
        for name in self._disk.names(self._directory):
            if (match := _NAME.fullmatch(name)) and (number := int(match[1])) != GUARD_NUMBER:
                file = MessageFile(number, file_name(self._directory, number))
                handle = self._disk.open(file.name)
                file.size = max(handle.size(), FILE_HEAD_SIZE)
                file.sealed = True
                self._shared.add_file(file, handle)
                heads[number] = _head(handle)
        return heads

    def _matches_files(self, saved: snapshot.Snapshot) -> bool:
        """Return whether the snapshot matches the files on disk, and report those that are missing."""
        files = self._shared.files
        lost = saved.files.keys() - files.keys()
        self.report.missing_files = [file_name(self._directory, number) for number in sorted(lost)]
        for name in self.report.missing_files:
            log.error("a message file is missing", file=name)
        return saved.files == {number: file.size for number, file in files.items()}

    def _load_snapshot(self, file_size: int) -> RecoveredState | None:
        """Load the message index that a clean shutdown saved. Return None if there is no usable one."""
        index = self._shared.index
        saved, kept = (self._saved(name(self._directory)) for name in (snapshot_name, kept_name))
        usage = index.begin(kept.mark if kept else None)
        if kept is not None and usage is not None:
            self._add_usage(usage)
            return self._resume(kept, file_size)
        if saved is not None:
            self._insert(saved)
            return self._resume(saved, file_size)
        return None

    def _saved(self, name: str) -> snapshot.Snapshot | None:
        saved = snapshot.take(self._disk, name)
        return saved if saved is not None and self._matches_files(saved) else None

    def _add_usage(self, usage: dict[int, FileUsage]) -> None:
        for number, (live, count) in usage.items():
            self._shared.files[number].add_live(live, count)

    def _insert(self, saved: snapshot.Snapshot) -> None:
        files, index = self._shared.files, self._shared.index
        if saved.usage is not None and isinstance(index, SlabIndex) and index.trusted_ids:
            index.restore(saved.columns(), saved.tables)
            self._add_usage(saved.usage)
            return
        for chunk in saved.chunks():
            index.insert(chunk)
            for _, location, size, _ in chunk:
                files[location >> OFFSET_BITS].add_live(size + HEAD_SIZE)

    def _resume(self, saved: snapshot.Snapshot, file_size: int) -> RecoveredState:
        files = self._shared.files
        self.report.clean = True
        last = files[max(files)] if files else None
        current = last if last is not None and last.size < file_size else None
        return RecoveredState(Codec(saved.marker), saved.stamp, current)

    def _read_all(self, heads: dict[int, FileHead | None]) -> RecoveredState:
        """Recover the store by scanning every message file.

        Each file is also synced, because the store now relies on data that may only be in the page cache.
        """
        codec = Codec(self._marker(heads))
        for number, file in sorted(self._shared.files.items()):
            self._shared.pin_files([file])
            try:
                settle(file.opened)
                self._read_file(file, heads[number], codec)
            finally:
                self._shared.unpin([file])
        self._disk.sync_folder(self._directory)
        return RecoveredState(codec, self._stamp + 1, None)

    def _read_file(self, file: MessageFile, head: FileHead | None, codec: Codec) -> None:
        handle = file.opened
        if head is None and handle.size():
            size = min(FILE_HEAD_SIZE, handle.size())
            self.report.add([Damage(file.name, 0, size, "", torn=handle.size() <= FILE_HEAD_SIZE)])
        scanner = Scanner(handle, codec, bodies=False)
        for block in scanner.blocks(yield_gil):
            self._enter(file, block)
        self.report.add(scanner.damages)

    def _enter(self, file: MessageFile, block: list[ScannedRecord]) -> None:
        if not block:
            return
        _, _, stamps, ids, _ = zip(*block, strict=True)
        self._stamp = max(self._stamp, *stamps)
        locations = self._shared.index.find(ids)
        fresh = block
        if len(set(ids)) < len(ids) or locations.count(None) < len(ids):
            fresh = self._fresh(block, dict(zip(ids, locations, strict=True)))
        if fresh:
            self._insert_found(file, fresh)

    def _fresh(self, block: list[ScannedRecord], locations: dict[bytes, Location | None]) -> list[ScannedRecord]:
        """Return the scanned messages in `block` that should be added to the index.

        Only the newest copy of each message ID counts. It is left out if the index already has a copy that is at least
        as new.
        """
        # Within one file the later record is newer, because garbage collection copies each ID only once.
        newest = {found.id: found for found in block}
        return [
            found
            for id, found in newest.items()
            if (location := locations[id]) is None or self._displace(found, *location)
        ]

    def _insert_found(self, file: MessageFile, fresh: list[ScannedRecord]) -> None:
        offsets, sizes, _, ids, _ = zip(*fresh, strict=True)
        addresses = map(make_address(file.number, 0).__add__, offsets)
        self._shared.index.insert(map(_make_entry, zip(ids, addresses, sizes, repeat(0), strict=False)))
        file.add_live(sum(sizes) + HEAD_SIZE * len(fresh), len(fresh))

    def _displace(self, found: ScannedRecord, location: int, size: int) -> bool:
        """Remove a message's older copy from the index if the scanned copy `found` is newer.

        Return whether it was removed.
        """
        other = self._shared.files[location >> OFFSET_BITS]
        self._shared.pin_files([other])
        try:
            head = other.opened.pread(HEAD_SIZE, location & OFFSET_MASK)
        finally:
            self._shared.unpin([other])
        if RECORD.unpack(head)[5] >= found.stamp:
            return False
        self._shared.index.delete_object(found.id, location)
        other.drop_live(size + HEAD_SIZE)
        return True

    def _marker(self, heads: dict[int, FileHead | None]) -> bytes:
        """Return the store's record marker, the random bytes that start each record.

        It is the most common one in the file headers or, if all are damaged, that of the first valid record. If none is
        found, a new marker is generated.
        """
        known = Counter(head.marker for head in heads.values() if head)
        if known:
            return known.most_common(1)[0][0]
        for number in heads:
            file = self._shared.files[number]
            self._shared.pin_files([file])
            try:
                if marker := guess_marker(file.opened):
                    return marker
            finally:
                self._shared.unpin([file])
        return new_marker()


def _head(handle: File) -> FileHead | None:
    try:
        return decode_file_head(handle.pread(FILE_HEAD_SIZE, 0), handle.name)
    except OSError:
        return None
