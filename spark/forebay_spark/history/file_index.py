"""Indexes a Delta table's data files by queue and priority level.

The index is updated incrementally, so the cost depends on the number of changed files, not on the size of the table.
"""

from bisect import bisect_left, insort
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping

from forebay_spark.archive.table import TableFile
from forebay_spark.history.offsets import Series
from forebay_spark.history.pieces import Piece, PieceReader


class SeriesPieces:
    """An index of where the table stores the messages of one priority level of a queue.

    Each item (a `Piece`) is a data file with the range of queue positions that it holds. The items are sorted by the
    end of that range.
    """

    def __init__(self) -> None:
        self._pieces: list[Piece] = []

    def __len__(self) -> int:
        return len(self._pieces)

    def add(self, piece: Piece) -> None:
        """Add an entry for one data file's messages to this index."""
        insort(self._pieces, piece, key=_order)

    def remove(self, piece: Piece) -> None:
        """Remove the entry for one data file's messages from this index. The entry must be in the index."""
        del self._pieces[bisect_left(self._pieces, _order(piece), key=_order)]

    def ending_after(self, position: int) -> list[Piece]:
        """Return the index entries of the data files that hold a message at `position` or at a later position."""
        return self._pieces[bisect_left(self._pieces, (position + 1, ""), key=_order) :]


class FileIndex:
    """An index of the data files in one version of a Delta table, by path and by queue.

    Which priority levels a file contains is determined only when a query first needs to know.
    """

    def __init__(self) -> None:
        self._files: dict[str, TableFile] = {}
        self._undivided: dict[str, dict[str, TableFile]] = defaultdict(dict)
        self._pieces: dict[str, list[Piece]] = {}
        self._series: dict[str, dict[Series, SeriesPieces]] = defaultdict(dict)

    def update(self, files: Iterable[TableFile], paths: Collection[str] | None) -> None:
        """Update the index so that, among `paths`, it has exactly the files in `files`.

        If `paths` is None, `files` replaces the whole index. Files without a queue are left out. A file that stays in
        the index keeps its cached information.
        """
        live = {file.logged_path: file for file in files if file.queue}
        for path in list(self._files if paths is None else paths):
            if path in self._files and path not in live:
                self._remove(path)
        for path, file in live.items():
            if path not in self._files:
                self._files[path] = self._undivided[file.queue][path] = file

    def queues(self) -> set[str]:
        """Return the queues that have files."""
        return {queue for by_queue in (self._undivided, self._series) for queue, found in by_queue.items() if found}

    def of_queue(self, queue: str) -> list[TableFile]:
        """Return the files of a queue."""
        return [file for file in self._files.values() if file.queue == queue]

    def series(self, queue: str, reader: PieceReader) -> Mapping[Series, SeriesPieces]:
        """Return which data files hold a queue's messages, for each priority level of the queue.

        A queue that was restored or recreated has separate results for each of its incarnations. `reader` examines the
        files that are not indexed yet, and its errors propagate.
        """
        series, undivided = self._series[queue], self._undivided[queue]
        for path, file in list(undivided.items()):
            self._pieces[path] = reader.pieces(file)
            del undivided[path]
            for piece in self._pieces[path]:
                series.setdefault(piece.series, SeriesPieces()).add(piece)
        undivided.clear()  # frees the slots, which each later call would scan
        return series

    def _remove(self, path: str) -> None:
        queue = self._files.pop(path).queue
        self._undivided[queue].pop(path, None)
        series = self._series[queue]
        for piece in self._pieces.pop(path, ()):
            series[piece.series].remove(piece)
            if not series[piece.series]:
                del series[piece.series]


def _order(piece: Piece) -> tuple[int, str]:
    return piece.positions.stop, piece.file.logged_path
