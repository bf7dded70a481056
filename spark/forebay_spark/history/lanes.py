"""Looks up the times of receipt in the unread part of a series, to bound a batch."""

import heapq
from collections.abc import Iterator, Sequence

import numpy as np
import pyarrow as pa  # type: ignore[import-untyped]
from numpy.typing import NDArray

from forebay_spark.connector.time_order import Lane, Prefix
from forebay_spark.history.pieces import ORDER_SCHEMA, Piece, PieceReader

Rows = NDArray[np.int64]
"""Positions in its first row, and their times in the second."""

_UNOPENED = -1


class TableLane:
    """The rows of some pieces, followed by those that are still in the queue. It reads only as far as it is asked."""

    def __init__(
        self, reader: PieceReader, pieces: Sequence[Piece], positions: range, since: int | None, tail: Lane | None
    ) -> None:
        self._chunks = stored_rows(reader, pieces, positions, since)
        self._rows: Rows = np.empty((2, 0), np.int64)
        self._tail = tail

    def prefix(self, rows: int) -> Prefix:
        """Describe the first rows. Raises `ForebayError` or `OSError`."""
        chunks = [self._rows]
        count = self._rows.shape[1]
        while count < rows and (chunk := next(self._chunks, None)) is not None:
            chunks.append(chunk)
            count += chunk.shape[1]
        if len(chunks) > 1:
            self._rows = np.hstack(chunks)
        if count < rows and self._tail and (queued := self._tail.prefix(rows - count)).rows:
            return queued._replace(rows=count + queued.rows)
        if not (count := min(count, rows)):
            return Prefix()
        position, time = self._rows[:, count - 1].tolist()
        return Prefix(count, position + 1, time)


def stored_rows(reader: PieceReader, pieces: Sequence[Piece], positions: range, since: int | None) -> Iterator[Rows]:
    """Yield rows by position. Files of different event dates interleave, and another engine may have sorted them."""
    unread = [(piece.positions.start, index, _UNOPENED) for index, piece in enumerate(pieces)]
    heapq.heapify(unread)
    pending: Rows = np.empty((2, 0), np.int64)
    while unread:
        _, index, group = heapq.heappop(unread)
        if group == _UNOPENED:
            for first, each in reader.row_groups(pieces[index], positions):
                heapq.heappush(unread, (first, index, each))
        else:
            batches = reader.read(pieces[index], positions, since, ORDER_SCHEMA, [group])
            pending = np.hstack([pending, *map(_as_rows, batches)])
        is_next = pending[0] < (unread[0][0] if unread else positions.stop)
        ready, pending = pending[:, is_next], pending[:, ~is_next]
        yield ready[:, ready[0].argsort(kind="stable")]


def _as_rows(batch: pa.RecordBatch) -> Rows:
    times = batch["timestamp"].cast(pa.int64()).fill_null(0)
    return np.vstack([batch["position"].to_numpy(), times.to_numpy()])
