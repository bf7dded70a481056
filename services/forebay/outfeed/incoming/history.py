"""The history: a persistent set of recently seen message IDs, used to detect duplicates."""

import os
from collections import defaultdict
from collections.abc import Iterable, Sequence
from contextlib import closing
from datetime import date, timedelta
from pathlib import Path

import structlog

from forebay.msgstore.disk import RealDisk, settle
from forebay.outfeed.errors import HistoryFullError
from forebay.outfeed.incoming.dates import DAY_MS
from forebay.outfeed.incoming.id_table import IdTable, TableDamagedError, halves, unpack_key

_CLEAN = "clean"
_MIN_SLOTS = 1 << 16
_MAX_SLOTS = 1 << 20
_EPOCH = date(1970, 1, 1).toordinal()
_MILLISECOND = timedelta(milliseconds=1)
log = structlog.stdlib.get_logger(__name__)
_SPANS = 8
_CELLS_PER_KEY = 8
_MIN_CELLS = 1 << 16
_MAX_CELLS = 1 << 24


class DayFilter:
    """A Bloom-like filter that tells which days of the duplicate history may contain a message ID.

    For a new ID, the answer is usually that none does.

    The low bits of the ID's hash select one byte of the filter. Each bit of that byte stands for a range of days. A bit
    is cleared once all days of its range have expired.
    """

    def __init__(self, days: int, keys_per_day: int) -> None:
        """Create an empty filter for a history of at most `days` days, with about `keys_per_day` IDs per day."""
        # The retained period can start inside a span, so it touches one more span than it fills.
        self._days_per_span = -(-days // (_SPANS - 1))
        self.cells = bytearray(_MIN_CELLS)
        self.mask = _MIN_CELLS - 1
        self.fit(keys_per_day)

    def span(self, day: int) -> int:
        """Return the bit mask that represents `day` in the filter. Each bit stands for a range of consecutive days."""
        return 1 << (day // self._days_per_span) % _SPANS

    def fit(self, keys_per_day: int) -> None:
        """Enlarge the filter for `keys_per_day` message IDs per day, up to a maximum size.

        The filter grows by appending a copy of itself. That can cause more false positives, but no false negatives.
        """
        while len(self.cells) < min(keys_per_day * _CELLS_PER_KEY, _MAX_CELLS):
            self.cells = self.cells * 2
        self.mask = len(self.cells) - 1

    def clear(self, spans: int) -> None:
        """Remove expired days from the filter.

        `spans` is a bit mask in which each bit stands for a range of days to remove.
        """
        self.cells = self.cells.translate(bytes(byte & ~spans for byte in range(256)))


class History:
    """Message ID hashes, stored by UTC arrival day. Times are in milliseconds since the epoch.

    Each day has one or more tables of increasing size. Growing adds a table and moves no entries, so it is as fast as
    creating a file. All methods except `flush` must be called from one thread.
    """

    def __init__(self, directory: Path, remember: timedelta) -> None:
        """Create an empty history. Use `open` instead, which loads the files."""
        self.dirty = not (directory / _CLEAN).exists()
        """Whether message IDs may be missing from the history, so that `rebuild` must be called.

        That is so if the history is new, was not closed cleanly, or has a corrupt file.
        """
        self.damaged: list[str] = []
        """Names of corrupt files that were renamed and skipped."""
        self._directory = directory
        self._remembered_ms = remember // _MILLISECOND
        # Three extra days: the current one, a partial one, and one for articles dated in the future.
        self._filter = DayFilter(self._remembered_ms // DAY_MS + 3, 0)
        self._days: defaultdict[int, list[IdTable]] = defaultdict(list)
        self._candidates: list[tuple[IdTable, ...]] = []
        self._unsynced: set[IdTable] = set()
        self._sync_error: OSError | None = None

    @classmethod
    def open(cls, directory: Path, remember: timedelta) -> History:
        """Open or create the history in a directory. Blocks while every table is read."""
        directory.mkdir(parents=True, exist_ok=True)
        history = cls(directory, remember)
        (directory / _CLEAN).unlink(missing_ok=True)
        _sync_directory(directory)
        for path in sorted(directory.glob("*.ids")):
            if history.dirty:  # Or `rebuild` would skip the keys that only the page cache has.
                with closing(RealDisk(directory).open(path.name)) as file:
                    settle(file)
            history._load(path)
        history._index_candidates()
        return history

    def __len__(self) -> int:
        return sum(table.count for tables in self._days.values() for table in tables)

    def files(self) -> list[Path]:
        """Return the paths of the tables in use."""
        return [table.path for tables in self._days.values() for table in tables]

    def seen(self, key: bytes) -> bool:
        """Return whether a key is in the history."""
        first, second = unpack_key(key)
        first = first or 1  # as in `halves`, without the cost of a call
        day_filter = self._filter
        for table in self._candidates[day_filter.cells[first & day_filter.mask]]:  # noqa: SIM110 - any() takes twice the time
            if table.has(first, second):
                return True
        return False

    def reserve(self, count: int, arrival: int) -> None:
        """Reserve space for `count` keys, so that adding them cannot fail. Raises `HistoryFullError`."""
        tables = self._days[arrival // DAY_MS]
        if tables and tables[-1].capacity() >= count:
            return
        try:
            self._grow(tables, count, arrival // DAY_MS)
        except OSError as error:
            if not tables or tables[-1].capacity(overfill=True) < count:
                raise HistoryFullError(
                    f"history in {self._directory} is full ({error.strerror}): free space or lower history.remember"
                ) from error

    def add_batch(self, keys: Sequence[bytes], arrival: int) -> None:
        """Add unseen keys with one arrival time. Raises `HistoryFullError`, in which case none is added."""
        self.reserve(len(keys), arrival)
        table = self._days[arrival // DAY_MS][-1]
        cells, mask, span = self._filter.cells, self._filter.mask, self._filter.span(table.day)
        split = [halves(key) for key in keys]
        table.add(split)
        for first, _ in split:
            cells[first & mask] |= span
        self._unsynced.add(table)

    def rebuild(self, arrivals: Iterable[tuple[bytes, int]]) -> None:
        """Add the message ID hashes that the history lacks, for example after a crash, and clear `dirty`.

        `arrivals` has (hash, arrival time) pairs. Raises `HistoryFullError`.
        """
        for key, arrival in arrivals:
            if not self.seen(key):
                self.add_batch([key], arrival)
        self.dirty = False

    def date_problem(self, date_ms: int | None, now: int) -> str:
        """Return the reason to reject an article because of its date, or "" if the date is acceptable.

        Duplicates cannot be detected if the date is invalid, older than the history, or over a day in the future.
        """
        if date_ms is None:
            return "header Date is not a valid date"
        if date_ms < now - self._remembered_ms:
            return f"too old: Date is over {self._remembered_ms / DAY_MS:g} days ago, beyond the history"
        if date_ms > now + DAY_MS:
            return "header Date is more than a day in the future"
        return ""

    def expire(self, now: int) -> int:
        """Delete the days beyond the retention period, and return the number of keys removed."""
        # A day counts from its end, and its articles may be dated one day ahead.
        oldest = (now - self._remembered_ms) // DAY_MS - 1
        expired = [table for day, tables in self._days.items() if day < oldest for table in tables]
        if not expired:
            return 0
        self._days = defaultdict(list, {day: tables for day, tables in self._days.items() if day >= oldest})
        self._clear_spans({self._filter.span(table.day) for table in expired})
        self._index_candidates()
        for table in expired:
            self._unsynced.discard(table)
            table.path.unlink(missing_ok=True)
            table.close()
        return sum(table.count for table in expired)

    def flush(self) -> None:
        """Sync all message ID hashes added so far to disk. Call it from a worker thread.

        Raises `OSError` if the sync fails, and again on every later call, because a second sync would succeed without
        writing the hashes. Only `rebuild` restores them, after the next start.
        """
        if self._sync_error:
            raise self._sync_error
        try:
            self._sync()
        except OSError as error:
            self._sync_error = error
            raise

    def _sync(self) -> None:
        # Remove before syncing, so that a concurrent add marks the table as unsynced again.
        for table in list(self._unsynced):
            self._unsynced.discard(table)
            table.sync()
        _sync_directory(self._directory)

    def close(self) -> None:
        """Sync the history to disk and close its files. Raises `OSError`.

        Unless message IDs may be missing (`dirty`), also create the file that tells the next start that the history was
        closed cleanly.
        """
        self.flush()
        if not self.dirty:
            (self._directory / _CLEAN).touch()
            _sync_directory(self._directory)
        for tables in self._days.values():
            for table in tables:
                table.close()
        self._days.clear()

    def _load(self, path: Path) -> None:
        try:
            table = IdTable.open(path)
        except TableDamagedError as error:
            path.rename(path.with_suffix(".damaged"))
            self.damaged.append(path.name)
            self.dirty = True
            log.error("corrupt history file renamed and skipped", file=path.name, problem=str(error))
            return
        tables = self._days[table.day]
        tables.append(table)
        self._filter.fit(sum(part.slots for part in tables) // 2)
        cells, mask, span = self._filter.cells, self._filter.mask, self._filter.span(table.day)
        for first in table.firsts():
            cells[first & mask] |= span

    def _grow(self, tables: list[IdTable], count: int, day: int) -> None:
        """Add a hash table file for one day's message IDs, with room for `count` more IDs. Raises `OSError`."""
        held = sum(table.count for table in tables or self._days.get(day - 1, []))
        slots = _MIN_SLOTS
        while slots < min(2 * held, _MAX_SLOTS) or slots < 2 * count:
            slots *= 2
        name = f"{date.fromordinal(_EPOCH + day).isoformat()}.{len(tables):03d}.ids"
        table = IdTable.create(self._directory / name, day, slots)
        self._filter.fit(held + slots // 2)
        tables.append(table)
        self._unsynced.add(table)
        self._index_candidates()

    def _index_candidates(self) -> None:
        """Precompute the list of hash tables to search for each possible answer of the day filter.

        That filter is like a Bloom filter, and tells on which days a message ID may have been seen. Each list has the
        newest table first.
        """
        tables = [table for day in sorted(self._days, reverse=True) for table in reversed(self._days[day])]
        spans = [(table, self._filter.span(table.day)) for table in tables]
        self._candidates = [tuple(table for table, span in spans if span & spans_met) for spans_met in range(256)]

    def _clear_spans(self, spans: set[int]) -> None:
        freed = spans - {self._filter.span(day) for day in self._days}
        if freed:
            self._filter.clear(sum(freed))


def _sync_directory(directory: Path) -> None:
    descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
