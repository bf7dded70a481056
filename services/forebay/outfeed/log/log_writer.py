"""Appends records to the feed log with group commit, so that concurrent batches share one disk sync.

To avoid syncing two files, a backup copy of the new records is written to the message store together with the article
bodies, and only the store is synced. The log is written after that, so it never refers to a missing body. If no backup
copy is written, as for the first records of a log segment, the log is synced as well.
"""

from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

from forebay.feed_log_format.frames import HEADER_SIZE, header
from forebay.feed_log_format.log_segment import (
    DIRECTORY,
    KIND,
    SEGMENT_BITS,
    SEGMENT_ENTRIES,
    EncodedRecords,
    LogRecord,
    encode,
    segment_name,
)
from forebay.feed_log_format.record_copies import encode_copy
from forebay.msgstore import MessageStore, Put
from forebay.msgstore.disk import Disk, File
from forebay.msgstore.disk_health import DiskFault
from forebay.msgstore.errors import DiskFullError, StoreFailedError
from forebay.outfeed.log.disk_files import DISK_FULL_ERRNOS, disk_failure
from forebay.outfeed.log.log_files import LogFiles
from forebay.outfeed.log.ownership import DurableRecords
from forebay.outfeed.log.segment_index import SegmentIndex
from forebay.outfeed.log.unsynced_tail import UnsyncedTail


@dataclass(slots=True)
class Batch:
    """Feed log records that are appended together, with their article bodies.

    `LogWriter.commit` sets `first` to the sequence number that it gave to the first record.
    """

    records: Sequence[LogRecord]
    bodies: Sequence[Put] = ()
    first: int = -1


@dataclass(slots=True)
class _OpenSegment:
    number: int
    file: File
    count: int = 0


class _Chunk(NamedTuple):
    number: int
    first_slot: int
    offset: int
    encoded: EncodedRecords

    @property
    def first_seq(self) -> int:
        return (self.number << SEGMENT_BITS) + self.first_slot


class LogWriter:
    """Appends records to the feed log's newest segment file, and starts a new file when that is full.

    Only the `sync` method is thread-safe.
    """

    def __init__(
        self, disk: Disk, files: LogFiles, next_number: int, reserve: int, fault: DiskFault, store: MessageStore | None
    ) -> None:
        """Create a writer that appends records to the feed log.

        Appends fail when fewer than `reserve` bytes of disk space are free. That leaves room to record which articles
        the peers have finished.
        """
        self.size_bytes = 0
        """Total bytes that this writer has appended to the feed log."""
        self.written: deque[DurableRecords] = deque()
        """Newly written feed log records that the event loop has not processed yet.

        The event loop adds them to the in-memory bitmaps of which peers need which articles.
        """
        self._disk = disk
        self._files = files
        self._next_number = next_number
        self._reserve = reserve
        self._current: _OpenSegment | None = None
        self._fault = fault
        self._store = store
        self._tail = UnsyncedTail(disk, store, fault) if store else None

    def commit(self, batches: list[Batch]) -> None:
        """Append all batches durably, or none.

        Raises `DiskFullError` if the disk is full. After an I/O failure, this and every later call raise
        `StoreFailedError`.
        """
        if self._fault.error:
            raise self._fault.error
        if self._disk.free_bytes() < self._reserve:
            raise DiskFullError(f"feed log: less than {self._reserve} bytes are free; free disk space")
        chunks = self._encode([record for batch in batches for record in batch.records])
        try:
            self._append(chunks, [put for batch in batches for put in batch.bodies])
        except StoreFailedError as error:
            self._fault.record(error)
            raise
        except OSError as error:
            if error.errno in DISK_FULL_ERRNOS:
                raise DiskFullError("feed log: the disk is full; free disk space") from error
            raise self._fault.record(disk_failure(error)) from error
        self._publish(chunks)
        seq = chunks[0].first_seq
        for batch in batches:
            batch.first = seq
            seq += len(batch.records)

    @property
    def has_copies(self) -> bool:
        """Whether some appended records have not been synced to the log file yet.

        Until they are, their backup copies in the message store protect them against a power failure.
        """
        return self._tail is not None and self._tail.has_copies

    def sync(self) -> None:
        """Sync the feed log's newest records to disk.

        Until then, backup copies in the message store protect them against a power failure. Raises `StoreFailedError`.
        """
        if self._tail:
            self._tail.sync()

    def end_copies(self) -> None:
        """Sync the feed log's newest records to disk, and mark their backup copies as obsolete.

        The message store keeps those copies to protect unsynced records against a power failure. After this call, crash
        recovery ignores them. Does nothing if this writer does not use backup copies. Raises `StoreFailedError` if the
        disk fails.
        """
        if self._tail:
            self._tail.end()

    def close(self) -> None:
        """Close the newest segment."""
        if self._current:
            self._current.file.close()
            self._current = None

    def _encode(self, records: list[LogRecord]) -> list[_Chunk]:
        """Encode records, and divide them among the log segments that will contain them."""
        current = self._current
        number = current.number if current else self._next_number
        slot = current.count if current else 0
        offset = current.file.size() if current else HEADER_SIZE
        chunks: list[_Chunk] = []
        while records:
            if some := records[: SEGMENT_ENTRIES - slot]:
                encoded = encode(some, (number << SEGMENT_BITS) + slot)
                chunks.append(_Chunk(number, slot, offset, encoded))
            records = records[len(some) :]
            number += 1
            slot = 0
            offset = HEADER_SIZE
        return chunks

    def _append(self, chunks: list[_Chunk], bodies: list[Put]) -> None:
        copy = self._begin_copy(chunks[-1]) if bodies else None
        if copy is None:
            self.end_copies()
        touched = [self._current] if self._current else []
        stored: list[Put] = []
        try:
            if self._store and bodies:
                self._store.put_blocking(bodies, copy)
                stored = bodies
            self._write(chunks, touched)
        except StoreFailedError:
            raise  # The next start may find the records, which then need their bodies.
        except Exception:
            self._take_back(stored, copy)
            raise
        if self._tail and copy:
            self._tail.add(copy.id)
        else:
            self._sync(touched)

    def _begin_copy(self, last: _Chunk) -> Put | None:
        """Build a backup copy of new feed log records, for storing together with the article bodies.

        If a power failure destroys the records before the log is synced, they are restored from this copy. Return None
        if no copy can be used, as for the first records of a log segment.
        """
        current = self._current
        if not (self._tail and current and current.number == last.number):
            return None
        marker = self._tail.begin(current.number, current.file)
        return Put(marker.copy_id(last.first_slot), (encode_copy(last.offset, last.encoded.data),))

    def _take_back(self, stored: list[Put], copy: Put | None) -> None:
        """Remove what a failed feed log append has already written to the message store.

        `stored` lists the article bodies, whose references are released. `copy` is the backup copy of the log records,
        which is invalidated.
        """
        if self._store is None:
            return
        copy_ids = [copy.id] if copy else []
        has_reached_disk = bool(stored) or any(self._store.read_blocking(copy_ids))
        if has_reached_disk:
            self.end_copies()
        self._store.remove([put.id for put in stored for _ in range(put.refs)])
        self._store.remove_notes(copy_ids)

    def _write(self, chunks: list[_Chunk], touched: list[_OpenSegment]) -> None:
        before = [(segment, segment.count, segment.file.size()) for segment in touched]
        try:
            for chunk in chunks:
                segment = self._open_segment(chunk.number, touched)
                segment.file.append([chunk.encoded.data])
                segment.count += len(chunk.encoded.starts)
        except BaseException as error:
            self._roll_back(before, touched[len(before) :])
            if isinstance(error, OSError) and error.errno not in DISK_FULL_ERRNOS:
                raise disk_failure(error) from error
            raise

    def _open_segment(self, number: int, touched: list[_OpenSegment]) -> _OpenSegment:
        if self._current is None or self._current.number != number:
            self._current = _OpenSegment(number, self._disk.create(segment_name(number)))
            touched.append(self._current)
            self._current.file.append([header(KIND, number)])
        return self._current

    def _roll_back(self, before: list[tuple[_OpenSegment, int, int]], fresh: list[_OpenSegment]) -> None:
        """Undo a partly written append: delete the new segment files, and truncate the existing ones.

        `fresh` lists the new segments. `before` has the earlier record count and size of each existing segment.
        """
        self._current = None
        try:
            for segment in fresh:
                segment.file.close()
                self._disk.unlink(segment_name(segment.number))
            for segment, count, size in before:
                segment.file.truncate(size)
                segment.count = count
                self._current = segment
        except OSError as error:
            raise self._fault.record(disk_failure(error)) from error

    def _sync(self, touched: list[_OpenSegment]) -> None:
        try:
            for segment in touched:
                segment.file.datasync()
            if len(touched) > 1 or self._files.indexes.get(touched[0].number) is None:
                self._disk.sync_folder(DIRECTORY)
        except OSError as error:
            raise self._fault.record(disk_failure(error)) from error
        for segment in touched[:-1]:
            segment.file.close()

    def _publish(self, chunks: list[_Chunk]) -> None:
        for number, first_slot, offset, encoded in chunks:
            index = self._files.indexes.setdefault(number, SegmentIndex())
            slots = range(first_slot, first_slot + len(encoded.starts))
            index.add(slots, encoded.starts, offset, offset + len(encoded.data))
            self.size_bytes += len(encoded.data)
            self.written.append(DurableRecords(number, encoded.bits, encoded.width, encoded.groups, encoded.sizes))
