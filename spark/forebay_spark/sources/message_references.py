"""Reads the `references` table of `forebay.messages`: how many peers still need each article's body.

The table also reports any damage found in the Outfeed's log of articles (the feed log). If the service is running,
articles that are released during the read may or may not be included.
"""

from array import array
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pyarrow as pa  # type: ignore[import-untyped]

from forebay.feed_log_format import log_segment, record_copies, releases
from forebay.feed_log_format.frames import Gap, content_start, scan, torn_tail
from forebay.feed_log_format.message_key import message_key
from forebay.feed_log_format.segment_bits import SegmentBits
from forebay_spark.sources.data_directory import DataDirectory
from forebay_spark.sources.log_columns import LogColumns, parse_columns
from forebay_spark.sources.message_columns import MessageColumns, to_binary_array
from forebay_spark.sources.message_files import MessageFiles

MAX_PART_SEGMENTS = 32
"""Maximum number of feed log segments per task. Each segment has up to 16,384 articles."""
_COLUMNS = ["id", "owners", "damage"]


@dataclass(frozen=True)
class SegmentGroup:
    """The segment files that one Spark task reads from an Outfeed's log of articles (the feed log)."""

    numbers: Sequence[int]
    is_first: bool
    """Whether this is the first group of log segments.

    Only its task reports damage in the shared journal that records which peers no longer need which articles.
    """


class FeedReferences:
    """Reads the feed log in a data directory. The table is empty if there is no feed log."""

    schema = "id binary, owners bigint, damage string"

    def __init__(self, directory: DataDirectory) -> None:
        self._directory = directory
        self._feed = directory.feed
        self._is_closed = directory.shutdown_id is not None

    def parts(self, count: int) -> list[SegmentGroup]:
        """Divide the feed log's segment files into groups, one per Spark task, aiming for at least `count` groups."""
        if self._feed is None:
            return []
        numbers = _numbers(self._feed / log_segment.DIRECTORY, log_segment.segment_number)
        group = min(MAX_PART_SEGMENTS, max(len(numbers) // count, 1))
        return [SegmentGroup(numbers[first : first + group], first == 0) for first in range(0, len(numbers), group)]

    def read(self, part: SegmentGroup) -> Iterator[pa.RecordBatch]:
        """Yield the rows of the `references` table for one task's group of feed log segments.

        Raises `FormatError` for a newer format.
        """
        for batch in self.batches(part):
            yield _batch(batch) if isinstance(batch, MessageColumns) else batch

    def batches(self, part: SegmentGroup) -> Iterator[MessageColumns | pa.RecordBatch]:
        """Read one task's segments of an Outfeed's log of articles.

        The number of peers that need each article is yielded as NumPy columns (`MessageColumns`). Damage reports are
        yielded as Arrow batches.
        """
        if self._feed is None:
            return
        log = _LogReader(self._directory, self._feed, self._is_closed)
        segments = [segment for number in part.numbers if (segment := log.segment(number))]
        # Read the journal last, so that it covers all releases up to the time when the segments were read.
        journal_damage = log.replay({segment.bits.number: segment.bits for segment in segments})
        for segment in segments:
            yield _to_columns(segment)
        if damage := log.damage + journal_damage if part.is_first else log.damage:
            yield _damages(damage)


class _Segment(NamedTuple):
    articles: LogColumns
    bits: SegmentBits


class _LogReader:
    """Reads an Outfeed's feed log in one pass, and describes any unreadable byte ranges in `damage`."""

    def __init__(self, directory: DataDirectory, feed: Path, is_closed: bool) -> None:
        self.damage: list[str] = []
        self._directory = directory
        self._feed = feed
        self._is_closed = is_closed

    def segment(self, number: int) -> _Segment | None:
        """Read one segment file of the feed log, or return None if the service has deleted it.

        Each article has a bitmap of the peers that need it. The bitmaps are returned as first written, before `replay`
        applies later changes.
        """
        name = log_segment.segment_name(number)
        try:
            data = self._content(number)
        except FileNotFoundError:
            return None
        gaps: list[Gap] = []
        start = content_start(data, log_segment.KIND, name)
        articles = parse_columns(data, gaps, start)
        self.damage += self._describe(name, data, gaps)
        count, width = articles.bits.shape
        slots = array("H", articles.slots.tobytes())
        bits = SegmentBits(number, slots, articles.bits.tobytes(), width, array("H", bytes(2 * count)))
        return _Segment(articles, bits)

    def _content(self, number: int) -> bytes:
        """Return the contents of a feed log segment, repaired as the service would repair it at startup.

        A power loss or a volume snapshot can cut off the end of the segment. The missing records are then restored from
        their copies in the message files.
        """
        segment = self._feed / log_segment.segment_name(number)
        try:
            marker = record_copies.find_marker(path.name for path in (self._feed / record_copies.GUARD).iterdir())
            if marker is None or marker.segment != number:
                return segment.read_bytes()
            marker_content = (self._feed / marker.name).read_bytes()
        except FileNotFoundError:
            return segment.read_bytes()
        files = MessageFiles(self._directory, record_copies.first_message_file(marker_content))
        copies = dict(files.find(set(marker.copy_ids())))
        # Read last, so that it has the records whose copies a running service has deleted meanwhile.
        data = segment.read_bytes()
        if not (self._feed / marker.name).exists():
            return data
        return record_copies.completed(data, copies.values(), self._find_stored)

    def _find_stored(self, keys: Sequence[bytes]) -> set[bytes]:
        missing = set(keys)
        records = MessageFiles(self._directory).find(missing)
        while missing and (found := next(records, None)):
            missing.discard(found[0])
        return set(keys) - missing

    def replay(self, segments: dict[int, SegmentBits]) -> list[str]:
        """Update the segments from the journal that records which peers no longer need which articles.

        For each such pair, the peer's bit is cleared in the article's bitmap. Return descriptions of any damage in the
        journal.
        """
        name, data = self._journal()
        gaps: list[Gap] = []
        for begin, end in scan(data, gaps, content_start(data, releases.KIND, name)):
            releases.replay(data, begin, end, segments, {})
        return self._describe(name, data, gaps)

    def _journal(self) -> tuple[str, bytes]:
        while numbers := _numbers(self._feed / releases.DIRECTORY, releases.journal_number):
            name = releases.journal_name(numbers[-1])
            try:
                return name, (self._feed / name).read_bytes()
            except FileNotFoundError:
                continue  # replaced by a compacted journal
        return "", b""

    def _describe(self, name: str, data: bytes, gaps: list[Gap]) -> list[str]:
        """Return a description of each unreadable byte range in a file of the feed log.

        An incomplete write at the end of the file counts only if the log was closed cleanly.
        """
        if not self._is_closed and torn_tail(data, gaps) is not None:
            gaps = gaps[:-1]
        return [gap.describe(f"{self._feed.name}/{name}", 0) for gap in gaps]


def _numbers(directory: Path, number: Callable[[str], int | None]) -> list[int]:
    names = [file.name for file in directory.iterdir()] if directory.is_dir() else []
    return sorted(found for name in names if (found := number(name)) is not None)


def _to_columns(segment: _Segment) -> MessageColumns:
    counts = [count for _, count in segment.bits.counts()]
    # Most articles are fully released, so hash only the message IDs that are still referenced.
    ids = b"".join(map(message_key, segment.articles.message_ids(counts)))
    return MessageColumns(np.frombuffer(ids, "V16"), {"owners": np.array(list(filter(None, counts)), np.int64)})


def _batch(references: MessageColumns) -> pa.RecordBatch:
    return _rows(
        to_binary_array(references.ids),
        pa.array(references.columns["owners"]),
        pa.nulls(len(references.ids), pa.string()),
    )


def _damages(damage: Sequence[str]) -> pa.RecordBatch:
    count = len(damage)
    return _rows(pa.nulls(count, pa.binary()), pa.nulls(count, pa.int64()), pa.array(damage, pa.string()))


def _rows(*columns: pa.Array) -> pa.RecordBatch:
    return pa.record_batch(list(columns), _COLUMNS)
