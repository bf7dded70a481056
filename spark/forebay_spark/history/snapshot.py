"""The latest version of a table, arranged by series."""

from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import NamedTuple, Self

import pyarrow as pa  # type: ignore[import-untyped]
from deltalake import DeltaTable

from forebay_spark.archive.delta_records import Record, read_record, record_number
from forebay_spark.archive.frontiers import Frontier, read_frontiers
from forebay_spark.archive.progress import WORK, QueueLayout
from forebay_spark.archive.replay_key import read_marks
from forebay_spark.archive.table import LOG, TableFile, check_table, delta_errors, table_files, table_schema
from forebay_spark.connector.ranges import overlap
from forebay_spark.connector.replay_marks import ReplayMarks
from forebay_spark.errors import OptionError
from forebay_spark.history.offsets import Series
from forebay_spark.history.pieces import Piece, PieceReader
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import ArrowFiles, arrow_files, delta_location, open_storage


@dataclass(frozen=True)
class TableAccess:
    """How to reach a table. Tasks get it from the driver, whose environment has the credentials."""

    root: Location
    uri: str
    options: dict[str, str] = field(repr=False)
    files: ArrowFiles = field(repr=False)

    @classmethod
    def of(cls, root: Location) -> Self:
        """Return the access with current credentials. Raises `OptionError` or `StorageError`."""
        return cls(root, *delta_location(root), arrow_files(root))


class _Commit(NamedTuple):
    """The file of a version in the log. Its size and time are None if it is missing."""

    version: int
    size: int | None
    modified: int | None


class Snapshot:
    """One version at a time. Methods raise `ForebayError` and `OSError`."""

    def __init__(self, access: TableAccess) -> None:
        self._files: dict[str, list[TableFile]] | None = None
        self._series: dict[str, dict[Series, list[Piece]]] = {}
        self._records: dict[str, Record] = {}
        self._marks = ReplayMarks()
        self._pieces: dict[str, dict[Location, list[Piece]]] = {}
        """By queue. They outlast a version, since a file never changes."""
        self._open(access)

    @property
    def schema(self) -> pa.Schema:
        """All columns."""
        return table_schema(self.table)

    def refresh(self, access: TableAccess) -> bool:
        """Load the latest version, and return whether it is another."""
        before = self._commit
        if access != self.access or not self._advance():  # credentials may be temporary
            self._open(access)
        if self._commit == before:
            return False
        check_table(self.table, access.root)
        self._files = None
        self._series = {}
        self._records = {}
        self._marks = ReplayMarks()
        return True

    def series(self, queue: str) -> dict[Series, list[Piece]]:
        """Return the pieces of a queue."""
        if queue not in self._series:
            known = self._pieces.get(queue, {})
            self._pieces[queue] = {
                file.location: known.get(file.location) or self.reader.pieces(file)
                for file in self._files_by_queue().get(queue, ())
            }
            series = defaultdict(list)
            for pieces in self._pieces[queue].values():
                for piece in pieces:
                    series[piece.series].append(piece)
            self._series[queue] = dict(series)
        return self._series[queue]

    def pieces(self, series: Series, positions: range, since: int | None) -> list[Piece]:
        """Return the pieces that can have rows in a range, in the order of their first positions."""
        return select_pieces(self.series(series.queue).get(series, ()), positions, since)

    def search(self, series: Series, positions: range, since: int | None) -> list[Piece]:
        """Like `pieces`, for a single look: it examines only the files that can have the positions."""
        files = self._files_by_queue().get(series.queue, ())
        near = (file for file in files if file.positions is None or overlap(file.positions, positions))
        pieces = (piece for file in near for piece in self.reader.pieces(file) if piece.series == series)
        return select_pieces(pieces, positions, since)

    def archived_queues(self) -> set[str]:
        """Return the queues that the archive has opened, also those without rows. This needs the driver."""
        root = self.access.root
        return {*self._files_by_queue(), *open_storage(None, root).directories(root / WORK)}

    def record(self, queue: str) -> Record:
        """Return how far the archive has read a queue in each Store. This needs the driver."""
        if queue not in self._records:
            root = self.access.root
            with delta_errors(f"read the table {root}"):
                number = record_number(self.table, queue)
            self._records[queue] = read_record(open_storage(None, root), QueueLayout(root, queue), number)
        return self._records[queue]

    def frontiers(self) -> list[Frontier]:
        """Return the present frontiers, which hold for the versions that are loaded later. This needs the driver."""
        return list(read_frontiers(open_storage(None, self.access.root), self.access.root))

    def replay_marks(self) -> ReplayMarks:
        """Return the marks of the table's own replays. This needs the driver."""
        if not self._marks.key:
            self._marks = read_marks(open_storage(None, self.access.root), self.access.root)
        return self._marks

    def _open(self, access: TableAccess) -> None:
        with delta_errors(f"read the table {access.root}"):
            if not DeltaTable.is_deltatable(access.uri, access.options):
                raise OptionError(
                    f"there is no Delta table at {access.root}: specify the --output of an archive job that has "
                    "started, or run convert-archive if its format is parquet"
                )
            self.table = DeltaTable(access.uri, storage_options=access.options)
        check_table(self.table, access.root)
        self.access = access
        self.reader = PieceReader(access.files)
        self._file_system = access.files.open()
        self._commit = self._find_commit(self.table.version())

    def _advance(self) -> bool:
        """Apply the later commits, and return False if the log no longer has the one that they must follow.

        A table that is restored or created again reuses its versions, which deltalake does not notice.
        """
        if self._find_commit(self._commit.version) != self._commit:
            return False
        with delta_errors(f"read the table {self.access.root}"):
            self.table.update_incremental()
        if self.table.version() != self._commit.version:
            self._commit = self._find_commit(self.table.version())
        return True

    def _find_commit(self, version: int) -> _Commit:
        file = self._file_system.get_file_info(self.access.files.path(self.access.root / LOG / f"{version:020}.json"))
        return _Commit(version, file.size, file.mtime_ns)

    def _files_by_queue(self) -> dict[str, list[TableFile]]:
        if self._files is None:
            files: dict[str, list[TableFile]] = {}
            for file in table_files(self.table, self.access.root):
                if file.queue:
                    files.setdefault(file.queue, []).append(file)
            self._files = files
        return self._files


def select_pieces(pieces: Iterable[Piece], positions: range, since: int | None) -> list[Piece]:
    """Return the pieces that can have rows in a range, in the order of their first positions."""
    found = (
        each for each in pieces if overlap(each.positions, positions) and (since is None or each.last_time >= since)
    )
    return sorted(found, key=lambda piece: (piece.positions.start, piece.file.location))
