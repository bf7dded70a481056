"""Reads, compacts and deletes the feed log's segment files."""

from collections.abc import Container, Iterable, Iterator, Sequence
from threading import Lock

from forebay.feed_log_format.frames import HEADER_SIZE, Gap, content_start, header
from forebay.feed_log_format.log_segment import (
    DIRECTORY,
    KIND,
    SLOT_MASK,
    Entry,
    entries,
    segment_name,
)
from forebay.msgstore.damage_log import DamageLog
from forebay.msgstore.disk import Disk
from forebay.outfeed.article_ref import ArticleRef, message_key
from forebay.outfeed.log.disk_files import read_file, sync_names, write_fresh
from forebay.outfeed.log.segment_index import SegmentIndex


class LogFiles:
    """Reads, compacts and deletes the segment files of the feed log.

    Reads run on the event loop, and compaction and deletion on another thread. `LogWriter` appends to the files.
    """

    def __init__(self, disk: Disk, damage_log: DamageLog) -> None:
        self.indexes: dict[int, SegmentIndex] = {}
        """The index of record offsets for each segment file, by segment number."""
        self.damage: dict[str, None] = {}
        """Distinct descriptions of corrupt regions, in order of discovery."""
        self._disk = disk
        self._damage_log = damage_log
        self._swap = Lock()

    def load(self, number: int) -> tuple[list[Entry], bytes, list[Gap]]:
        """Read and index a log segment file, and return its records, its raw bytes and its corrupt regions.

        Raises `FormatError` if it was written by a newer release.
        """
        name = segment_name(number)
        data = read_file(self._disk, name)
        gaps: list[Gap] = []
        found: list[Entry] = []
        slots: list[int] = []
        starts: list[int] = []
        for begin, _, entry in entries(data, gaps, content_start(data, KIND, name)):
            slots.append(entry.seq & SLOT_MASK)
            starts.append(begin)
            found.append(entry)
        index = self.indexes[number] = SegmentIndex()
        index.add(slots, starts, 0, len(data))
        return found, data, gaps

    def read(self, number: int) -> Iterator[Entry]:
        """Yield the intact records of the segment file `number`.

        Corrupt records are skipped silently, because `load` has already reported them.
        """
        name = segment_name(number)
        data = read_file(self._disk, name)
        for _, _, entry in entries(data, [], content_start(data, KIND, name)):
            yield entry

    def tokens(self, wanted: Iterable[tuple[int, Sequence[int]]]) -> list[ArticleRef]:
        """Read article references from the feed log's segment files, skipping corrupt records.

        Each item of `wanted` is a segment number and the indexes of the records to read from that segment.
        """
        found: list[ArticleRef] = []
        for number, slots in wanted:
            found += self._tokens(number, slots[0], slots[-1], frozenset(slots))
        return found

    def _tokens(self, number: int, first: int, last: int, slots: Container[int]) -> Iterator[ArticleRef]:
        with self._swap:
            offset, end = self.indexes[number].span(first, last)
            data = read_file(self._disk, segment_name(number), offset, end)
        gaps: list[Gap] = []
        for _, _, entry in entries(data, gaps, 0):
            if entry.seq & SLOT_MASK in slots:
                yield ArticleRef(
                    entry.message_id, message_key(entry.message_id), entry.seq, entry.arrival, entry.size, 0
                )
        self.note(segment_name(number), gaps, offset)

    def note(self, name: str, gaps: Iterable[Gap], offset: int = 0) -> None:
        """Add the corrupt regions `gaps` of the log file `name` to the damage report.

        Their positions are relative to the byte `offset` of that file.
        """
        for region in (gap.describe(name, offset) for gap in gaps):
            if region not in self.damage:
                self._damage_log.add_places("", [region])
                self.damage[region] = None

    def compact(self, number: int, slots: Container[int]) -> None:
        """Rewrite a closed log segment file, keeping only the records whose indexes are in `slots`.

        If this fails with `OSError`, the file is unchanged.
        """
        name = segment_name(number)
        pieces, kept, starts, at = [header(KIND, number)], [], [], HEADER_SIZE
        data = read_file(self._disk, name)
        for begin, end, entry in entries(data, [], content_start(data, KIND, name)):
            if entry.seq & SLOT_MASK in slots:
                kept.append(entry.seq & SLOT_MASK)
                starts.append(at)
                pieces.append(data[begin:end])
                at += end - begin
        write_fresh(self._disk, f"{name}.new", [b"".join(pieces)])
        index = SegmentIndex()
        index.add(kept, starts, 0, at)
        self._damage_log.forget(name)
        with self._swap:
            self._disk.rename(f"{name}.new", name)
            self.indexes[number] = index
        # The rename must be durable before a new journal omits the removed records.
        sync_names(self._disk, DIRECTORY)

    def delete(self, numbers: Iterable[int]) -> None:
        """Delete the log segment files with these numbers, and sync the directory."""
        for number in numbers:
            if number in self.indexes:
                self._disk.unlink(segment_name(number))
                del self.indexes[number]
        sync_names(self._disk, DIRECTORY)

    def bytes_from(self, number: int, slot: int) -> int:
        """Return the approximate size in bytes of the feed log from a given record to its end.

        The record has the index `slot` in the segment file `number`. The result may be off by a few hundred records.
        """
        later = sum(index.size for other, index in list(self.indexes.items()) if other > number)
        index = self.indexes.get(number)
        return later if index is None else later + index.size - index.span(slot, slot)[0]
