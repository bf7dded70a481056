"""Appends to the feed log with group commit: pending batches share one write and one sync."""

from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from forebay.feed_log.frames import header
from forebay.feed_log.log_segment import (
    DIRECTORY,
    KIND,
    SEGMENT_BITS,
    SEGMENT_ENTRIES,
    EncodedRecords,
    LogRecord,
    encode,
    segment_name,
)
from forebay.msgstore.disk import Disk, File
from forebay.msgstore.disk_health import DiskFault
from forebay.msgstore.errors import DiskFullError
from forebay.outfeed.log.disk_files import DISK_FULL_ERRNOS, disk_failure
from forebay.outfeed.log.log_files import LogFiles
from forebay.outfeed.log.ownership import DurableRecords
from forebay.outfeed.log.segment_index import SegmentIndex


@dataclass(slots=True)
class Batch:
    """Records to append. `commit` sets `first` to the sequence number of the first one."""

    records: Sequence[LogRecord]
    prepare: Callable[[], None] | None = None
    """Called before any record of the commit is written."""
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


class LogWriter:
    """Appends to the newest segment, starting a new one when it is full. Used by one thread."""

    def __init__(self, disk: Disk, files: LogFiles, next_number: int, reserve: int, fault: DiskFault) -> None:
        """Appends fail below `reserve` bytes of free disk space, so that releases can still be written."""
        self.size_bytes = 0
        """Bytes appended so far."""
        self.written: deque[DurableRecords] = deque()
        """Durable records that the event loop has yet to add to the ownership bitmaps."""
        self._disk = disk
        self._files = files
        self._next_number = next_number
        self._reserve = reserve
        self._current: _OpenSegment | None = None
        self._fault = fault

    def commit(self, batches: list[Batch]) -> None:
        """Append all batches durably, or none.

        Raises `DiskFullError` if the disk is full. After an I/O failure, this and every later call raise
        `StoreFailedError`.
        """
        if self._fault.error:
            raise self._fault.error
        for batch in batches:
            if batch.prepare:
                batch.prepare()
        if self._disk.free_bytes() < self._reserve:
            raise DiskFullError(f"feed log: less than {self._reserve} bytes are free; free disk space")
        touched = [self._current] if self._current else []
        try:
            chunks = self._write([record for batch in batches for record in batch.records], touched)
        except OSError as error:
            if error.errno in DISK_FULL_ERRNOS:
                raise DiskFullError("feed log: the disk is full; free disk space") from error
            raise self._fault.record(disk_failure(error)) from error
        self._sync(touched)
        self._publish(chunks)
        seq = (chunks[0].number << SEGMENT_BITS) + chunks[0].first_slot
        for batch in batches:
            batch.first = seq
            seq += len(batch.records)

    def close(self) -> None:
        """Close the newest segment."""
        if self._current:
            self._current.file.close()
            self._current = None

    def _write(self, records: list[LogRecord], touched: list[_OpenSegment]) -> list[_Chunk]:
        before = [(segment, segment.count, segment.file.size()) for segment in touched]
        chunks: list[_Chunk] = []
        done = 0
        try:
            while done < len(records):
                segment = self._open_segment(touched)
                some = records[done : done + SEGMENT_ENTRIES - segment.count]
                encoded = encode(some, (segment.number << SEGMENT_BITS) + segment.count)
                offset = segment.file.append([encoded.data])
                chunks.append(_Chunk(segment.number, segment.count, offset, encoded))
                segment.count += len(some)
                done += len(some)
        except BaseException:
            self._roll_back(before, touched[len(before) :])
            raise
        return chunks

    def _open_segment(self, touched: list[_OpenSegment]) -> _OpenSegment:
        if self._current is None or self._current.count == SEGMENT_ENTRIES:
            number = self._next_number if self._current is None else self._current.number + 1
            self._current = _OpenSegment(number, self._disk.create(segment_name(number)))
            touched.append(self._current)
            self._current.file.append([header(KIND, number)])
        return self._current

    def _roll_back(self, before: list[tuple[_OpenSegment, int, int]], fresh: list[_OpenSegment]) -> None:
        """Undo a partial commit."""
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
