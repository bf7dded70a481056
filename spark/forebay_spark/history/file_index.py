"""The files of a table by queue and series. An update costs what it adds and removes."""

from bisect import bisect_left, insort
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping

from forebay_spark.archive.table import TableFile
from forebay_spark.history.offsets import Series
from forebay_spark.history.pieces import Piece, PieceReader


class SeriesPieces:
    """The pieces of one series, in the order of their last positions."""

    def __init__(self) -> None:
        self._pieces: list[Piece] = []

    def __len__(self) -> int:
        return len(self._pieces)

    def add(self, piece: Piece) -> None:
        """Insert a piece."""
        insort(self._pieces, piece, key=_order)

    def remove(self, piece: Piece) -> None:
        """Remove a piece that was inserted."""
        del self._pieces[bisect_left(self._pieces, _order(piece), key=_order)]

    def ending_after(self, position: int) -> list[Piece]:
        """Return the pieces that have this position or a later one."""
        return self._pieces[bisect_left(self._pieces, (position + 1, ""), key=_order) :]


class FileIndex:
    """The files of one version, by their names in the log. They are divided into pieces when a query needs them."""

    def __init__(self) -> None:
        self._files: dict[str, TableFile] = {}
        self._undivided: dict[str, dict[str, TableFile]] = defaultdict(dict)
        self._pieces: dict[str, list[Piece]] = {}
        self._series: dict[str, dict[Series, SeriesPieces]] = defaultdict(dict)

    def update(self, files: Iterable[TableFile], paths: Collection[str] | None) -> None:
        """Replace the files with some names, or all. One that stays keeps its pieces, since a file never changes."""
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
        """Return the pieces of a queue. Raises as `reader` does."""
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
