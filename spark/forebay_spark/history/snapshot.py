"""Loads the latest version of a Delta archive, and indexes its files by queue and priority level."""

import json
from collections.abc import Collection, Iterable
from dataclasses import dataclass, field
from functools import cached_property
from typing import NamedTuple, Self

import pyarrow as pa  # type: ignore[import-untyped]
from deltalake import DeltaTable

from forebay.common.object_storage.clouds import local_options
from forebay_spark.archive.delta.records import Record, read_record, record_number
from forebay_spark.archive.frontiers import Frontier, read_frontiers
from forebay_spark.archive.progress import WORK, QueueLayout
from forebay_spark.archive.protected_files import protected
from forebay_spark.archive.replay_key import read_marks
from forebay_spark.archive.table import check_table, commit_file, delta_errors, table_files, table_schema
from forebay_spark.connector.ranges import overlap
from forebay_spark.connector.replay_marks import ReplayMarks
from forebay_spark.errors import OptionError
from forebay_spark.history.file_index import FileIndex
from forebay_spark.history.offsets import Series
from forebay_spark.history.pieces import Piece, PieceReader
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import ArrowFiles, Storage, arrow_files, delta_location, open_storage

MAX_FOLLOWED_VERSIONS = 100
"""Maximum number of new versions to apply one by one. Beyond that, listing all files is faster."""


@dataclass(frozen=True)
class TableAccess:
    """The location of a Delta table, with the storage credentials needed to read it.

    The driver takes the credentials from its environment, and passes them to the tasks in this object.
    """

    root: Location
    uri: str
    options: dict[str, str] = field(repr=False)
    files: ArrowFiles = field(repr=False)

    @classmethod
    def of(cls, root: Location) -> Self:
        """Return a `TableAccess` for the table at `root`, with current credentials.

        Raises `OptionError` or `StorageError`.
        """
        return cls(root, *delta_location(root), arrow_files(root))


class _Commit(NamedTuple):
    """Identifies a commit file in the Delta log by its version, size and modification time.

    The size and time are None if the file does not exist.
    """

    version: int
    size: int | None
    modified: int | None


class Snapshot:
    """The loaded version of an archive's Delta table, which can be refreshed.

    Methods raise `ForebayError` and `OSError`.
    """

    def __init__(self, access: TableAccess) -> None:
        self._index: FileIndex | None = None
        self._records: dict[str, Record] = {}
        self._marks = ReplayMarks()
        self._open(access)

    @property
    def schema(self) -> pa.Schema:
        """The Arrow schema of all of the table's columns."""
        return table_schema(self.table)

    def refresh(self, access: TableAccess) -> bool:
        """Load the latest version of the Delta table, and return whether it differs from the one loaded before.

        This works only on the Spark driver.
        """
        before = self._commit
        has_advanced = self._advance(access)
        if not has_advanced:
            self._open(access)
        if has_advanced and self._commit == before:
            return False
        check_table(self.table, access.root)
        if index := self._index:
            self._index = None  # until it is complete again
            paths = self._changed_paths(before.version) if has_advanced else None
            index.update(table_files(self.table, access.root, paths), paths)
            self._index = index
        self._records = {}
        self._marks = ReplayMarks()
        return self._commit != before

    def series(self, queue: str) -> Collection[Series]:
        """Return the priority levels of a queue for which the table has rows.

        If the queue was restored or recreated, the levels from before and after that are listed separately.
        """
        return self._files().series(queue, self.reader).keys()

    def pieces(self, series: Series, positions: range, since: int | None) -> list[Piece]:
        """Return the parts of data files that may hold these positions of `series`, a priority level of a queue.

        With `since`, parts that have only earlier receive times are left out. The result is sorted by first position.
        """
        pieces = self._files().series(series.queue, self.reader).get(series)
        return select_pieces(pieces.ending_after(positions.start), positions, since) if pieces else []

    def search(self, series: Series, positions: range, since: int | None) -> list[Piece]:
        """Find the data files that may have these positions of a queue, and return the matching part of each.

        A file is not examined if its statistics rule out `positions`. For a single lookup this is cheaper than
        `pieces`, which indexes all files of the queue.
        """
        files = self._files().of_queue(series.queue)
        near = (file for file in files if file.positions is None or overlap(file.positions, positions))
        pieces = (piece for file in near for piece in self.reader.pieces(file) if piece.series == series)
        return select_pieces(pieces, positions, since)

    def archived_queues(self) -> set[str]:
        """Return the names of all queues that are archived in this table, even those that have no rows yet.

        This works only on the Spark driver.
        """
        root = self.access.root
        # A new queue appears in both directories, so the protected one is needed only once.
        self._queues.update(() if self._queues else self._storage.prefixes(protected(root, root / WORK)))
        self._queues.update(self._storage.prefixes(root / WORK))
        return {*self._files().queues(), *self._queues}

    def record(self, queue: str) -> Record:
        """Return how far a queue is archived, for each Store that has a queue of this name.

        This works only on the Spark driver.
        """
        if queue not in self._records:
            root = self.access.root
            with delta_errors(f"read the table {root}"):
                number = record_number(self.table, queue)
            self._records[queue] = read_record(self._storage, QueueLayout(root, queue), number)
        return self._records[queue]

    def frontiers(self) -> list[Frontier]:
        """Return the receive time up to which each queue is archived. This works only on the driver.

        Any table version that is loaded after this call has all messages up to those times.
        """
        return list(read_frontiers(self._storage, self.access.root))

    def replay_marks(self) -> ReplayMarks:
        """Return the object that recognizes messages which a replay has republished from this table.

        This works only on the Spark driver.
        """
        if not self._marks.key:
            self._marks = read_marks(self._storage, self.access.root)
        return self._marks

    @cached_property
    def _storage(self) -> Storage:
        """The table's storage, opened only once because opening lists files. It renews its own credentials."""
        return open_storage(None, self.access.root)

    def _open(self, access: TableAccess) -> None:
        options = local_options(access.options)
        with delta_errors(f"read the table {access.root}"):
            if not DeltaTable.is_deltatable(access.uri, options):
                raise OptionError(
                    f"there is no Delta table at {access.root}: specify the --output of an archive job that has "
                    "started, or run convert-archive if its format is parquet"
                )
            self.table = DeltaTable(access.uri, storage_options=options)
        check_table(self.table, access.root)
        self.access = access
        self._queues: set[str] = set()
        self.reader = PieceReader(access.files)
        self._file_system = access.files.open()
        self._commit = self._find_commit(self.table.version())

    def _advance(self, access: TableAccess) -> bool:
        """Load the table's new commits incrementally. Return False if the table must be reopened instead.

        That is necessary if the credentials have changed, or if the file of the loaded commit has changed. A table that
        is restored or recreated reuses its version numbers, and deltalake does not notice that.
        """
        # A cleanup deletes the oldest commits first. In this order, a deleted successor is not taken for an absent one.
        has_successor = self._storage.version(commit_file(access.root, self._commit.version + 1)) is not None
        if access != self.access or self._find_commit(self._commit.version) != self._commit:  # credentials may expire
            return False
        if not has_successor and self._commit.size is not None:
            return True  # without a listing, which costs about ten times as much
        with delta_errors(f"read the table {access.root}"):
            self.table.update_incremental()
        if self.table.version() != self._commit.version:
            self._commit = self._find_commit(self.table.version())
        return True

    def _find_commit(self, version: int) -> _Commit:
        file = self._file_system.get_file_info(self.access.files.path(commit_file(self.access.root, version)))
        return _Commit(version, file.size, file.mtime_ns)

    def _changed_paths(self, since: int) -> set[str] | None:
        """Return the paths of the data files that were added or removed after the table version `since`.

        Return None if there are too many new versions, or if a commit file is missing or invalid. The caller must then
        compare all of the table's files.
        """
        versions = range(since + 1, self._commit.version + 1)
        if len(versions) > MAX_FOLLOWED_VERSIONS:
            return None
        paths: set[str] = set()
        for version in versions:
            try:
                with self._file_system.open_input_file(
                    self.access.files.path(commit_file(self.access.root, version))
                ) as file:
                    entries = [json.loads(line) for line in file.read().splitlines() if b'"path"' in line]
            except FileNotFoundError, ValueError:
                return None
            paths.update(entry[kind]["path"] for entry in entries for kind in ("add", "remove") if entry.get(kind))
        return paths

    def _files(self) -> FileIndex:
        if self._index is None:
            index = FileIndex()
            index.update(table_files(self.table, self.access.root), None)
            self._index = index
        return self._index


def select_pieces(pieces: Iterable[Piece], positions: range, since: int | None) -> list[Piece]:
    """Return the `pieces` (parts of data files) that may have rows at these queue positions.

    With `since`, pieces that have only earlier receive times are left out. The result is sorted by first position.
    """
    found = (
        piece for piece in pieces if overlap(piece.positions, positions) and (since is None or piece.last_time >= since)
    )
    return sorted(found, key=lambda piece: (piece.positions.start, piece.file.location))
